"""Times the undo of a trim, and measures the disk space that the undo takes.

Three nodes have a topic with six partitions and three replicas. Each run trims all records, and
times `chronikctl kept restore --in-place` from its start to its exit. All runs use the same
records. In the workloads with a node down, the first partition's leader is killed after the trim.
"""
import concurrent.futures
import contextlib
import os
import pathlib
import time
from functools import partial
from types import SimpleNamespace

import s3_programs
import wire
from broker import wait_until
from checks import same
from comparison.declarations import Suite, Workload, at_most
from keeping import THREE, settle
from suites.remote.bucket import Nodes
from tiered import EARLIEST, LATEST

PARTITIONS = range(6)
REQUEST_TIMED_OUT = 7  # The leader has stored the batch.
BATCH_BYTES, BATCHES_PER_UPLOAD = 1_000_000, 1000


def filled_cluster(bench, bucket=None):
    def write(number):
        def is_stored():
            with contextlib.suppress(ConnectionError):  # A node without a lease sends clients away.
                return cluster.append(batch, number % len(PARTITIONS))[0] in (0, REQUEST_TIMED_OUT)
        wait_until(is_stored, 60, "a batch is stored")

    cluster = Nodes(bench, bucket, THREE)
    cluster.create("t", [[(p + i) % 3 + 1 for i in range(3)] for p in PARTITIONS], bool(bucket),
                   0 if bucket else -2)
    batch, n_batches = wire.batch(os.urandom(BATCH_BYTES)), bench.o.megabytes
    for first in range(0, n_batches, BATCHES_PER_UPLOAD):
        with concurrent.futures.ThreadPoolExecutor(2 * len(PARTITIONS)) as pool:
            list(pool.map(write, range(first, min(first + BATCHES_PER_UPLOAD, n_batches))))
        if bucket:
            cluster.hurry("local")
    wait_until(lambda: not any(bench.work.rglob("*.deleted")), 120, "old segments are removed", 1)
    os.sync()
    return cluster


def filled_bucket(bench):
    store = s3_programs.Builtin(str(bench.folder()))
    bench.callback(store.kill)
    store.start()
    settings = {"chronik.remote": store.url, **store.client_settings}
    return filled_cluster(bench, SimpleNamespace(settings=settings))


def used_space(bench):
    """Returns the space of the nodes' journals, and that of all other files and objects."""
    total = {"journals_kb": 0, "others_kb": 0}
    for directory, _, names in os.walk(bench.work):
        kind = "journals_kb" if directory.endswith("/journal") else "others_kb"
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total[kind] += pathlib.Path(directory, name).stat().st_blocks // 2
    return total


def steady_space(bench):
    """Waits until the nodes have written their segments and prepared their journals."""
    before, after = None, used_space(bench)
    while before != after:
        time.sleep(3)
        before, after = after, used_space(bench)
    return after


def offsets(cluster, which):
    return [cluster.offset(which, p) for p in PARTITIONS]


def undo(kills, bench, cluster):
    cluster.ctl("topic", "trim", "t", "--before", "latest", "--yes")
    victims = [cluster.leader()] if kills else []
    for node in victims:
        cluster[node].kill()
    same(offsets(cluster, EARLIEST), offsets(cluster, LATEST), "the log start offsets")
    settle(cluster)

    before, began = steady_space(bench), time.monotonic()
    cluster.ctl("kept", "restore", "t", "--in-place")
    seconds = time.monotonic() - began
    same(offsets(cluster, EARLIEST), [0] * len(PARTITIONS), "the log start offsets")
    figures = {"undo_s": seconds,
               **{kind: after - before[kind] for kind, after in steady_space(bench).items()}}
    for p in PARTITIONS:
        base, batch = wait_until(lambda: cluster.fetch(0, p)[2], 60, "the first record is read")[0]
        same((base, len(batch) > BATCH_BYTES), (0, True), "the first batch")
    if victims:
        cluster.start(victims)
        cluster.wait_for_isr("t", 3, 120)
    return figures


FIGURES = [("undo_s", "duration of the command", "s", at_most(2, in_each_run=True)),
           ("others_kb", "growth of all logs and the bucket", "KiB"),
           ("journals_kb", "growth of the journals, whose size has a limit", "KiB")]
SUITE = Suite(__doc__, {
    name: Workload(title, partial(undo, kills), FIGURES, with_kafka=False, setup=setup)
    for name, title, setup, kills in (
        ("disks", "without a bucket", filled_cluster, False),
        ("disks-down", "without a bucket, one node down", filled_cluster, True),
        ("bucket", "with a bucket", filled_bucket, False),
        ("bucket-down", "with a bucket, one node down", filled_bucket, True))
}, ("chronikctl",), runs=5, parameters={
    "megabytes": (100, "of records; without a bucket, each node stores them"),
})
