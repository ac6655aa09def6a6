"""The application of tests/system/resets/clients_test, with librdkafka."""

import os
import sys
import time

from commands import say
from confluent_kafka import (OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition)

TOPIC, PROTOCOL = os.environ["TOPIC"], os.environ["PROTOCOL"]


def seek(consumer, partition, offset):
    try:
        consumer.seek(TopicPartition(TOPIC, partition, offset))
    except KafkaException:
        say("lost", partition)


def retry(call):
    while True:
        try:
            return call()
        except KafkaException as failure:
            if not failure.args[0].retriable():
                raise


def commit(consumer, producer, offsets):
    try:
        if producer is None:
            consumer.commit(offsets=offsets, asynchronous=False)
        else:
            membership = consumer.consumer_group_metadata()
            retry(lambda: producer.send_offsets_to_transaction(offsets, membership))
            retry(producer.commit_transaction)
    except KafkaException as failure:
        say("refused", failure)
        if producer is not None:
            retry(producer.abort_transaction)
            for at in consumer.committed(consumer.assignment()):
                seek(consumer, at.partition, at.offset if at.offset >= 0 else OFFSET_BEGINNING)


def work(consumer, producer):
    messages = [message for message in consumer.consume(500, 0) if not message.error()]
    offsets, retries = {}, {}
    if not messages:
        time.sleep(0.05)
        return
    if producer is not None:
        producer.begin_transaction()
    for message in messages:
        partition, offset, is_bad = message.partition(), message.offset(), message.value() == b"bad"
        if partition in retries:
            continue
        say("bad" if is_bad else "record", partition, offset)
        offsets[partition] = TopicPartition(TOPIC, partition, offset + (not is_bad))
        if is_bad:
            retries[partition] = offset
        elif producer is not None:
            producer.produce(TOPIC + "-out", "%d %d" % (partition, offset), partition=0)
    for partition, offset in retries.items():
        seek(consumer, partition, offset)
    time.sleep(0.3)
    commit(consumer, producer, list(offsets.values()))


def main():
    settings = {"bootstrap.servers": sys.argv[1], "group.id": TOPIC, "enable.auto.commit": False,
                "auto.offset.reset": "earliest", "fetch.wait.max.ms": 100}
    if PROTOCOL == "consumer":
        settings["group.protocol"] = "consumer"
    else:
        settings["heartbeat.interval.ms"] = 500
        settings["partition.assignment.strategy"] = \
            "range" if PROTOCOL == "range" else "cooperative-sticky"
    if "INSTANCE" in os.environ:
        settings["group.instance.id"] = os.environ["INSTANCE"]
    producer = None
    if "TRANSACTION" in os.environ:
        producer = Producer({"bootstrap.servers": sys.argv[1],
                             "transactional.id": os.environ["TRANSACTION"]})
        producer.init_transactions()
    consumer = Consumer(settings)
    consumer.subscribe([TOPIC])
    while True:
        work(consumer, producer)


main()
