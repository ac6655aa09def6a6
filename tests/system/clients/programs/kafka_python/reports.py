"""The kafka-python producer of fault_producers.py."""

import sys

from kafka import KafkaProducer
from kafka.errors import KafkaError
from reporting import TOPIC, next_call, report

producer = KafkaProducer(bootstrap_servers=sys.argv[1].split(","), client_id=TOPIC,
                         enable_idempotence=True, delivery_timeout_ms=300000)
producer.partitions_for(TOPIC)
while call := next_call():
    for partition, value in call:
        try:
            future = producer.send(TOPIC, value, partition=partition)
            future.add_callback(lambda _, value=value: report(value, None))
            future.add_errback(report, value)
        except KafkaError as error:
            report(value, error)
