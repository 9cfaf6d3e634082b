"""Obeys the commands that caching_test.go describes. The arguments are BROKER RESET."""
import os
import sys
import threading

from confluent_kafka import Consumer, Producer


def say(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def on_error(error):
    if error.fatal():
        say("failed", error)


def on_delivery(error, record):
    if error:
        say("failed", error)
    else:
        say("acked", record.topic(), record.value().decode())


def consume(group, *topics):
    consumer = Consumer({**common, "group.id": group, "auto.offset.reset": sys.argv[2], "auto.commit.interval.ms": 200})
    consumer.subscribe(list(topics))
    while True:
        record = consumer.poll()
        if record.error():
            say("notice", group, record.error())
        else:
            say("read", group, record.topic(), record.value().decode())


def deliver():
    while True:
        producer.poll(1)


common = {"bootstrap.servers": sys.argv[1], "error_cb": on_error, "reconnect.backoff.max.ms": 500}
producer = Producer({**common, "enable.idempotence": True})
threading.Thread(target=deliver, daemon=True).start()
for line in sys.stdin:
    command, *words = line.split()
    if command == "produce":
        producer.produce(words[0], words[1].encode(), on_delivery=on_delivery)
    else:
        threading.Thread(target=consume, args=words, daemon=True).start()
os._exit(0)
