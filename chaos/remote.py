"""Rounds with tiered storage: the faults of the object store, and what shows that the bucket was
needed."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, cast

import s3_programs
import tiered
from broker import Failed, wait_until
from cluster import Cluster
from fault import Fault

if TYPE_CHECKING:
    from stage import Stage

TOPIC = {"remote.storage.enable": "true", "local.retention.ms": 1000, "segment.ms": 2000,
         "internal.segment.bytes": 1 << 20}
SETTINGS = {"chronik.remote.access.key": s3_programs.ACCESS_KEY,
            "chronik.remote.secret.key": s3_programs.SECRET_KEY,
            "chronik.remote.segment.bytes": 1 << 19, "chronik.remote.flush.interval.ms": 250,
            "chronik.remote.delete.delay.ms": 3000, "log.retention.check.interval.ms": 250}
FETCHED = "kafka_server_brokertopicmetrics_remotefetchbytes_total"
SKIPS = "chronikd_remote_skips_total"


class Nodes(tiered.Tiered):
    """A cluster that can be asked about the tiers of the topic "t"."""

    def __init__(self, *arguments: Any) -> None:
        Cluster.__init__(self, *arguments)


class StoreKill(Fault):
    """SIGKILL to the store; it starts again when it is over."""

    name = "store-kill"

    def where(self) -> str:
        return str(self.stage.store.name)

    def inflict(self) -> None:
        self.stage.store.kill()

    def heal(self) -> None:
        self.stage.store.start()


class StoreStop(StoreKill):
    """SIGTERM, and SIGKILL if it has not ended when it is over: SeaweedFS takes half a minute, and
    answers with errors meanwhile."""

    name = "store-stop"

    def inflict(self) -> None:
        os.kill(self.stage.store.pid(), signal.SIGTERM)

    def heal(self) -> None:
        self.stage.store.kill()
        super().heal()


class StorePause(StoreKill):
    name = "store-pause"

    def inflict(self) -> None:
        os.kill(self.stage.store.pid(), signal.SIGSTOP)
        wait_until(self.stage.store.is_paused, 5, "the store stands still")

    def heal(self) -> None:
        os.kill(self.stage.store.pid(), signal.SIGCONT)


def draw(stage: Stage, number: int) -> list[Fault]:
    """Every other round has a fault of the store, too: each kind in turn."""
    kinds = (StorePause, StoreKill, StoreStop)
    return [kinds[number // 2 % len(kinds)](stage, [])] if number % 2 == 1 else []


def see_dropped(stage: Stage, partitions: int, share: float) -> str:
    """More than that share of each partition is in the bucket, and not on its leader's disk."""
    cluster = cast(Nodes, stage.cluster)

    def least() -> float:
        return float(min(cluster.offset(tiered.LOCAL, p) / cluster.offset(tiered.LATEST, p)
                         for p in range(partitions)))
    wait_until(lambda: least() > share, 30, "the disks have dropped what the bucket has", 0.1)
    return "%.0f %% of each partition were only in the bucket" % (100 * least())


def see_skips(stage: Stage, nodes: Iterable[int]) -> str:
    """Nodes that have lost all their disks did not copy what the bucket has."""
    skips = sum(stage.cluster[node].metrics()[SKIPS] for node in nodes)
    if skips == 0:
        raise Failed("no replica on the new disk has skipped what the bucket has")
    return "%d replicas on the last new disk skipped" % skips


def fetched(stage: Stage) -> float:
    return float(sum(broker.metrics()[FETCHED] for broker in stage.cluster.nodes.values()))


def see_downloads(stage: Stage, before: float) -> str:
    megabytes = (fetched(stage) - before) / 1e6
    if megabytes <= 0:
        raise Failed("the last reading has downloaded nothing")
    return "the last reading downloaded %.1f MB" % megabytes
