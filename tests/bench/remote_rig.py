"""What the rows of tests/bench/remote work with: a store, a slow link to it, and nodes."""

import contextlib
import os
import pathlib
import socket
import subprocess
import tempfile
import threading
import time

import s3_programs
import tiered
import wire
from broker import Failed, free_ports, wait_until
from certificates import Authority
from cluster import Cluster

REMOTE = "kafka_server_brokertopicmetrics_remote"
FLUSH, SEGMENT = "chronik.remote.flush.interval.ms", "chronik.remote.segment.bytes"
DEFAULTS = {FLUSH: 10000, SEGMENT: 16 << 20}


class Link:
    """A port that leads to the store's. The first byte of each response comes `delay_s` late, and a
    connection carries `rate` bytes a second in each direction. Both may change; 0: no limit."""

    def __init__(self, store_port):
        self.delay_s = self.rate = 0
        self.store_port, self.port = store_port, free_ports(1)[0]
        self.listener = socket.create_server(("127.0.0.1", self.port), backlog=128)
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                near = self.listener.accept()[0]
                far = socket.create_connection(("127.0.0.1", self.store_port))
                asked = threading.Event()
                for ends in ((near, far, False), (far, near, True)):
                    ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self.carry, args=(*ends, asked), daemon=True).start()

    def carry(self, source, target, responds, asked):
        room, due = memoryview(bytearray(1 << 18)), 0
        with source, contextlib.suppress(OSError):
            try:
                while n := source.recv_into(room):
                    if not responds:
                        asked.set()
                    elif asked.is_set():
                        asked.clear()
                        due = time.monotonic() + self.delay_s
                    # Up to 5 ms of a late wake-up are made up for.
                    due = max(due, time.monotonic() - 0.005) + (n / self.rate if self.rate else 0)
                    time.sleep(max(due - time.monotonic(), 0))
                    target.sendall(room[:n])
            finally:
                target.shutdown(socket.SHUT_RDWR)


class Nodes(tiered.Tiered):
    """With the settings that users get."""

    def __init__(self, options, work, ids, settings):
        Cluster.__init__(self, work, options.binary, ids, settings)
        self.program, self.options, self.n_written = options.ctl, options, 0

    def set(self, name, to=None):
        """A setting of the whole cluster; without `to` its default."""
        with self.connect(1) as connection:
            tiered.same(wire.set_broker_config(connection, "", name, str(to or DEFAULTS[name]))[0],
                        0, "the error for " + name)

    def create(self, topic, replicas, is_tiered=True, local_bytes=-2):
        """`replicas`: those of each partition."""
        configs = {"min.insync.replicas": "1", "remote.storage.enable": str(is_tiered).lower(),
                   "local.retention.bytes": str(local_bytes)}
        with self.connect(1) as connection:
            connection.settimeout(120)
            tiered.same(wire.create_topic(connection, topic, replicas, -1, configs, 100000), 0,
                        "the error of CreateTopics")
        self.wait_for_isr(topic, len(replicas[0]), 120)

    def loadgen(self, mode, topic, **values):
        """Starts it; result() waits."""
        words = [word for name, value in values.items()
                 for word in ("--" + name.replace("_", "-"), str(value))]
        return subprocess.Popen([self.options.loadgen, mode, "--connect", self[1].bootstrap,
                                 "--topic", topic, *words], stdout=subprocess.PIPE, text=True)

    def fill(self, topic, megabytes):
        """Records of 1,000 random bytes; returns their number."""
        for at in range(0, megabytes, 2000):
            self.ctl("bench", "produce", topic, "-n", str(min(megabytes - at, 2000) * 1000),
                     "--size", "1000")
        return megabytes * 1000

    def touch(self, topic, partitions):
        """Each partition gets a few records. A load that is too short ends within its round."""
        for ms in (1, 10, 100, 1000, 10000):
            result(self.loadgen("round", topic, partitions=partitions, size=1000, ms=ms,
                                warmup_ms=0, requests=-(-partitions // 1000)))
            if self.offset(tiered.LATEST, partitions - 1) > 0:
                return
        raise Failed("the last partition has no record")

    def consume(self, topic, n_records):
        """MB/s."""
        row = self.ctl("bench", "consume", topic, "-n", str(n_records))[0][-1]
        tiered.same(row["records"], n_records, "the number of records read")
        return row["throughput_bytes"] / 1e6

    def wait_for_none(self, column, topic="t"):
        """Of `chronikctl remote list`: pending, or local."""
        wait_until(lambda: self.ctl("remote", "list", topic)[0][0][column] == 0, 300,
                   "no record of %s is %s" % (topic, column), 0.5)

    def hurry(self, column="pending", topic="t"):
        """The same, without the flush interval for each partition."""
        self.set(FLUSH, 10)
        self.wait_for_none(column, topic)
        self.set(FLUSH)

    def requests(self):
        return sum(map(self.metric, (REMOTE + "copyrequests_total", REMOTE + "fetchrequests_total",
                                     REMOTE + "deleterequests_total",
                                     "chronikd_remote_list_requests_total")))

    def cpu_s(self):
        fields = self.proc("stat").rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def peak_mib(self):
        return int(self.proc("status").partition("VmHWM:")[2].split()[0]) / 1024

    def proc(self, name):
        return pathlib.Path("/proc/%d/%s" % (self[1].pid(), name)).read_text("utf-8")


def result(process):
    """The numbers that loadgen prints."""
    line = process.communicate()[0]
    if process.returncode != 0:
        raise Failed("loadgen ended with %d" % process.returncode)
    return {name: float(value) for name, value in (word.split("=") for word in line.split()[1:])}


def say_troubles(nodes):
    """The first warnings and errors about the bucket: they explain odd figures."""
    lines = [line for broker in nodes.nodes.values() if broker.starts
             for line in broker.output().splitlines()
             if "ERROR" in line or "WARN" in line and "bucket" in line]
    for line in lines[:3]:
        print("  log: " + line, flush=True)


class Rig(contextlib.ExitStack):
    """One row's processes and files, which go when it is left."""

    def __init__(self, options):
        super().__init__()
        self.options = options
        self.store = self.link = self.url = None
        self.settings = {}

    def folder(self, parent=None):
        return self.enter_context(tempfile.TemporaryDirectory(prefix="remote-bench-",
                                                              dir=parent or self.options.work))

    def start_store(self, tls=False, link=False):
        work = self.folder(self.options.store_work)
        authority = Authority(work, "authority") if tls else None
        self.store = s3_programs.STORES[self.options.store](work, authority)
        self.callback(self.store.kill)
        self.store.start()
        self.url = self.store.url
        if link:
            self.link = Link(self.store.port)
            self.callback(self.link.close)
            self.url = self.url.replace(":%d/" % self.store.port, ":%d/" % self.link.port)
        self.settings = {"chronik.remote": self.url,
                         "chronik.remote.access.key": s3_programs.ACCESS_KEY,
                         "chronik.remote.secret.key": s3_programs.SECRET_KEY,
                         **({"chronik.remote.truststore": authority.certificate} if tls else {})}

    def set_store_aside(self):
        """The store runs only while no node needs the processor, as if it had its own."""
        with contextlib.suppress(OSError):  # most kernels schedule a session as a group
            pathlib.Path("/proc/%d/autogroup" % self.store.pid()).write_text("19", "ascii")
        for thread in os.listdir("/proc/%d/task" % self.store.pid()):
            with contextlib.suppress(ProcessLookupError):
                os.sched_setscheduler(int(thread), os.SCHED_IDLE, os.sched_param(0))

    def slow_down(self, rate=0):
        self.link.delay_s, self.link.rate = self.options.delay_ms / 1000, rate

    def nodes(self, ids=(1,), start=True):
        """With the bucket, if the store has been started."""
        nodes = Nodes(self.options, self.folder(), ids, self.settings)
        self.callback(nodes.kill_all)
        self.callback(say_troubles, nodes)
        if start:
            nodes.start()
        return nodes
