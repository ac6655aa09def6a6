"""The Kafka module of Testcontainers for Python; see testcontainers_test."""

import sys
import time

from confluent_kafka import Consumer, Producer
from testcontainers.community.kafka import KafkaContainer


def produce_and_consume(servers):
    errors = []
    producer = Producer({"bootstrap.servers": servers})
    producer.produce("notes", variant, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    ms = (time.monotonic() - began) * 1000
    assert errors == [None], errors

    consumer = Consumer({"bootstrap.servers": servers, "group.id": "readers",
                         "auto.offset.reset": "earliest"})
    consumer.subscribe(["notes"])
    print("record %s %d" % (consumer.poll(60).value().decode(), ms), flush=True)
    consumer.close()


def zookeeper():
    with KafkaContainer("chronikd") as kafka:
        produce_and_consume(kafka.get_bootstrap_server())


def kraft():
    with KafkaContainer("chronikd:8.0.0").with_kraft() as kafka:
        produce_and_consume(kafka.get_bootstrap_server())


for variant in sys.argv[1:]:
    began = time.monotonic()
    {"zookeeper": zookeeper, "kraft": kraft}[variant]()
