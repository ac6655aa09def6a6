"""Judges what no history shows: the memory of each node, and whether a ready node is of any use.

The watch runs at the bridge, so it reaches the nodes during every fault. It keeps changing the
metadata, because frozen metadata cannot be told from current metadata otherwise."""

import contextlib
import itertools
import json
import os
import re
import threading
import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass

import wire
from broker import Failed
from cluster import Cluster

# This topic has a partition with a single replica on each node. The partition's leader epoch rises
# when the node is fenced and when it is unfenced, so no fencing is missed between two samples.
TOPIC = "watch"
TOPIC_RESOURCE = 2
SAMPLE_S, CHANGE_S = 0.5, 0.2
FROZEN_S = 8  # more than five times broker.session.timeout.ms
FROZEN_SAMPLES = 8  # a machine that stands still proves nothing
FENCINGS_MAX = 3
APPLIED = re.compile(r"^chronikd_raft_applied_index (\d+)", re.MULTILINE)


@dataclass
class Sample:
    time: float
    node: int
    is_ready: bool
    applied: int  # the index of the metadata log
    epochs: dict[int, int]  # the leader epochs of TOPIC by node, as this node knows them


class Rules:
    def __init__(self, limit_mib: int) -> None:
        self.limit_mib = limit_mib
        self.peak_mib = 0
        self.violations: dict[tuple[str, int], str] = {}  # by rule and node
        self.applied = 0  # the highest index of any node
        self.behind: dict[int, list[Sample]] = {}  # consecutive samples of a ready node at an index
        self.epochs: dict[int, int] = {}
        self.ready_epochs: dict[int, int] = {}  # since when each node was ready, in this round

    def begin_round(self) -> None:
        self.ready_epochs = {}

    def see_memory(self, node: int, mib: int) -> None:
        if mib > max(self.limit_mib, self.peak_mib):
            self.violations["memory", node] = "used %d MiB of %d MiB" % (mib, self.limit_mib)
        self.peak_mib = max(self.peak_mib, mib)

    def see(self, sample: Sample) -> None:
        node = sample.node
        self.applied = max(self.applied, sample.applied)
        for other, epoch in sample.epochs.items():
            self.epochs[other] = max(self.epochs.get(other, 0), epoch)
        run = [old for old in self.behind.pop(node, []) if old.applied == sample.applied] + [sample]
        if not sample.is_ready:
            self.ready_epochs.pop(node, None)
            return
        if sample.applied < self.applied:
            self.behind[node] = run
            if sample.time - run[0].time >= FROZEN_S and len(run) >= FROZEN_SAMPLES:
                self.violations["frozen", node] = (
                    "was ready for %d s with its metadata at index %d, while others reached %d"
                    % (sample.time - run[0].time, sample.applied, self.applied))
        epoch = self.epochs.get(node, 0)
        fencings = (epoch - self.ready_epochs.setdefault(node, epoch) + 1) // 2
        if fencings > FENCINGS_MAX:
            self.violations["flapping", node] = "stayed ready and was fenced %d times" % fencings

    def report(self) -> list[str]:
        return ["%s: node %d %s" % (*key, text) for key, text in self.violations.items()]


def peak_mib(pid: int) -> int:
    """The process's highest resident memory, without mapped files, which a cgroup can reclaim."""
    with open("/proc/%d/status" % pid, encoding="ascii") as status:
        kib = dict(re.findall(r"(\w+):\s+(\d+) kB", status.read()))  # empty for a zombie
    return (int(kib.get("VmHWM", 0)) - int(kib.get("RssFile", 0))) >> 10


def take_sample(cluster: Cluster, node: int) -> Sample:
    broker = cluster[node]
    with contextlib.suppress(OSError, Failed):
        applied = APPLIED.search(broker.get("/metrics")[1])
        if applied and broker.serves():
            epochs = {p["replicas"][0]: p["epoch"]
                      for p in cluster.partitions(TOPIC, node).values()}
            return Sample(time.monotonic(), node, True, int(applied.group(1)), epochs)
    return Sample(time.monotonic(), node, False, 0, {})


@contextlib.contextmanager
def watching(cluster: Cluster, rules: Rules, work: str) -> Iterator[None]:
    over, lock, numbers = threading.Event(), threading.Lock(), itertools.count(1)
    seen_ready = set()

    def observe(node: int) -> None:
        while not over.wait(SAMPLE_S):
            sample, process = take_sample(cluster, node), cluster[node].process
            with lock, open(os.path.join(work, "watch.jsonl"), "a") as file:
                print(json.dumps(asdict(sample)), file=file)
                rules.see(sample)
                seen_ready.update([node] if sample.is_ready else [])
                with contextlib.suppress(OSError):  # the node is being restarted
                    rules.see_memory(node, peak_mib(process.pid) if process else 0)

    def change(node: int) -> None:
        while not over.wait(CHANGE_S * (len(cluster.nodes) - 1)):
            with contextlib.suppress(OSError, Failed), cluster.connect(node) as connection:
                connection.settimeout(2)
                wire.set_config(connection, TOPIC_RESOURCE, TOPIC, "retention.bytes",
                                str(next(numbers) << 20))

    with cluster.connect(cluster.wait_for_controller()) as connection:
        error = wire.create_topic(connection, TOPIC, [[node] for node in cluster.nodes])
    if error != 0:
        raise Failed("the topic %s was not created: error %d" % (TOPIC, error))
    threads = [threading.Thread(target=job, args=[node], daemon=True)
               for job in (observe, change) for node in cluster.nodes]
    for thread in threads:
        thread.start()
    try:
        yield
        if not all(thread.is_alive() for thread in threads) or seen_ready != set(cluster.nodes):
            raise Failed("the watch did not observe every node to the end")
    finally:
        over.set()
        for thread in threads:
            thread.join()
