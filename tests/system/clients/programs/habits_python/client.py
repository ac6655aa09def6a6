"""Consumers of librdkafka with good and bad habits, for tests/system/clients/verdicts_test.

Arguments: BOOTSTRAP. Each input line starts a thread: GROUP TOPIC HABIT [SETTING=VALUE...]."""

import os
import sys
import threading
import time

from confluent_kafka import Consumer


def consume(consumer, habit, life):
    """Returns when the application exits. Only processed records are committed."""
    began, n = time.monotonic(), 0
    while not (habit == "restarts" and life < 2 and time.monotonic() - began > 15):
        record = consumer.poll(0.5)
        if record is None or record.error():
            continue
        n += 1
        if record.value() == b"bad" and habit == "exits":
            return
        if record.value() == b"bad" and habit == "hangs":
            threading.Event().wait()
        if habit != "never-commits":
            consumer.store_offsets(record)
        if habit == "pauses" and n % 100 == 0:
            time.sleep(2.5)


def run(group, topic, habit, *settings):
    for life in range(sys.maxsize):
        consumer = Consumer({"bootstrap.servers": sys.argv[1], "group.id": group,
                             "auto.offset.reset": "earliest", "enable.auto.offset.store": False,
                             **dict(setting.split("=") for setting in settings)})
        consumer.subscribe([topic])
        consume(consumer, habit, life)
        consumer.close()
        time.sleep(2)


def fail(failure):
    threading.__excepthook__(failure)
    os._exit(1)


threading.excepthook = fail
for line in sys.stdin:
    threading.Thread(target=run, args=line.split()).start()
