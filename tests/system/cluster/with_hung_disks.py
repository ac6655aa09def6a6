"""Scenarios of nodes whose disk hangs for a while."""

import concurrent.futures
import os
import shutil
import subprocess
import time

import strace
import wire
from broker import Failed, Skipped, wait_until
from cluster import Cluster
from with_disks import lose_disk
from with_joiners import SECRET, replicate

NOT_LEADER_OR_FOLLOWER = 6
REQUEST_TIMED_OUT = 7


class HungDisk:
    """Every write and sync of a process takes ten seconds more, by strace. Needs the thread pool:
    what goes through io_uring is no system call."""

    CALLS = "pwrite64,pwritev,pwritev2,fdatasync,fsync"

    def __init__(self, pid, log):
        if not shutil.which("strace"):
            raise Skipped("strace is not installed")
        self.log = log
        self.process = subprocess.Popen(
            ["strace", "-f", "-qq", "-p", str(pid), "-o", log, "-e", "trace=" + self.CALLS,
             "-e", "inject=%s:delay_enter=10000000" % self.CALLS], stderr=subprocess.DEVNULL)
        wait_until(lambda: strace.traced(pid) or self.process.poll() is not None, 10,
                   "strace attaches")
        if self.process.poll() is not None:
            raise Skipped("strace cannot attach")

    def end(self):
        self.process.terminate()
        self.process.wait()
        with open(self.log) as file:
            if "write" not in file.read():  # it begins the line of a call that is held up
                raise Failed("the fault has not fired")


def check_acknowledged(test):
    """A record that was not acknowledged may be there or not."""
    for partition, sent in test.sent.items():
        values = dict.fromkeys(test.cluster.values("topic", partition))
        if [value for value in values if value != b"hung"] != sent:
            raise Failed("partition %d has other records" % partition)


def a_node_whose_disk_hangs_gives_up_its_leaderships(test):
    test.cluster = cluster = Cluster(test.work, test.options.binary, io="threads")
    test.begin()
    for victim in (cluster.wait_for_controller(),
                   next(n for n in cluster.nodes if n != cluster.wait_for_controller())):
        led = test.led_by(victim, victim)
        others = [node for node in cluster.nodes if node != victim]
        disk = HungDisk(cluster[victim].pid(), os.path.join(test.work, "strace"))
        begin = time.monotonic()
        try:
            with cluster.connect(victim) as connection, \
                    concurrent.futures.ThreadPoolExecutor() as pool:
                waits = pool.submit(wire.produce, connection, "topic", led[0], wire.batch(b"hung"))
                test.ms_until_others_lead(victim, led)
                test.note("others lead after %.0f ms", (time.monotonic() - begin) * 1000)
                # Other nodes may have the batch, so its outcome must be left open.
                if not isinstance(waits.exception(), OSError) or \
                        isinstance(waits.exception(), TimeoutError):
                    error, _ = waits.result()
                    if error != REQUEST_TIMED_OUT:
                        raise Failed("a node whose disk hangs answered %d" % error)
            with cluster.connect(victim) as connection:
                error, _ = wire.produce(connection, "topic", led[0], wire.batch(b"hung"))
                if error != NOT_LEADER_OR_FOLLOWER:
                    raise Failed("the next producer was answered with %d" % error)
            for node in others:
                leader = "kafka_server_raftmetrics_current_leader"
                wait_until(lambda: int(cluster[node].metrics()[leader]) in others, 20,
                           "another node is the controller")
            test.note("the cluster goes on after %.0f ms", (time.monotonic() - begin) * 1000)
            for partition in led[:2] * 3:
                value = b"%d-%d" % (partition, len(test.sent[partition]))
                cluster.produce("topic", partition, value, asked=others[0])
                test.sent[partition].append(value)
            with cluster.connect(victim) as connection:  # it does not know the end, nor the leader
                error, _ = wire.try_fetch(connection, "topic", led[0], len(test.sent[led[0]]))
            if error != NOT_LEADER_OR_FOLLOWER:
                raise Failed("a consumer that has read more elsewhere was answered with %d" % error)
        finally:
            disk.end()
        cluster.wait_for_isr("topic", 3)
    check_acknowledged(test)


def a_node_reports_its_log_ends_when_its_disk_works_again(test):
    """The leader's disk is lost while that of the only other replica hangs."""
    test.cluster = cluster = Cluster(test.work, test.options.binary, range(1, 6), SECRET, "threads")
    cluster.start()
    cluster.make_topic("topic", len(test.sent), 1, {"min.insync.replicas": "1"})
    replicate(test, [2, 3])
    test.write()
    disk = HungDisk(cluster[3].pid(), os.path.join(test.work, "strace"))
    try:
        with cluster.connect(3) as connection:
            wire.produce(connection, "topic", test.led_by(3, 3)[0], wire.batch(b"hung"),
                         timeout_ms=100)
        wait_until(lambda: all(p["isr"] == [2] for p in cluster.partitions("topic", 2).values()),
                   30, "node 3 leaves the in-sync sets")
        lose_disk(test, 2)
        cluster[2].flags = ["--accept-loss"]
        cluster.start([2])
    finally:
        disk.end()
    cluster.wait_for_isr("topic", 2)
    check_acknowledged(test)


ALL = [
    a_node_whose_disk_hangs_gives_up_its_leaderships,
    a_node_reports_its_log_ends_when_its_disk_works_again,
]
