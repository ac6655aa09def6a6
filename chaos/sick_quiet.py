"""The first writes to quiet partitions: of a topic, of __consumer_offsets and of
__transaction_state. Each write is repeated until it succeeds, and its wait is measured."""

import contextlib
import functools
import itertools
import socket
import struct
import threading
import time
from collections.abc import Callable

import wire
from stage import Stage

TOPIC = "quiet"
EARLY, LATE = range(3), range(3, 6)  # its partitions; each node leads one of each kind
N_IDS = 9  # of each internal topic. Consecutive ids have different partitions, on all nodes.
OFFSET_COMMIT, FIND_COORDINATOR, API_VERSIONS, INIT_PRODUCER_ID = 8, 10, 18, 22
RETRY_S, SETUP_S, TIMEOUT_S = 0.2, 2, 30


def find_leader(partition: int, connection: socket.socket) -> int:
    return int(wire.metadata(connection, [TOPIC])["topics"][TOPIC][partition]["leader"])


def find_coordinator(name: str, is_transactional: bool, connection: socket.socket) -> int:
    """Returns -1 if there is no coordinator."""
    answer = wire.Reader(wire.request(connection, FIND_COORDINATOR, 1,
                                      wire.string(name) + bytes([is_transactional])))
    error, _ = answer.take("ih")[1], answer.string()
    return -1 if error else int(answer.take("i"))


def produce(partition: int, connection: socket.socket) -> int:
    return int(wire.produce(connection, TOPIC, partition, wire.batch(b"first"),
                            timeout_ms=TIMEOUT_S * 1000)[0])


def commit_offset(group: str, connection: socket.socket) -> int:
    body = (wire.string(group) + struct.pack(">i", -1) + wire.string("") +
            struct.pack(">qi", -1, 1) + wire.string(TOPIC) + struct.pack(">iiq", 1, 0, 0) +
            wire.string(""))
    return int(struct.unpack(">h", wire.request(connection, OFFSET_COMMIT, 2, body)[-2:])[0])


def init_transactions(name: str, connection: socket.socket) -> int:
    body = wire.string(name) + struct.pack(">i", 60000)
    return int(wire.Reader(wire.request(connection, INIT_PRODUCER_ID, 0, body)).take("ih")[1])


class QuietWrites:
    def __init__(self, stage: Stage) -> None:
        self.cluster = stage.cluster
        self.waits: list[tuple[str, float, list[float]]] = []  # the kind, the start, and the end
        self.over = threading.Event()
        stage.callback(self.over.set)

    def write_topic(self, partitions: range) -> None:
        for partition in partitions:
            self._start("quiet", functools.partial(find_leader, partition),
                        functools.partial(produce, partition))

    def write_internal_topics(self) -> None:
        for name in ("quiet-%d" % n for n in range(N_IDS)):
            for is_transactional, write in ((False, commit_offset), (True, init_transactions)):
                self._start("internal", functools.partial(find_coordinator, name, is_transactional),
                            functools.partial(write, name))

    def _start(self, kind: str, find: Callable[[socket.socket], int],
               write: Callable[[socket.socket], int]) -> None:
        ends: list[float] = []

        def keep_trying() -> None:
            for asked in itertools.cycle(self.cluster.nodes):
                with contextlib.suppress(OSError, KeyError):  # or the node named no leader
                    with socket.create_connection(self._address(asked), 1) as connection:
                        node = find(connection)
                    with socket.create_connection(self._address(node), 1) as connection:
                        # Like real clients, write only to a node that has accepted the connection.
                        connection.settimeout(SETUP_S)
                        wire.request(connection, API_VERSIONS, 0, b"")
                        connection.settimeout(TIMEOUT_S)
                        if write(connection) == 0:
                            ends.append(time.monotonic())
                            return
                if self.over.wait(RETRY_S):
                    return
        self.waits.append((kind, time.monotonic(), ends))
        threading.Thread(target=keep_trying, daemon=True).start()

    def _address(self, node: int) -> tuple[str, int]:
        return self.cluster[node].host, self.cluster[node].port

    def are_done(self) -> bool:
        return all(ends for _, _, ends in self.waits)

    def longest_waits_s(self, until: float) -> dict[str, float]:
        longest: dict[str, float] = {}
        for kind, begin, ends in self.waits:
            longest[kind] = max(longest.get(kind, 0), round(min([until, *ends]) - begin, 2))
        return longest
