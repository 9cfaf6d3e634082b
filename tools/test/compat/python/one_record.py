"""Sends one record with a new idempotent producer. The arguments are BROKER TOPIC."""
import sys

from confluent_kafka import Producer

errors = []
producer = Producer({"bootstrap.servers": sys.argv[1], "client.id": "librdkafka", "enable.idempotence": True})
producer.produce(sys.argv[2], b"librdkafka", on_delivery=lambda error, _: errors.append(error))
producer.flush()
if errors != [None]:
    sys.exit(f"delivery reports: {errors}")
