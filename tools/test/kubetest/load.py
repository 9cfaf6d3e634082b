"""load.py TOPIC SETTING=VALUE...: writes 20 records a second with acks=all until SIGTERM, then reads them back.

It creates the file "loading" once a record is acknowledged, and fails if one was refused, lost or doubled.
"""
import collections, itertools, pathlib, signal, sys, time, uuid
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition

topic, settings = sys.argv[1], dict(a.split("=", 1) for a in sys.argv[2:])
run, stop, acked, refused, waits = uuid.uuid4().hex, [], set(), collections.Counter(), []
signal.signal(signal.SIGTERM, lambda *_: stop.append(1))


def done(error, record):
    if error:
        refused[error.name()] += 1
        return
    if not acked:
        pathlib.Path("loading").touch()
    acked.add(record.value())
    waits.append(record.latency())


# With a linger time, the threads of librdkafka 2.14 spin, and starve the nodes.
producer = Producer({"enable.idempotence": True, "delivery.timeout.ms": 120000, "linger.ms": 0, **settings})
for n in itertools.count():
    if stop:
        break
    producer.produce(topic, f"{run}-{n}", str(n), on_delivery=done)
    producer.poll(0)
    time.sleep(0.05)
unsent = producer.flush(130)

consumer = Consumer({"group.id": run, "enable.partition.eof": True, "enable.auto.commit": False, **settings})
left = set(consumer.list_topics(topic, 60).topics[topic].partitions)
consumer.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in left])
seen, end = collections.Counter(), time.time() + 90
while left and time.time() < end:
    record = consumer.poll(1)
    if record is None:
        continue
    if not record.error():
        seen[record.value()] += 1
    elif record.error().code() == KafkaError._PARTITION_EOF:
        left.discard(record.partition())
lost, doubled = sum(seen[v] == 0 for v in acked), sum(seen[v] > 1 for v in acked)
print(f"acknowledged {len(acked)} records: refused {dict(refused) or 0}, unsent {unsent}, lost {lost}, doubled {doubled}, "
      f"unread partitions {len(left)}, longest wait {max(waits, default=0):.1f} s")
sys.exit(bool(not acked or refused or unsent or lost or doubled or left))
