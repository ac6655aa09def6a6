"""The faults of --sick, and its controls. Each lasts for its `seconds`, with fixed parameters.

A fault that needs work all the time does that work in inflict(), and returns when its time is over.
The runner starts the nodes that have ended after heal()."""

import contextlib
import errno
import itertools
import os
import re
import resource
import shutil
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

import disks
import links
import nemesis
import wire
from broker import Broker, Chronikd, Failed, wait_until
from cluster import Cluster
from fault import Fault
from network import NEAR
from workload import Load

SET_ASIDE = "chronikd_nodes_set_aside_total"
FLAP_S, PASS_S = 10, 60
LARGE_PACKET_BYTES = 1400
# Without new segments, a light load needs neither inodes nor descriptors for hours.
ROLLING = {"segment.ms": "5000"}


def laps(fault: Fault) -> Iterator[int]:
    """Counts from 0 while the fault lasts."""
    end = time.monotonic() + (fault.seconds or 0)
    return itertools.takewhile(lambda _: time.monotonic() < end, itertools.count())


# ---- disks and processes ------------------------------------------------------------------------


class NoInodes(disks.DiskFault):
    """Another program takes every inode, also those that the node frees later."""

    name = "no-inodes"

    def inflict(self) -> None:
        self.folder = os.path.join(self.disks()[0].path, "inodes")
        os.mkdir(self.folder)
        names = (os.path.join(self.folder, str(n)) for n in itertools.count())
        for _ in laps(self):
            with contextlib.suppress(OSError):
                for name in names:
                    os.mknod(name)
            time.sleep(0.2)
        if os.statvfs(self.folder).f_ffree > 100:
            raise Failed("%s still has free inodes" % self.folder)

    def heal(self) -> None:
        shutil.rmtree(self.folder)


class ReadOnlyDisk(disks.DiskFault):
    """ext4 aborts its journal and refuses writes, as it does after an error of the device."""

    name = "read-only-disk"

    def inflict(self) -> None:
        disk = self.disks()[0]
        self.allow_end(disks.ENDED_WITH_DISK)
        links.execute("mount", "-o", "remount,abort", disk.path)
        try:
            disks.write_something(disk)
        except OSError as error:
            if error.errno in (errno.EROFS, errno.EIO):  # depends on the kernel's version
                return
        raise Failed("%s is not read-only" % disk.path)

    def heal(self) -> None:
        self.kill()
        self.disks()[0].unmount()
        self.disks()[0].mount()


class SlowDisk(disks.SlowDisk):
    pause_s = (0.2, 0.2)


class NoDescriptors(Fault):
    """The limit follows the lowest free descriptor down, as if a leak took each closed file."""

    name = "no-descriptors"

    def inflict(self) -> None:
        broker = self.brokers()[0]
        self.limits = soft, hard = resource.prlimit(broker.pid(), resource.RLIMIT_NOFILE)
        for _ in laps(self):
            if broker.alive():
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    used = set(map(int, os.listdir("/proc/%d/fd" % broker.pid())))
                    soft = min(soft, next(n for n in itertools.count() if n not in used))
                    resource.prlimit(broker.pid(), resource.RLIMIT_NOFILE, (soft, hard))
            time.sleep(0.2)

    def heal(self) -> None:
        if self.brokers()[0].alive():
            resource.prlimit(self.brokers()[0].pid(), resource.RLIMIT_NOFILE, self.limits)


class SlowProcessor(nemesis.Pause):
    name = "slow-processor"

    def inflict(self) -> None:
        for _ in laps(self):
            end = time.monotonic() + 0.4
            super().inflict()
            time.sleep(max(0, end - time.monotonic()))
            self.heal()
            time.sleep(0.1)


# ---- links --------------------------------------------------------------------------------------


class SlowLink(links.Delay):
    sides = ("all",)
    ms = 100

    def draw(self) -> str:
        return ""


class Distant(SlowLink):
    ms = 15


class PacketLoss(links.Loss):
    sides = ("all",)
    percent = 20

    def draw(self) -> str:
        return ""


class CutOff(links.LinkFault):
    name = "cut-off"
    sides: tuple[str, ...] = ("peers",)
    match: tuple[str, ...] = ()  # the packets that are dropped

    def draw(self) -> str:
        return ""

    def inflict(self) -> None:
        self.filter(*self.match, "-j", "DROP")


class LargePackets(CutOff):
    match = ("-m", "length", "--length", "%d:65535" % LARGE_PACKET_BYTES)


class AllLargePackets(LargePackets):
    sides = ("all",)


class Silent(CutOff):
    name = "silent"
    sides = ("all",)

    def draw(self) -> str:
        """The links are cut in turn. If the clients' links were last, the node could lose its lease
        first on a busy machine, and send the clients away."""
        self.links.sort(key=lambda link: NEAR not in link)
        return ""


class Frozen(nemesis.Pause):
    name = "frozen"

    def cuts_clients(self) -> bool:
        return True


class BlockedPort(CutOff):
    match = ("--dport", "9093")

    def draw(self) -> str:
        self.keep_direction(is_outgoing=False)
        return ""


class BrokenLink(CutOff):
    """The other end is never the controller, so the two targets break different links."""

    def draw(self) -> str:
        self.links = self.both_ways(self.peers[-1:])
        return ""


class Flapping(CutOff):
    def inflict(self) -> None:
        for lap in laps(self):
            if lap % 2 == 0:
                super().inflict()
            else:
                self.heal()
            time.sleep(FLAP_S)


# ---- controls -----------------------------------------------------------------------------------


class Overload(Fault):
    """Producers write to all nodes as fast as the nodes take it. Their records are not judged, and
    are deleted every second to keep the disks from filling."""

    name = "overload"
    settings: Mapping[str, str | int] = {"linger.ms": 0, "batch.num.messages": 5,
                                         "queue.buffering.max.messages": 1000}

    def inflict(self) -> None:
        stage, n_partitions = self.stage, 12
        self.flood = flood = Load(stage.options.load, stage.bootstrap, stage.options.work, "flood",
                                  n_partitions, self.settings)
        flood.history = os.devnull
        stage.callback(flood.abandon)
        flood.create_topic(stage.replicas, segment_bytes=16 << 20, file_delete_delay_ms=0)
        for _ in range(4):
            flood.start(idempotent=8, inside=stage.network.inside(NEAR))
        starts: dict[int, int] = {}
        for _ in laps(self):
            time.sleep(1)
            flood.check_running()
            with contextlib.suppress(OSError):
                for index, partition in stage.cluster.partitions("flood").items():
                    if partition["leader"] >= 0:
                        with stage.cluster.connect(partition["leader"]) as connection:
                            start = wire.delete_records(connection, "flood", index, wire.LATEST)[1]
                        starts[index] = max(start, starts.get(index, 0))
        if sum(start > 0 for start in starts.values()) < n_partitions:
            raise Failed("the overload did not reach every partition")

    def heal(self) -> None:
        self.flood.abandon()


class RollingRestart(Fault):
    """Each node is stopped and started as soon as the previous node is back in all ISRs. There is
    one pass a minute, because a client's backoff grows while it keeps losing its connections."""

    name = "rolling-restart"
    n_set_aside = 0  # as counted by the processes that have ended

    def inflict(self) -> None:
        cluster = self.stage.cluster
        begin = time.monotonic()
        for due in range(0, self.stage.options.seconds, PASS_S):
            time.sleep(max(0, begin + due - time.monotonic()))
            for node, broker in cluster.nodes.items():
                self.n_set_aside += count_set_aside(broker)
                if broker.stop() != broker.stop_code:
                    raise Failed("node %d did not stop in order" % node)
                broker.start()
                wait_until(lambda: is_whole(cluster), 60, "all replicas are in sync", 0.2)

    def heal(self) -> None:
        pass


def count_set_aside(broker: Broker) -> int:
    """How often this process has set a node aside while it was the controller."""
    metrics = broker.metrics() if isinstance(broker, Chronikd) else {}
    return int(sum(n for name, n in metrics.items() if name.partition("{")[0] == SET_ASIDE))


def is_whole(cluster: Cluster) -> bool:
    """Returns true if every node says that all replicas of all topics are in sync."""
    try:
        views = [cluster.metadata(node) for node in cluster.nodes]
    except OSError:
        return False
    return all(len(view["brokers"]) == len(views) and all(
        p["leader"] >= 0 and len(p["isr"]) == len(p["replicas"])
        for topic in view["topics"].values() for p in topic.values()) for view in views)


# ---- the table ----------------------------------------------------------------------------------


# By library: the timeout that alone can end a client's wait, and its default in seconds.
# If franz-go refreshes its metadata just before a leader changes, it waits before it asks again.
FAILOVER_TIMEOUTS = {"franz-go": ("MetadataMinAge", 5)}
# A request or response that never arrives also blocks all later data of its connection.
REQUEST_TIMEOUTS = {"librdkafka": ("socket.timeout.ms", 60),
                    "java": ("request.timeout.ms", 30),
                    "franz-go": ("ProduceRequestTimeout and RequestTimeoutOverhead", 20)}

# By library: the clients that the survivors move away from a silent node (steady.Stream.kind), each
# with the first release that is moved. A busy producer learns of the move from Produce 10.
REROUTED: Mapping[str, Mapping[str, tuple[int, ...]]] = {
    "librdkafka": {"consumer": (), "group": (), "idempotent": (2, 5), "group*": (2, 11)},
    "Java": {"consumer": (), "group": ()}}


def parse_release(release: str) -> tuple[str, tuple[int, ...]]:
    """`release` is the name of a relay, such as "librdkafka 2.0.2"."""
    library, _, version = release.partition(" ")
    return library, tuple(map(int, re.findall(r"\d+", version)))


def rerouted(release: str) -> list[str]:
    library, numbers = parse_release(release)
    return [kind for kind, first in REROUTED.get(library, {}).items() if numbers >= first]


def asks_unlisted_nodes(release: str) -> bool:
    """Returns true if the client keeps sending FindCoordinator to a node that Metadata omits."""
    library, numbers = parse_release(release)
    return library == "librdkafka" and numbers < (2, 10)


@dataclass
class Kind:
    fault: type[Fault]
    what: str
    hits_all: bool = False  # it has no target
    runs_alone: bool = False  # it would disturb other clusters on the machine
    is_slow: bool = False  # the latency is judged
    has_pause_target: bool = True
    is_silence: bool = False  # only the clients of REROUTED have a target
    sends_away: bool = False  # the node has no lease, but still answers its clients
    max_leader_changes: int | None = None
    moves_nothing: bool = False  # no leader and no ISR may change
    sets_none_aside: bool = False
    topic: Mapping[str, str] = field(default_factory=dict)
    timeouts: Mapping[str, tuple[str, int]] = field(default_factory=lambda: FAILOVER_TIMEOUTS)


FAULTS = {
    "kill": Kind(nemesis.Kill, "the node gets SIGKILL, and stays down"),
    "silent": Kind(Silent, "all packets to and from the node are dropped", is_silence=True),
    "frozen": Kind(Frozen, "the node gets SIGSTOP", is_silence=True),
    "full-disk": Kind(disks.FullDisk, "the disk has no free block"),
    "no-inodes": Kind(NoInodes, "the disk has no free inode", topic=ROLLING),
    "no-descriptors": Kind(NoDescriptors, "the node has no free file descriptor", topic=ROLLING),
    "read-only-disk": Kind(ReadOnlyDisk, "the file system becomes read-only"),
    "hung-disk": Kind(disks.HungDisk, "no write returns", sends_away=True),
    "slow-disk": Kind(SlowDisk, "the disk takes writes only once in 200 ms", is_slow=True),
    "slow-processor": Kind(SlowProcessor, "the node runs for 100 ms of every 500 ms", is_slow=True),
    "slow-link": Kind(SlowLink, "the node's packets take 100 ms in each direction", is_slow=True),
    "packet-loss": Kind(PacketLoss, "20 % of the node's packets are lost in each direction"),
    "large-packets": Kind(LargePackets, "the links to the node's peers drop large packets"),
    "all-large-packets": Kind(AllLargePackets, "the links to its clients drop large packets, too",
                              timeouts=REQUEST_TIMEOUTS),
    "cut-off": Kind(CutOff, "the node is cut off from its peers, but not from clients",
                    sends_away=True),
    "blocked-port": Kind(BlockedPort, "a firewall drops the packets for the node's peer port",
                         sends_away=True),
    "broken-link": Kind(BrokenLink, "the link to one peer, which is not the controller, is broken"),
    "flapping": Kind(Flapping, "the node is cut off from its peers for 10 s of every 20 s",
                     max_leader_changes=4),
    "distant": Kind(Distant, "a round trip to the node takes 30 ms", moves_nothing=True,
                    sets_none_aside=True),
    "overload": Kind(Overload, "32 more producers write to all nodes at full speed", hits_all=True,
                     runs_alone=True, has_pause_target=False, moves_nothing=True,
                     sets_none_aside=True),
    "rolling-restart": Kind(RollingRestart, "all nodes are restarted in turn", hits_all=True,
                            sets_none_aside=True),
}
