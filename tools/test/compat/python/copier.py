"""Copies the topic "input" with confluent-kafka (librdkafka) until it is killed: copier.py BROKERS WAY.

WAY is also the name of the topic and the group. "classic" and "consumer" copy in transactions, in a group of that protocol; "queue"
reads in a share group. The first error that the client does not recover from ends the process.
"""
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, ShareConsumer

brokers, way = sys.argv[1:]


def until_done(call, *args):
    """Repeats a step of a transaction for as long as librdkafka asks for that."""
    while True:
        try:
            return call(*args)
        except KafkaException as e:
            if not e.args[0].retriable():
                raise


def records(messages):
    for m in messages:
        if m.error():
            print(m.error(), file=sys.stderr)
    return [m for m in messages if not m.error()]


def transactions():
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": way, "group.protocol": way, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    # librdkafka 2.16 waits for a group's coordinator that has left the cluster until any connection changes its state.
    producer = Producer({"bootstrap.servers": brokers, "transactional.id": way, "connections.max.idle.ms": 3000})
    until_done(producer.init_transactions)
    consumer.subscribe(["input"])
    while True:
        batch = records(consumer.consume(100, 0.1))
        if not batch:
            continue
        producer.begin_transaction()
        try:
            for m in batch:
                producer.produce(way, m.value())
            until_done(producer.send_offsets_to_transaction, consumer.position(consumer.assignment()), consumer.consumer_group_metadata())
            until_done(producer.commit_transaction)
        except KafkaException as e:
            if not e.args[0].txn_requires_abort():
                raise
            print(e, file=sys.stderr)
            until_done(producer.abort_transaction)
            for p in consumer.committed(consumer.assignment()):
                p.offset = p.offset if p.offset >= 0 else OFFSET_BEGINNING
                consumer.seek(p)


def delivered(error, _):
    if error:
        raise KafkaException(error)


def queue():
    """Each poll accepts the records of the one before, whose copies are acknowledged by then."""
    consumer = ShareConsumer({"bootstrap.servers": brokers, "group.id": way})
    producer = Producer({"bootstrap.servers": brokers})
    consumer.subscribe(["input"])
    while True:
        for m in records(consumer.poll(0.2)):
            producer.produce(way, m.value(), on_delivery=delivered)
        producer.flush()


if way == "queue":
    queue()
else:
    transactions()
