"""Two teams on one cluster: the programs of the user shop use up each shared limit, and the clients
of the user pay have to be served nevertheless."""

import concurrent.futures
import contextlib
import itertools
import struct
import subprocess
import time

import groups
import registry
import wire
from broker import Failed, free_ports, wait_until

PARTITIONS, LANES = 48, 8
IDLE_S = 10  # after which a connection or a session may be displaced
NOT_LEADER, LOADING, NOT_AVAILABLE, NOT_COORDINATOR = 6, 14, 15, 16
NOT_ENOUGH_REPLICAS, SESSION_LIMIT = 19, 133
SETTINGS = {"sasl.enabled.mechanisms": "PLAIN",
            "sasl.jaas.config": 'PlainLoginModule required user_shop="shop" user_pay="pay";',
            "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 1,
            "transaction.state.log.num.partitions": 1}


def add_logins(node):
    """Gives a node that has not started a second listener, for the teams."""
    node.sasl = "127.0.0.1:%d" % free_ports(1)[0]
    node.overrides["listeners"] = f"PLAINTEXT://{node.bootstrap},SASL_PLAINTEXT://{node.sasl}"


class Moved(Failed):
    """The node is not the leader or the coordinator, or not yet."""


def is_accepted(error, refusal):
    if error in (NOT_LEADER, LOADING, NOT_COORDINATOR):
        raise Moved(f"the error {error}")
    if error not in (0, refusal):
        raise Failed(f"the unexpected error {error}")
    return error == 0


def coordinate(connection, key, version, body, error_at):
    error, = struct.unpack(">h", wire.request(connection, key, version, body)[error_at:][:2])
    return is_accepted(error, NOT_AVAILABLE)


class Team(contextlib.ExitStack):
    """A user, and its topic of the same name. Each request returns true if it was accepted, and
    takes a connection, a new number, and a size in bytes."""

    def __init__(self, node, user):
        super().__init__()
        self.node, self.user, self.numbers = node, user, itertools.count(1)
        self.properties = [f"bootstrap.servers={node.sasl}", "security.protocol=SASL_PLAINTEXT",
                           "sasl.mechanisms=PLAIN", f"sasl.username={user}",
                           f"sasl.password={user}"]

    def connect(self):
        connection = self.enter_context(wire.connect(self.node.sasl))
        wire.request(connection, 17, 1, wire.string("PLAIN"))
        wire.request(connection, 36, 0, groups.data(f"\0{self.user}\0{self.user}".encode()))
        return connection

    def ask(self, request, size=0):
        with self.connect() as connection:
            return request(self, connection, next(self.numbers), size)

    def exhaust(self, request, sizes):
        """Repeats the request with each size until it is refused, so that no room is left."""
        def fill(connection, size):
            while request(self, connection, next(self.numbers), size):
                pass
        connections = [self.connect() for _ in range(LANES)]
        with concurrent.futures.ThreadPoolExecutor(LANES) as pool:
            for size in sizes:
                list(pool.map(fill, connections, [size] * LANES))
        return connections

    # ---- requests --------------------------------------------------------------------------------

    def join(self, connection, number, size):
        body = wire.string(f"{self.user}.joined-{number}") + struct.pack(">i", 600000)
        body += wire.string("") + wire.string("any") + struct.pack(">i", 1) + wire.string("any")
        return coordinate(connection, 11, 0, body + groups.data(bytes(size)), 0)

    def commit(self, connection, number, size):
        body = wire.string(f"{self.user}.leaked-{number}") + struct.pack(">ihqi", -1, 0, -1, 1)
        body += wire.string(self.user) + struct.pack(">i", PARTITIONS)
        body += b"".join(struct.pack(">iq", i, 0) + wire.string("x" * size)
                         for i in range(PARTITIONS))
        return coordinate(connection, 8, 2, body, -2)

    def init_id(self, connection, number, size):
        name = f"{self.user}.{number}".ljust(size, "x")
        return coordinate(connection, 22, 0, wire.string(name) + struct.pack(">i", 60000), 4)

    def start_producer(self, connection, number, _):
        batch = groups.data(wire.batch(b"first", producer=((1 << 40) + number, 0, 0)))
        body = struct.pack(">hhii", -1, 1, 60000, 1) + wire.string(self.user)
        body += struct.pack(">i", PARTITIONS)
        body += b"".join(struct.pack(">i", i) + batch for i in range(PARTITIONS))
        error, = struct.unpack(">h24x4x", wire.request(connection, 0, 7, body)[-30:])
        return is_accepted(error, NOT_ENOUGH_REPLICAS)

    def open_fetch_session(self, connection, _, __):
        body = struct.pack(">iiiibiii", -1, 0, 0, 1, 0, 0, 0, 1) + wire.string(self.user)
        body += struct.pack(">i", PARTITIONS)
        body += b"".join(struct.pack(">iqqi", i, 0, 0, 1) for i in range(PARTITIONS)) + bytes(4)
        error, session = struct.unpack_from(">4xhi", wire.request(connection, 1, 7, body))
        return is_accepted(error, 0) and session != 0

    def open_share_session(self, connection, number, _):
        body = b"\0\2g\x09%08d" % number + struct.pack(">6i", 0, 0, 0, 1000, 1, 1) + b"\1\1\0"
        error, = struct.unpack_from(">h", wire.request(connection, 78, 1, body), 5)
        return is_accepted(error, SESSION_LIMIT)

    def open_connection(self, *_):
        with contextlib.suppress(OSError):
            return bool(wire.metadata(self.connect(), []))
        return False

    def register_schema(self, _, number, size):
        def send():
            response = registry.call(self.node, "POST", f"/subjects/{self.user}{number}/versions",
                                     registry.record(f"r{number}", "x" * size),
                                     registry.basic(self.user, self.user))
            return response[0] != 429 and response
        status, answer = wait_until(send, 120, "the registry's queue has room", pause=0.1)
        if status == 503 or answer.get("error_code") in (50002, 50003, 50004):
            raise Moved(str(answer))
        return is_accepted(0 if status == 200 else answer["error_code"], 50001)

    # ---- real clients ----------------------------------------------------------------------------

    def kcat(self, *words):
        process = self.enter_context(subprocess.Popen(
            ["kcat", "-q", "-m", "60", *(f"-X{line}" for line in self.properties), *words],
            text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.callback(process.kill)
        return process

    def start_consumer(self, topic, n_records):
        """Starts kcat in a new group, to which it commits at its end."""
        return self.kcat("-G", f"{self.user}.group-{time.monotonic_ns()}", "-c", str(n_records),
                         "-Xauto.offset.reset=earliest", topic)

    def run_new_clients(self):
        """Writes a record with a new transactional id, and reads it in a new group."""
        topic = f"{self.user}.new-{next(self.numbers)}"
        with self.connect() as connection:
            wire.create_topic(connection, topic, 1, 1)
        finish(self.kcat("-P", "-t", topic, f"-Xtransactional.id={topic}"), "paid\n")
        if finish(self.start_consumer(topic, 1)) != "paid\n":
            raise Failed("the consumer has read other records")


def finish(process, text=""):
    """Returns the output of a client, which must have reported no error."""
    output, errors = process.communicate(text, 90)
    if process.returncode != 0 or "ERROR" in errors or "|FAIL|" in errors:
        raise Failed(f"{process.args} ended with {process.returncode}: {errors}")
    return output


# The request that takes a part of each limit, its sizes, and the words of chronikctl status.
LIMITS = {
    "members": (Team.join, (50000, 1000, 0), "the memory for group members"),
    "groups": (Team.commit, (1000, 0), "the memory for committed offsets"),
    "ids": (Team.init_id, (1000, 0), "the memory for transactional ids"),
    "producers": (Team.start_producer, (0,), "idempotent producers use"),
    "fetch-sessions": (Team.open_fetch_session, (0,), None),
    "share-sessions": (Team.open_share_session, (0,), "group.share.max.share.sessions"),
    "connections": (Team.open_connection, (0,), "max.connections"),
    "schemas": (Team.register_schema, (900000,), "the memory for schemas"),
}
