"""Two clusters that mirror each other, their applications, and the rules that they keep."""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import struct
import subprocess
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

import groups
import wire
from cluster import Cluster

from .clients import EARLIEST, LATEST, VALUE, Clients, Unavailable, expect_success
from .judge import Violation
from .machine import TUNING
from .sequence import Layout
from .site import attempts, values_in

GROUP = "group0"
RESTORED = "stray"  # the start of the names of restored stray logs
POLICY_VIOLATION = 44

Position = tuple[str, int, int]  # topic, partition, offset
Records = dict[bytes, Position]
T = TypeVar("T")


def describe(records: Records) -> str:
    return "%d records; the first is %s, in %s-%d at offset %d" % (
        len(records), min(records).decode(), *records[min(records)])


class Side:
    """A cluster. Its mirror, if it has one, has the name of the other cluster."""

    other: Side

    def __init__(self, pair: Pair, name: str) -> None:
        self.pair, self.name = pair, name
        work = os.path.join(pair.work, name)
        self.data = os.path.join(work, "data")
        os.makedirs(self.data)
        settings = {key: value for key, value in TUNING.items() if ".remote." not in key}
        if pair.layout.pinned:
            settings["cluster.id"] = name + "PinnedByOperator0A"
        self.cluster = Cluster(work, pair.options.binary, range(1, pair.layout.nodes + 1), settings,
                               data=lambda node: os.path.join(self.data, str(node)))
        self.nodes = list(self.cluster.nodes.values())
        self.bootstrap = ",".join(node.bootstrap for node in self.nodes)
        self.deleted: set[str] = set()  # topics, which its mirror may leave out from then on
        pair.callback(self.cluster.kill_all)

    def check_alive(self) -> None:
        for node in self.nodes:
            if not node.alive():
                raise Violation("rule 2, a node has ended", node.output()[-400:])

    @contextlib.contextmanager
    def down(self) -> Iterator[None]:
        self.check_alive()
        self.cluster.kill_all()
        yield
        self.cluster.start()

    # ---- the operator ----------------------------------------------------------------------------

    def begin(self, line: str) -> subprocess.Popen[str]:
        self.pair.log("%s$ chronikctl %s" % (self.name, line))
        process = subprocess.Popen(
            [self.pair.options.ctl, *line.split()], text=True, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            env={"CHRONIK_BROKERS": self.bootstrap, "HOME": self.pair.work})
        self.pair.callback(process.kill)
        return process

    def finish(self, process: subprocess.Popen[str],
               seconds: float = 0) -> subprocess.CompletedProcess[str]:
        """Interrupts a command that takes longer than that, or than the patience."""
        try:
            out, said = process.communicate(timeout=seconds or self.pair.options.patience)
        except subprocess.TimeoutExpired:
            process.terminate()
            out, said = process.communicate()
        else:
            if process.returncode < 0:
                raise Violation("rule 2, a command has crashed", said)
        self.pair.log("exit code %d\n%s" % (process.returncode, (out + said).rstrip()))
        return subprocess.CompletedProcess(process.args, process.returncode, out, said)

    def ctl(self, line: str) -> subprocess.CompletedProcess[str]:
        return self.finish(self.begin(line))

    def mirror(self, verb: str, rest: str = "") -> subprocess.CompletedProcess[str]:
        return self.ctl("mirror %s %s %s" % (verb, self.other.name, rest))

    def status(self) -> dict[str, dict[str, Any]]:
        rows = map(json.loads, self.ctl("mirror status --json").stdout.splitlines())
        return {row["topic"]: row for row in rows if "topic" in row}

    # ---- the applications ------------------------------------------------------------------------

    def insist(self, act: Callable[[Clients], T]) -> T:
        for _ in attempts(self.pair.options.patience):
            self.check_alive()
            with Clients([node.port for node in self.nodes]) as clients:
                try:
                    if clients.first is None:
                        raise Unavailable("no metadata")
                    return act(clients)
                except Unavailable as error:
                    reason = str(error)
        raise Violation("rule 2, a cluster does not serve", "%s: %s" % (self.name, reason))

    def partitions(self) -> list[tuple[str, int]]:
        return self.insist(lambda clients: sorted(
            key for key in clients.leaders if not key[0].startswith(("__", RESTORED))))

    def read(self) -> Records:
        def read_all(clients: Clients) -> Records:
            found = {}
            for topic, index in clients.leaders:
                end = 0 if topic.startswith("__") else clients.offset(topic, index, LATEST)
                offset, data = clients.offset(topic, index, EARLIEST), b""
                while offset < end:
                    if not data:
                        error, data = clients.call_leader(wire.try_fetch, topic, index, offset)
                    if not data:
                        raise Unavailable("error %d in %s-%d" % (error, topic, index))
                    base, length, last = struct.unpack_from(">qi11xi", data)
                    for value in VALUE.findall(data[:12 + length]):
                        found[value] = topic, index, base
                        self.pair.check_position(value, found[value])
                    offset, data = base + last + 1, data[12 + length:]
            return found
        return self.insist(read_all)

    def holds(self) -> set[bytes]:
        return self.read().keys() | values_in(self.data, "*/*-stray/*.log")

    def ask_group(self, request: Callable[..., Any], *arguments: object) -> Any:
        def ask(clients: Clients) -> Any:
            error, node = clients.call(clients.first, groups.find_coordinator, GROUP)
            expect_success(error)
            result = clients.call(clients.brokers.get(node), request, GROUP, *arguments)
            expect_success(result if isinstance(result, int) else result[0])
            return result
        return self.insist(ask)

    def write(self, topic: str, index: int) -> None:
        """Writes a record, and commits its offset; unless the topic is mirrored."""
        def produce(clients: Clients) -> None:
            value = b"record<%06d>" % next(self.pair.numbers)
            error, offset = clients.call_leader(wire.produce, topic, index, wire.batch(value))
            if error == 0:
                self.pair.written[value] = topic, index, offset
                self.ask_group(groups.commit, topic, index, offset)
            elif error != POLICY_VIOLATION and self.takes_writes(topic):
                raise Unavailable("error %d in %s-%d" % (error, topic, index))
        self.insist(produce)

    def takes_writes(self, topic: str) -> bool:
        return self.status().get(topic, {"state": "stopped"})["state"] == "stopped"

    def use(self) -> None:
        for topic, index in self.partitions():
            self.write(topic, index)


class Pair(contextlib.ExitStack):
    """Use as a context. Applications use the cluster `home`."""

    def __init__(self, options: Namespace, layout: Layout, work: str) -> None:
        super().__init__()
        self.options, self.layout, self.work = options, layout, work
        self.numbers = itertools.count()
        self.written: Records = {}  # and acknowledged
        self.destroyed: set[bytes] = set()
        east, west = self.sides = Side(self, "east"), Side(self, "west")
        east.other, west.other = west, east
        self.home = east

    def log(self, text: str) -> None:
        with open(os.path.join(self.work, "transcript"), "a", encoding="utf-8") as file:
            print(time.strftime("%T"), text, file=file)

    def note_loss(self, side: Side, topic: str | None = None) -> None:
        """The operator has destroyed that cluster's records, or those of one topic."""
        self.destroyed |= {value for value, position in self.written.items()
                           if topic in (None, position[0])} - side.other.holds()

    def check_position(self, value: bytes, found: Position) -> None:
        if self.written.get(value, found)[1:] != found[1:]:
            raise Violation("rule 1, at another offset", describe({value: found}))

    def check_records(self, strays_count: bool = True) -> None:
        for _ in attempts(self.options.patience):
            held = {value for side in self.sides
                    for value in (side.holds() if strays_count else side.read())}
            self.destroyed -= held
            lost = self.written.keys() - held - self.destroyed
            if not lost:
                return
        raise Violation("rule 1, in neither cluster",
                        describe({value: self.written[value] for value in lost}))

    def check_copy(self, side: Side, command: str, topics: set[str] | None = None) -> None:
        """The command has called the side's copy of these topics, or of all, complete."""
        here = side.read()
        missing = {value: position for value, position in side.other.read().items()
                   if value not in here and (topics is None or position[0] in topics)}
        if missing:
            raise Violation("rule 3, %s has succeeded without records" % command, describe(missing))
