"""The aiokafka producer of fault_producers.py."""

import asyncio
import sys

from aiokafka import AIOKafkaProducer
from aiokafka.errors import KafkaError
from reporting import TOPIC, next_call, report


async def main():
    producer = AIOKafkaProducer(bootstrap_servers=sys.argv[1], client_id=TOPIC,
                                enable_idempotence=True)
    await producer.start()
    while call := await asyncio.to_thread(next_call):
        for partition, value in call:
            try:
                future = await producer.send(TOPIC, value, partition=partition)
                future.add_done_callback(lambda done, value=value: report(value, done.exception()))
            except KafkaError as error:
                report(value, error)


asyncio.run(main())
