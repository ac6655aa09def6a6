"""Measures a share group in which 1 % of the records fail, with Java's and librdkafka's consumers.

One consumer reads a backlog of one partition, alternately without and with failures. The rate
counts the records that never fail. The consumer also times each retry from its release. Then it
reads records with wrong timestamps under a delivery delay.

The exit code is 1 if a record comes early, if the rate falls below 90 %, or if a run is too short
to contain most of its retries. Each delivery costs the consumer the same work, so the best possible
result is about 99 %, less 1 % for each of the --failures.

A consumer program reads lines "GROUP TOPIC RECORDS FAILURES WORK_NS". It answers each line with
"first" at its first record, "retry FAILURES WAITED_NS" for each retry, and "rate PER_SECOND".
"""
import collections
import itertools
import subprocess
import sys
import time
from functools import partial

import kafka_jars
import wire
from broker import ROOT, Failed
from comparison.declarations import Suite, Workload, at_least

sys.path.append(f"{ROOT}/tests/system/clients")

import client_programs  # noqa: E402

GROUP = 32  # a kind of resource
BATCH_RECORDS = 150  # of 100 bytes: the default batch size of Java's producer
DELAY_MS = 300
SERIAL = itertools.count()


def command_of(client):
    if client == "java":
        return ["java", "-Xms512m", "-XX:+UseSerialGC", "-cp", kafka_jars.classpath(),
                f"{ROOT}/tests/bench/RetriesConsumer.java"]
    confluent = next(c for c in client_programs.CLIENTS if c.folder == "confluent")
    confluent.prepare()
    return [confluent.command[0], f"{ROOT}/tests/bench/retries_consumer.py"]


def require(error):
    if error != 0:
        raise Failed(f"the broker answered with error {error}")


def begin(connection, consumer, setting, value, *job):
    """Starts a new group, and returns when its consumer has the first record."""
    group = f"group-{next(SERIAL)}"
    require(wire.set_config(connection, GROUP, group, "share.auto.offset.reset", "earliest")[0])
    require(wire.set_config(connection, GROUP, group, setting, str(value))[0])
    print(group, *job, file=consumer.stdin, flush=True)
    if consumer.stdout.readline() != "first\n":
        raise Failed("the consumer got no record")


def finish(consumer):
    """Returns the rate, and the list of waits for each number of failures."""
    waits_ms = collections.defaultdict(list)
    for kind, *numbers in map(str.split, consumer.stdout):
        if kind == "rate":
            return float(numbers[0]), waits_ms
        waits_ms[int(numbers[0])].append(int(numbers[1]) / 1e6)
    raise Failed("the consumer did not get all records")


def backlog_records(o):
    return o.records + -o.records % BATCH_RECORDS


def read_backlog(o, connection, consumer, failures):
    begin(connection, consumer, "chronik.share.retry.backoff.ms", o.backoff_ms if failures else 0,
          "jobs", backlog_records(o), failures, o.work_us * 1000)
    return finish(consumer)


def shortest_delay_ms(connection, consumer):
    """The second record of a topic is timed, because the first record also waits for the join."""
    waits_ms = []
    for ahead_ms in (-86400000, 1800000):
        topic = f"delayed-{next(SERIAL)}"
        batch = wire.batch(b"job", ahead_ms=ahead_ms)
        require(wire.create_topic(connection, topic, 1, 1))
        require(wire.produce(connection, topic, 0, batch)[0])
        begin(connection, consumer, "chronik.share.delivery.delay.ms", DELAY_MS, topic, 2, 0, 0)
        sent = time.monotonic()
        require(wire.produce(connection, topic, 0, batch)[0])
        finish(consumer)
        waits_ms.append(1000 * (time.monotonic() - sent))
    return min(waits_ms)


def warm_consumer(client, bench):
    node = bench.node()
    connection = bench.enter_context(wire.connect(node.bootstrap))
    require(wire.create_topic(connection, "jobs", 1, 1))
    batch = wire.batch(b"." * 100, BATCH_RECORDS)
    for _ in range(backlog_records(bench.o) // BATCH_RECORDS):
        require(wire.produce(connection, "jobs", 0, batch)[0])
    consumer = bench.spawn(*command_of(client), node.bootstrap, stdin=subprocess.PIPE)
    read_backlog(bench.o, connection, consumer, bench.o.failures)
    return connection, consumer


def measure(bench, clients):
    o = bench.o
    clean, _ = read_backlog(o, *clients, 0)
    failing, waits_ms = read_backlog(o, *clients, o.failures)
    # Retries that follow the last other record would cost the rate nothing.
    retrying_s = o.backoff_ms * (2**o.failures - 1) / 1000
    return {"clean": clean, "failing": failing, "share": 100 * failing / clean,
            "length": o.records / failing / retrying_s, "first_wait_ms": min(waits_ms[1]),
            "of_backoff": min(100 * min(waits_ms[n]) / (o.backoff_ms << (n - 1))
                              for n in range(1, o.failures + 1)),
            "delay_ms": shortest_delay_ms(*clients)}


FIGURES = [
    ("share", "rate with failures, relative to the rate without", "%", at_least(90)),
    ("clean", "rate without failures", "records/s"),
    ("failing", "rate of the other records with failures", "records/s"),
    ("length", "run time, relative to all waits of a record", "times",
     at_least(5, in_each_run=True)),
    ("first_wait_ms", "shortest first wait", "ms"),
    ("of_backoff", "shortest wait, relative to its back-off", "%", at_least(100, in_each_run=True)),
    ("delay_ms", "delivery delay", "ms", at_least(DELAY_MS, in_each_run=True)),
]
WORKLOADS = {client: Workload(f"{title} share consumer", measure, FIGURES,
                              setup=partial(warm_consumer, client))
             for client, title in (("java", "Java's"), ("librdkafka", "librdkafka's"))}
SUITE = Suite(__doc__, WORKLOADS, runs=5, parameters={
    "records": (300_000, "in the backlog"),
    "failures": (2, "how often each failing record is released", 1, 2, 3, 4),
    "backoff_ms": (50, "after the first failure"),
    "work_us": (10, "CPU time for each delivery"),
}, arguments=lambda p: p.add_argument("--clients", dest="listed", nargs="+", choices=WORKLOADS))
