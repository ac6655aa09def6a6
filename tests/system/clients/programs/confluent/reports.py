"""The confluent-kafka-python producer of fault_producers.py."""

import sys
import threading

from confluent_kafka import KafkaException, Producer
from reporting import TOPIC, next_call, report

producer = Producer({"bootstrap.servers": sys.argv[1], "client.id": TOPIC,
                     "enable.idempotence": True,
                     "on_delivery": lambda error, message: report(message.value(), error)})


def poll():
    while True:
        try:
            producer.poll(1)
        except (KafkaException, SystemError) as fatal:
            print(fatal, file=sys.stderr)


threading.Thread(target=poll, daemon=True).start()
while call := next_call():
    for partition, value in call:
        try:
            producer.produce(TOPIC, value, partition=partition)
        except KafkaException as error:
            report(value, error)
