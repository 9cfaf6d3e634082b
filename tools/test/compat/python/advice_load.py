"""adviceload for librdkafka. The arguments are BROKER TOPIC STYLE CALLERS KEYS RATE [NAME=VALUE...]."""
import sys
import time

from confluent_kafka import KafkaException, Producer

VALUE = b'{"order":1234567,"customer":"c-0000042","state":"paid"}'.ljust(100)
broker, topic, style = sys.argv[1:4]
callers, keys, rate = map(int, sys.argv[4:7])
config = {"bootstrap.servers": broker, **dict(setting.split("=") for setting in sys.argv[7:])}
sent = acknowledged = 0


def delivered(error, _):
    global acknowledged
    if error:
        raise KafkaException(error)
    if not acknowledged:
        print("ready", flush=True)
    acknowledged += 1


def send(producer):
    global sent
    while True:
        try:
            producer.produce(topic, VALUE, b"%d" % (sent % keys) if keys else None, on_delivery=delivered)
            sent += 1
            return
        except BufferError:
            producer.poll(0.1)


def sync(producer):
    send(producer)
    producer.flush()


def waiting_callers(producer):
    """Stands for threads that each wait for their delivery report. Python's own would mostly wait for each other."""
    while sent - acknowledged < callers:
        send(producer)
    producer.poll(1)


def asynchronous(producer):
    if rate and (early := began + sent / rate - time.monotonic()) > 0:
        time.sleep(early)
    send(producer)
    producer.poll(0)


def transaction(producer, records):
    producer.begin_transaction()
    end = time.monotonic() + 0.1
    for _ in range(records):
        send(producer)
        producer.poll(0)
        if time.monotonic() > end:
            break
    producer.commit_transaction()


while style == "producer":
    sync(Producer(config))
step = {
    "sync": sync, "callers": waiting_callers, "async": asynchronous,
    "transaction": lambda p: transaction(p, 1), "transactions": lambda p: transaction(p, 1000),
}[style]
if style.startswith("transaction"):
    config["transactional.id"] = topic
shared = Producer(config)
if style.startswith("transaction"):
    shared.init_transactions()
shared.list_topics(topic)
began = time.monotonic()
while True:
    step(shared)
