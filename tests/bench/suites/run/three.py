"""The workloads of three nodes, which have three replicas and use acks=all."""
import concurrent.futures
import itertools
import time
from functools import partial

import wire
from comparison.declarations import Workload, at_least, at_most
from instruments import cpu_s
from suites import failover
from suites.run.one import CPU, TRANSACTIONS, choose_disk

SERIAL = itertools.count()


def load(mode, bench, cluster, **flags):
    """Runs on a new topic, and adds up the CPU times of the nodes."""
    def used_s():
        return sum(cpu_s(node.pid()) for node in cluster.nodes.values())

    before = used_s()
    line = bench.load(cluster[1], mode, topic=f"{mode}-{next(SERIAL)}", acks=-1,
                      **{"ms": bench.o.ms, "warmup_ms": bench.o.warmup_ms, **flags})
    if mode == "produce":
        line["cpu_s_m"] = (used_s() - before) * 1e6 / line["acked_records"]
        line["cpu_s_gb"] = line["cpu_s_m"] * 1000 / flags["size"]
    return line


def warm_cluster(bench):
    choose_disk(bench)
    cluster = bench.cluster()
    if bench.is_kafka:
        load("produce", bench, cluster, size=100, connections=8, inflight=8,
             warmup_ms=int(bench.o.kafka_warmup_s * 1000))
    return cluster


def create_topics(cluster, node, seconds):
    """Returns the times at which the topics were created."""
    times, end = [], time.monotonic() + seconds
    while time.monotonic() < end:
        with cluster.connect(node) as connection:
            if wire.create_topic(connection, f"made-{next(SERIAL)}", 1, 3) == 0:
                times.append(time.monotonic())
    return times


def killed_controller(bench):
    cluster = warm_cluster(bench)
    controller = cluster.wait_for_controller()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        creating = pool.submit(create_topics, cluster, controller % 3 + 1, 2.5)
        time.sleep(0.5)
        cluster[controller].kill()
    times = creating.result()
    return {"gap_ms": max(b - a for a, b in zip(times, times[1:])) * 1000}


def shared(title, mode, figures, **flags):
    return Workload(f"three nodes, {title}", partial(load, mode, **flags), figures, nodes=3,
                    setup=warm_cluster)


BATCHES = (("mb_s", at_least(250)), "cpu_s_gb")
WORKLOADS = {
    "replicated-record": shared("one record at a time", "produce",
                                (("p50_us", at_most(0.6)), "p99_us", CPU), size=100),
    "replicated-steady": shared("100 MB/s to 100 partitions in requests of 15 KiB", "produce",
                                ("mb_s", "p99_us", "p99.9_us"), size=1024, records=15,
                                partitions=100, connections=100, rate=6500),
    "replicated-small-records": shared("batches of 1,000 records of 100 bytes, 8 in flight",
                                       "produce", BATCHES, size=100, records=1000, inflight=8),
    "replicated-batches": shared("batches of 1,000 records of 1 KiB, 8 in flight",
                                 "produce", BATCHES, size=1024, records=1000, inflight=8),
    "end-to-end": shared("500 records/s from a producer to a consumer", "e2e",
                         ("p50_us", "p99_us"), size=100, rate=500),
    "replicated-transactions-1": shared("transactions of one record, 1 producer", "txn",
                                        TRANSACTIONS),
    "replicated-transactions-50": shared("transactions of one record, 50 producers", "txn",
                                         TRANSACTIONS, connections=50, partitions=10),
    "killed-controller": Workload("the controller is killed", killed_controller,
                                  [("gap_ms", "longest time without a new topic", "ms")],
                                  with_kafka=False, nodes=3),
    "killed-node": failover.WORKLOADS["kill-raw"],
    "paused-node": failover.WORKLOADS["pause-raw"],
}
