"""The faults that --second combines. Those that only pairs have are defined here."""

import os
import time

import disk
import disks
import links
import wire
from broker import Failed, Skipped
from fault import Fault
from network import NEAR
from sick_faults import FAULTS, Kind, laps
from stage import Stage
from workload import Load

DISK_MB_S, LINK_MB_S, FLOOD_MB_S = 3, 2, 9
FLOOD_TOPIC, FLOOD_RECORD_BYTES = "flood", 60000  # the mean of the sizes that chaos_load draws
RESTART_S = 5  # from a node's return to the stop of the next node


class Flood(Load):
    """Offers more than a limited node can take. Its records are not judged. The queue is short, so
    that an ISR can hold the producer back without delaying other clients for long."""

    def __init__(self, stage: Stage) -> None:
        super().__init__(stage.options.load, stage.bootstrap, stage.options.work, FLOOD_TOPIC, 3,
                         {"linger.ms": 0, "queue.buffering.max.messages": 50})
        self.stage, self.history = stage, os.devnull
        stage.callback(self.abandon)

    def begin(self) -> None:
        if not self.clients:
            self._launch(self.stage.network.inside(NEAR), "send", 1, "-i", 1, "-s",
                         2 * FLOOD_RECORD_BYTES, "-R", FLOOD_MB_S * 10**6 // FLOOD_RECORD_BYTES)

    def count_megabytes(self) -> float:
        """Estimates the size of the committed records."""
        n_records = 0
        for index, partition in self.stage.cluster.partitions(FLOOD_TOPIC).items():
            with self.stage.cluster.connect(partition["leader"]) as connection:
                n_records += wire.list_offset(connection, FLOOD_TOPIC, index)
        return n_records * FLOOD_RECORD_BYTES / 10**6


class LimitedDisk(disks.DiskFault):
    name = "limited-disk"

    def inflict(self) -> None:
        try:
            self.stage.healing.enter_context(disk.limited(self.disks()[0].device, DISK_MB_S))
        except OSError as error:
            raise Skipped("a disk cannot be limited without the cgroup blkio: %s" % error) from None

    def heal(self) -> None:
        self.stage.healing.close()


class LimitedLink(links.LinkFault):
    """Limits the packets that the node receives."""

    name = "limited-link"
    sides = ("all",)

    def draw(self) -> str:
        return ""

    def inflict(self) -> None:
        port = self.stage.network.port(self.node)
        links.execute("tc", "qdisc", "add", "dev", port, "root", "tbf", "rate",
                      "%dmbps" % LINK_MB_S, "burst", "128kb", "latency", "200ms")
        self.undo.callback(links.execute, "tc", "qdisc", "delete", "dev", port, "root")


class RestartOthers(Fault):
    """Restarts its nodes in turn. It does not wait for the ISRs, which may stay incomplete."""

    name = "rolling-restart"

    def inflict(self) -> None:
        end = time.monotonic() + (self.seconds or 0)
        for lap in laps(self):
            broker = self.stage.cluster[self.nodes[lap % len(self.nodes)]]
            if broker.stop() != broker.stop_code:
                raise Failed("%s did not stop in order" % broker.name)
            broker.start()
            time.sleep(max(0, min(RESTART_S, end - time.monotonic())))

    def heal(self) -> None:
        pass


class Nothing(Fault):
    name = "none"

    def inflict(self) -> None:
        pass

    def heal(self) -> None:
        pass


FLOODED = {
    "limited-disk": Kind(LimitedDisk, "the disk takes %d MB/s, and clients offer %d MB/s" % (
        DISK_MB_S, FLOOD_MB_S), is_slow=True),
    "limited-link": Kind(LimitedLink, "the node receives %d MB/s, and clients offer %d MB/s" % (
        LINK_MB_S, FLOOD_MB_S), is_slow=True),
}
PAIRED = {
    **{name: FAULTS[name] for name in ("kill", "full-disk", "no-descriptors", "blocked-port",
                                       "broken-link", "slow-disk", "slow-processor", "slow-link")},
    **FLOODED,
    "rolling-restart": Kind(RestartOthers, "the two nodes without the other fault restart in turn"),
    "none": Kind(Nothing, "there is no second event"),
}
