"""Workloads that run Apache Kafka's own tools: ProducerPerformance, ConsumerPerformance and
EndToEndLatency. The tools run in the warm JVM of Clients.java."""
import contextlib
import os
import re
import signal
import time

from comparison import production
from comparison.rig import RECORD_BYTES

LARGE = ["batch.size=131072"]
KEYS = ["--key-distribution", "random", "--record-key-range", "1000000"]
STOPPED_S, PERIOD_S = 0.015, 0.1
SYNCED_SHARE = 0.2  # of the data, because a Kafka that syncs is so much slower


def amount(turn, full):
    return max(int(full * (SYNCED_SHARE if turn.name == "synced" else 1)), 1)


def figures(records, seconds):
    mb = records * RECORD_BYTES / 1e6
    return {"mb": mb, "mb_s": mb / seconds}


def send(turn, topic, records, settings=(), keyed=False):
    def run():
        output = turn.tool("ProducerPerformance", "--topic", topic, "--num-records", records,
                           "--throughput", -1, "--payload-file", turn.rig.payloads, *KEYS * keyed,
                           "--command-property", "acks=all", *settings)
        sent, rate = re.findall(r"(\d+) records sent, ([\d.]+) records/sec", output)[-1]
        if int(sent) != records:
            raise RuntimeError(f"only {sent} of {records} records were acknowledged")
        return figures(records, records / float(rate))
    return turn.timed(run)


def receive(turn, topic, records):
    """The time excludes joining the group."""
    def run():
        output = turn.tool("ConsumerPerformance", "--topic", topic, "--num-records", records,
                           "--group", topic, "--hide-header")
        columns = output.splitlines()[-1].split(", ")
        received, fetch_ms = int(columns[4]), int(columns[7])
        if received < records:
            raise RuntimeError(f"only {received} of {records} records have arrived")
        return figures(received, fetch_ms / 1000)
    return turn.timed(run)


def ready_topic(turn, partitions, syncs=True):
    """Returns a topic whose partitions have all had a record. With Kafka, a producer's first batch
    can otherwise expire, if the batch arrives before its partition has a leader."""
    topic = turn.topic(partitions, syncs=syncs)
    turn.java("produce", topic=topic, partitions=partitions, records=0)
    return topic


def produce(turn, megabytes, settings=(), partitions=1, keyed=False):
    return send(turn, ready_topic(turn, partitions), amount(turn, turn.records(megabytes)),
                settings, keyed)


@contextlib.contextmanager
def throttling(pid):
    """Stops a process periodically, as a container's limit on CPU time does."""
    def pause():
        os.kill(pid, signal.SIGSTOP)
        time.sleep(STOPPED_S)
        os.kill(pid, signal.SIGCONT)

    with production.sampling(pause, PERIOD_S - STOPPED_S):
        yield


def throttled(turn, **arguments):
    with throttling(turn.broker.nodes[0].pid()):
        return produce(turn, **arguments)


def read(turn, partitions=1, from_disk=True, beside_producer=False):
    topic, records = ready_topic(turn, partitions, syncs=False), turn.records(2000)
    send(turn, topic, records, LARGE)
    turn.broker.forget_tails()
    # A restarted node makes a new journal, and goes on extending it for some seconds.
    send(turn, ready_topic(turn, 1, syncs=False), turn.records(100))
    time.sleep(4 * beside_producer)
    turn.settle()
    if from_disk:
        turn.evict(topic)
        turn.rig.pretouch()
    else:
        for path in turn.broker.files(topic):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                while file.read(1 << 20):
                    pass
    if not beside_producer:
        return receive(turn, topic, records)
    with turn.producing(["linger.ms=0"], topic=turn.topic(), rate=200) as live:
        line = receive(turn, topic, records)
    return {**line, "live_p50_us": live["p50_us"], "live_p99_us": live["p99_us"]}


def end_to_end(turn):
    topic, records = ready_topic(turn, 1), max(turn.ms, 1)

    def run():
        output = turn.tool("EndToEndLatency", "--topic", topic, "--num-records", records,
                           "--producer-acks", "all", "--record-size", RECORD_BYTES)
        return {"mb": records * RECORD_BYTES / 1e6,
                "mean_us": float(re.findall(r"Avg latency: ([\d.]+)", output)[-1]) * 1000}
    return turn.timed(run)
