"""The three rules. The judge does no I/O, and does not know which steps were taken.

1. Each acknowledged record is readable; or it is still stored, and `status` or a refusal names it;
   or a step destroyed its last copy; or a flag gave it up after naming it.
2. The printed remedies cure, and make nothing worse.
3. "Healthy" is true.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass, field

# Checks of `status` that name topics or disks without saying that records cannot be read.
UNRELATED_CHECKS = ("copies", "disk-growth", "clients", "under-min-isr", "restorable",
                    "spare-replicas")


@dataclass(frozen=True)
class Place:
    """A disk or a bucket."""

    names: tuple[str, ...]  # by which a message may refer to it
    node: int | None = None  # None: all nodes use it
    kinds: tuple[str, ...] = ()  # words that point to it, but not to all that it has


Copies = dict[bytes, set[Place]]  # by the value of a record


@dataclass(frozen=True)
class Message:
    """A row of `status` that is not "ok", or the reason why a node does not serve."""

    text: str
    check: str = ""  # of a row
    node: int | None = None  # of a refusal
    details: str = ""  # the full list, where the text refers to one

    def has_word(self, word: str) -> bool:
        pattern = r"(?<![\w-])%s(?![\w-])" % re.escape(word)
        return re.search(pattern, self.text + "\n" + self.details) is not None

    def names_partition(self, partition: str) -> bool:
        return self.has_word(partition) or self.has_word(partition.rpartition("-")[0])

    def names_place(self, place: Place) -> bool:
        return any(map(self.has_word, place.names))


@dataclass
class Observation:
    is_healthy: bool = False  # as `status` says
    is_serving: bool = True  # some node is
    messages: list[Message] = field(default_factory=list)
    readable: set[bytes] = field(default_factory=set)
    failed_probes: list[str] = field(default_factory=list)
    copies: Copies = field(default_factory=dict)

    def names(self, value: bytes, partition: str) -> bool:
        """A refusal accounts for its node's disks, and for all if it leaves no node serving."""
        places = self.copies[value]
        for message in self.messages:
            if message.check in UNRELATED_CHECKS:
                continue
            if message.names_partition(partition) or any(map(message.names_place, places)):
                return True
            if any(message.has_word(kind) for place in places for kind in place.kinds):
                return True
            if message.node is not None and (
                    not self.is_serving or any(place.node == message.node for place in places)):
                return True
        return False


class Violation(Exception):
    def __init__(self, kind: str, details: str) -> None:
        super().__init__("%s: %s" % (kind, details))
        self.kind = kind  # a shrunk sequence fails with the same


class Ledger:
    """The records that a cluster has acknowledged. Every value is unique."""

    def __init__(self) -> None:
        self.partitions: dict[bytes, str] = {}
        self.offsets: dict[bytes, int] = {}  # a destroyed record's offset may be used again
        self.destroyed: set[bytes] = set()
        self.given_up: set[bytes] = set()
        self.given_up_copies: Copies = {}

    def owed(self) -> set[bytes]:
        return self.partitions.keys() - self.destroyed - self.given_up

    def note_step(self, before: Copies, after: Copies) -> None:
        """Excuses the records whose last copy a step took, but none that was gone before it."""
        self.destroyed |= (before.keys() - after.keys()) & self.partitions.keys()

    def note_flag(self, message: Message, seen: Observation) -> None:
        """Excuses the unreadable records that the message with the flag has named: by their
        partition, or by every place that has them. Each node's flag may name its own."""
        for value in self.owed() - seen.readable:
            places = seen.copies.get(value, set())
            named = self.given_up_copies.setdefault(value, set())
            named.update(filter(message.names_place, places))
            if places and (message.names_partition(self.partitions[value]) or places <= named):
                self.given_up.add(value)

    def note_trim(self, partition: str, offset: int) -> None:
        """Excuses the records that a command has named by their offsets, even if a node could still
        serve them from its cache."""
        self.given_up.update(value for value, own in self.partitions.items()
                             if own == partition and self.offsets[value] < offset)

    def note_cure(self, seen: Observation) -> None:
        """Records that have survived a flag are owed again."""
        self.given_up -= seen.readable
        self.given_up_copies.clear()

    def describe(self, values: Iterable[bytes]) -> str:
        found = sorted(values)
        partitions = sorted({self.partitions[value] for value in found})
        return "%d records of %s; the first is %s" % (len(found), ", ".join(partitions),
                                                      found[0].decode())


def check_records(ledger: Ledger, seen: Observation) -> Violation | None:
    unreadable = ledger.owed() - seen.readable
    if lost := unreadable - seen.copies.keys():
        return Violation("rule 1, stored nowhere", ledger.describe(lost))
    if hidden := [value for value in unreadable if not seen.names(value, ledger.partitions[value])]:
        return Violation("rule 1, unreadable and not named", ledger.describe(hidden))
    return None


def check_cure(ledger: Ledger, seen: Observation) -> Violation | None:
    """Applies when no printed remedy is left to run."""
    if refusals := [message for message in seen.messages if message.node is not None]:
        return Violation("rule 2, a node does not serve", refusals[0].text)
    if not seen.is_healthy:
        return Violation("rule 2, not healthy", " | ".join(
            message.text for message in seen.messages if message.check not in UNRELATED_CHECKS))
    if unreadable := ledger.owed() - seen.readable:
        return Violation("rule 2, still unreadable", ledger.describe(unreadable))
    return None


def check_health(seen: Observation) -> Violation | None:
    if seen.is_healthy and seen.failed_probes:
        return Violation("rule 3, \"Healthy\" is false", "; ".join(seen.failed_probes[:5]))
    return None
