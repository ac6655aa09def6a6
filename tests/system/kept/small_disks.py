"""Three nodes with a small file system each, on which every write has to succeed."""

import contextlib
import os
import pathlib
import shutil
import subprocess
import time

import wire
from broker import Skipped, wait_until
from checks import same
from disk import own_mounts
from keeping import THREE, settle, start
from tiered import EARLIEST, LATEST

MIB = 1 << 20
DISK_MIB = 200
DAY_MS = 86400000
BRIEFLY_FRESH_MS = 100000  # kept data is fresh for a second
SEGMENTS = {"segment.bytes": str(2 * MIB), "min.insync.replicas": "3", "retention.ms": "-1"}
VALUE = b"v" * (MIB // 2 - 100)  # two records take a mebibyte


class Disks:
    def __init__(self, cluster, paths):
        self.cluster, self.paths = cluster, paths
        self.batch = wire.batch(VALUE, key=b"k")
        self.longest_write = 0.0

    def used(self, node=None):
        """Returns the usage of that node's disk, or of the fullest disk, in percent."""
        usages = [shutil.disk_usage(self.paths[n]) for n in ([node] if node else self.paths)]
        return max(100 - 100 * usage.free / usage.total for usage in usages)

    def write(self, topic, mib, partition=0):
        """Returns the offset after the records."""
        with self.cluster.connect(self.cluster.leader(partition, topic)) as connection:
            for _ in range(2 * mib):
                began = time.monotonic()
                error, offset = wire.produce(connection, topic, partition, self.batch,
                                             timeout_ms=30000)
                same(error, 0, "the error of a write to %s at %.0f %%" % (topic, self.used()))
                self.longest_write = max(self.longest_write, time.monotonic() - began)
        return offset + 1

    def write_until(self, topic, percent):
        """The records that are only in the journal count too."""
        while self.used() < percent - 1:
            self.write(topic, 1)
            time.sleep(0.2 if self.used() > percent - 8 else 0)
        return self.cluster.offset(LATEST, 0, topic)

    def trim(self, topic, offset, partition=0):
        with self.cluster.connect(self.cluster.leader(partition, topic)) as connection:
            same(tuple(wire.delete_records(connection, topic, partition, offset)), (0, offset))

    def churn(self, topic, mib):
        """Writes as an application does that trims its queue."""
        for _ in range(mib // 4):
            self.trim(topic, self.write(topic, 4))

    def take(self, percent, nodes=THREE, name="database"):
        """Another program takes that much of the disks."""
        for node in nodes:
            with open(pathlib.Path(self.paths[node], name), "wb") as file:
                size = shutil.disk_usage(self.paths[node]).total * percent / 100
                os.posix_fallocate(file.fileno(), 0, int(size))

    def fill(self, percent, nodes=THREE, name="filler"):
        for node in nodes:
            self.take(percent - self.used(node), [node], name)

    def wait_for_limit(self, limit=75):
        wait_until(lambda: self.used() <= limit + 0.5, 60, "the disks are at their limit", 0.1)

    def outlast_freshness(self):
        """Waits until kept data is no longer fresh, and the nodes have had time to act."""
        time.sleep(BRIEFLY_FRESH_MS / 100000 * 1.5 + 2.5)

    def undo(self, topic="t"):
        """Returns the log start offset afterwards."""
        self.cluster.ctl("kept", "restore", topic, "--in-place")
        return self.cluster.offset(EARLIEST, 0, topic)

    def row(self, check):
        row, = (it for it in self.cluster.ctl("status", code=None)[0] if it.get("check") == check)
        return row


@contextlib.contextmanager
def on_disks(case, paths, grace_ms, topic=SEGMENTS, **more):
    """The nodes have the topics t and other."""
    cluster = start(case, THREE, topic, data=lambda node: paths[node] + "/data",
                    chronik_remote_undelete_ms=grace_ms, **more)
    cluster.make_topic("other", 1, 3, SEGMENTS)
    for name in "t", "other":
        cluster.wait_for_isr(name, 3)
    settle(cluster)
    disks = Disks(cluster, paths)
    try:
        yield disks
        print("the fullest disk has %.0f %%, and the longest write took %.2f s"
              % (disks.used(), disks.longest_write))
        for node in cluster.running():
            cluster[node].stop()
    finally:
        cluster.kill_all()


@contextlib.contextmanager
def small_disks(case, grace_ms=BRIEFLY_FRESH_MS, topic=SEGMENTS, mib=DISK_MIB, **more):
    """These disks are short of space above 89 %, once their journals have grown."""
    own_mounts()
    paths = {node: os.path.join(case.options.work, "disk.%d" % node) for node in THREE}
    with contextlib.ExitStack() as stack:
        for path in paths.values():
            os.mkdir(path)
            if subprocess.call(["mount", "-t", "tmpfs", "-o", "size=%dm" % mib, "none", path]):
                raise Skipped("mounting a tmpfs is refused")
            stack.callback(subprocess.call, ["umount", "--lazy", path])
        yield stack.enter_context(on_disks(case, paths, grace_ms if case.keeps else 0, topic,
                                           chronik_disk_reserve_bytes=2 * MIB, **more))
