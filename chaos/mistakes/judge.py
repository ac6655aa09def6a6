"""The three rules. The judge does no I/O, and does not know which steps were taken.

1. Each acknowledged record is readable; or it is still stored, and a reported problem names it; or
   a step destroyed its last copy; or an applied plan named its partition and offset.
2. The plans cure, and make nothing worse.
3. "Healthy" is true.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from .reports import Loss, Plan, Problem

# These problems name topics without saying that records cannot be read.
UNRELATED = ("too-few-replicas", "throttle-forgotten", "under-replicated", "under-min-isr",
             "offset-beyond-end", "transaction-overdue")
OF_WHOLE_NODE = ("node-offline", "node-unreachable", "node-fenced")
OF_WHOLE_BUCKET = ("bucket-unset", "bucket-unusable", "bucket-older", "bucket-newer",
                   "bucket-foreign", "bucket-taken", "bucket-contested", "cluster-moved",
                   "stray-backup", "stray-objects")


@dataclass(frozen=True)
class Place:
    """A node's directory, or with the defaults the bucket."""

    path: str | None = None
    node: int | None = None
    is_hidden: bool = False  # it is unmounted, lies under a mount, or is not in the settings


BUCKET = Place()
Copies = dict[bytes, set[Place]]  # by the value of a record


def names_place(problem: Problem, place: Place) -> bool:
    if place == BUCKET:
        return problem.id in OF_WHOLE_BUCKET
    return problem.path == place.path or (problem.id in OF_WHOLE_NODE and
                                          problem.node == place.node)


@dataclass
class Observation:
    is_healthy: bool = False  # as `status` says
    is_serving: bool = True  # some node is
    refusals: dict[int, str] = field(default_factory=dict)  # by node; the text is for people
    problems: list[Problem] = field(default_factory=list)
    plans: list[Plan] = field(default_factory=list)
    readable: set[bytes] = field(default_factory=set)
    failed_probes: list[str] = field(default_factory=list)
    copies: Copies = field(default_factory=dict)  # of the unreadable records

    def names(self, value: bytes, partitions: set[str]) -> bool:
        """A refusal accounts for its node's disks, and for all if it leaves no node serving."""
        places = self.copies[value]
        if any(place.node == node or not self.is_serving
               for node in self.refusals for place in places):
            return True
        return any(any(map(problem.names, partitions)) or
                   any(names_place(problem, place) for place in places)
                   for problem in self.problems if problem.id not in UNRELATED)

    def only_hidden(self) -> set[bytes]:
        return {value for value, places in self.copies.items()
                if all(place.is_hidden for place in places)}


class Violation(Exception):
    def __init__(self, kind: str, details: str) -> None:
        super().__init__("%s: %s" % (kind, details))
        self.kind = kind  # a shrunk sequence fails with the same


class Ledger:
    """The records that a cluster has acknowledged. Every value is unique."""

    def __init__(self) -> None:
        self.partitions: dict[bytes, str] = {}
        self.offsets: dict[bytes, int] = {}  # a destroyed record's offset may be used again
        self.read_from: dict[bytes, set[str]] = {}  # a restored topic may have another name
        self.destroyed: set[bytes] = set()
        self.given_up: set[bytes] = set()
        self.forgotten: set[bytes] = set()

    def inherit(self, other: "Ledger", values: Iterable[bytes]) -> None:
        for value in values:
            self.partitions[value] = other.partitions[value]
            self.offsets[value] = other.offsets[value]
            self.read_from[value] = other.homes(value)

    def owed(self) -> set[bytes]:
        return self.partitions.keys() - self.destroyed - self.given_up

    def missing(self, seen: Observation) -> set[bytes]:
        return self.owed() - seen.readable - (self.forgotten & seen.only_hidden())

    def homes(self, value: bytes) -> set[str]:
        return {self.partitions[value], *self.read_from.get(value, ())}

    def note_read(self, value: bytes, partition: str, offset: int) -> None:
        self.read_from.setdefault(value, set()).add(partition)
        if self.offsets.get(value, offset) != offset:
            raise Violation("rule 1, at another offset",
                            "%s; now at %d of %s" % (self.describe([value]), offset, partition))

    def note_step(self, before: Copies, after: Copies) -> None:
        """Excuses the records whose last copy a step took, but none that was gone before it."""
        self.destroyed |= (before.keys() - after.keys()) & self.partitions.keys()

    def note_plan(self, losses: Iterable[Loss], seen: Observation) -> None:
        """Excuses the records that an applied plan has named, but none that was gone before it."""
        present = self.owed() & (seen.readable | seen.copies.keys())
        self.given_up.update(value for loss in losses for value in present
                             for partition in self.homes(value)
                             if loss.covers(partition, self.offsets[value]))

    def note_lost_metadata(self, seen: Observation) -> None:
        """Without the metadata, no node can name what the hidden directories hold. Those records
        must stay stored, and must be readable again once a node can see them."""
        self.forgotten |= seen.only_hidden()

    def note_cure(self, seen: Observation) -> None:
        """Records that have survived a plan are owed again."""
        self.given_up -= seen.readable
        self.forgotten -= seen.readable

    def describe(self, values: Iterable[bytes]) -> str:
        found = sorted(values)
        partitions = sorted({self.partitions[value] for value in found})
        return "%d records of %s; the first is %s, at offset %d of %s" % (
            len(found), ", ".join(partitions), found[0].decode(), self.offsets[found[0]],
            self.partitions[found[0]])


def check_records(ledger: Ledger, seen: Observation) -> Violation | None:
    missing = ledger.missing(seen)
    if lost := missing - seen.copies.keys():
        return Violation("rule 1, stored nowhere", ledger.describe(lost))
    if unnamed := [value for value in missing if not seen.names(value, ledger.homes(value))]:
        return Violation("rule 1, unreadable and not named", ledger.describe(unnamed))
    return None


def check_cure(ledger: Ledger, seen: Observation) -> Violation | None:
    """Applies when no plan is left to follow. A stray log that a restore leaves behind keeps the
    cluster unhealthy until a person drops it, so here only the ledger judges its records."""
    if seen.refusals:
        return Violation("rule 2, a node does not serve",
                         "node %d: %s" % min(seen.refusals.items()))
    faults = {problem.id for problem in seen.problems if problem.state == "bad"}
    if not seen.is_healthy and faults != {"records-kept"}:
        return Violation("rule 2, not healthy", " | ".join(dict.fromkeys(
            str(problem) for problem in seen.problems if problem.state == "bad")))
    if missing := ledger.missing(seen):
        return Violation("rule 2, still unreadable", ledger.describe(missing))
    return None


def check_health(seen: Observation) -> Violation | None:
    if seen.is_healthy and seen.failed_probes:
        return Violation("rule 3, \"Healthy\" is false", "; ".join(seen.failed_probes[:5]))
    return None
