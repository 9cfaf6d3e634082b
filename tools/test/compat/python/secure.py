"""Logs in with each Python client over TLS: secure.py HOST:PORT CA USER PASSWORD."""
import asyncio
import ssl
import sys

import aiokafka
import confluent_kafka
import kafka

seeds, ca, user, password = sys.argv[1:]


def check(ok, *what):
    if not ok:
        sys.exit("FAIL " + " ".join(map(str, what)))


def confluent(mechanism, password):
    """Writes and reads a record, and returns it with the errors that the client was told."""
    errors, written = [], []
    settings = {
        "bootstrap.servers": seeds, "security.protocol": "SASL_SSL", "ssl.ca.location": ca, "sasl.mechanism": mechanism,
        "sasl.username": user, "sasl.password": password, "error_cb": lambda e: errors.append(e),
    }
    topic = "confluent-" + mechanism.lower()
    producer = confluent_kafka.Producer({**settings, "message.timeout.ms": 10000})
    producer.produce(topic, b"x", on_delivery=lambda e, m: written.append(e or m.offset()))
    while not written and not any(e.code() == confluent_kafka.KafkaError._AUTHENTICATION for e in errors):
        producer.poll(0.1)
    if written != [0]:
        producer.purge()
        return None, errors
    consumer = confluent_kafka.Consumer({**settings, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    message = consumer.poll(20)
    consumer.close()
    return message and message.value(), errors


for mechanism in ("SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"):
    value, errors = confluent(mechanism, password)
    check(value == b"x", "confluent-kafka", mechanism, value, errors)
value, errors = confluent("SCRAM-SHA-512", "guess")
check(value is None and "invalid credentials" in str(errors), "a wrong password:", value, errors)
print("ok confluent-kafka")

settings = {"bootstrap_servers": seeds, "security_protocol": "SASL_SSL", "sasl_plain_username": user, "sasl_plain_password": password}
for mechanism in ("SCRAM-SHA-512", "PLAIN"):
    topic = "kafka-python-" + mechanism.lower()
    producer = kafka.KafkaProducer(ssl_cafile=ca, sasl_mechanism=mechanism, **settings)
    check(producer.send(topic, b"x").get(20).offset == 0, "kafka-python", mechanism)
    producer.close()
    consumer = kafka.KafkaConsumer(topic, ssl_cafile=ca, sasl_mechanism=mechanism, auto_offset_reset="earliest", consumer_timeout_ms=20000, **settings)
    check(next(consumer).value == b"x", "kafka-python", mechanism)
    consumer.close()
print("ok kafka-python")


async def aio(mechanism):
    topic, trusting = "aiokafka-" + mechanism.lower(), ssl.create_default_context(cafile=ca)
    async with aiokafka.AIOKafkaProducer(ssl_context=trusting, sasl_mechanism=mechanism, **settings) as producer:
        check((await producer.send_and_wait(topic, b"x")).offset == 0, "aiokafka", mechanism)
    async with aiokafka.AIOKafkaConsumer(topic, ssl_context=trusting, sasl_mechanism=mechanism, auto_offset_reset="earliest", **settings) as consumer:
        check((await asyncio.wait_for(consumer.getone(), 20)).value == b"x", "aiokafka", mechanism)


for mechanism in ("SCRAM-SHA-512", "PLAIN"):
    asyncio.run(aio(mechanism))
print("ok aiokafka")
