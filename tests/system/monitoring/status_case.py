"""A cluster and its faults, for the tests of chronikctl status and recover."""

import shutil
import struct

import wire
from broker import Failed, wait_until
from checks import expect
from disk import Disk
from plans import Recover
from remedies import commands, confirm
from sites import Fixture, json_rows

NOT_HEALTHY, STORAGE_ERROR = 3, 56
SETTINGS = {"chronik.journal.bytes": 8 << 20, "chronik.disk.reserve.bytes": 1 << 20,
            "offsets.topic.num.partitions": 1, "log.cleaner.backoff.ms": 200}
VALUES = [b"record %d" % i for i in range(6)]


class Case(Fixture):
    cluster = disk = None

    def add_disk(self, name="disk", mebibytes=128, file_system="ext4"):
        """Returns a directory on a new disk, which is `disk` from now on."""
        (self.work / name).mkdir()
        self.disk = self.enter_context(Disk(str(self.work / name), mebibytes, file_system))
        return self.disk.path + "/data"

    def make(self, n, **settings):
        self.cluster = self.add_cluster(range(1, n + 1), {**SETTINGS, **settings})
        if self.disk:
            self.callback(self.disk.thaw)
        return self.cluster

    def ctl(self, *words, code=0):
        return self.tool.run(self.cluster[self.cluster.running()[-1]], *words, code=code)

    def rows(self, *words, code=0):
        return json_rows(self.ctl(*words, "--json", code=code).stdout)

    def finding(self, check, state, part=""):
        """Waits for this row of status, and returns it."""
        rows = {}

        def is_there():
            rows.update((row.get("check"), row) for row in self.rows("status", code=None))
            return check in rows and rows[check]["state"] == state and part in rows[check]["what"]
        try:
            wait_until(is_there, 60, "%s is %s: %s" % (check, state, part), pause=0.2)
        except Failed as reason:
            raise Failed("%s; it is %s" % (reason, rows.get(check))) from None
        confirm(Recover(self.chronikctl, self.cluster), rows[check]["problems"])
        return rows[check]

    def remedy(self, row):
        """Applies the plan of the row's remedy, or else runs its first command."""
        return (Recover(self.chronikctl, self.cluster).follow_advice(row["next"]) or
                self.rows(*commands(row)[0]))

    def wait_until_healthy(self):
        self.ctl("status", "--wait")

    def write(self, replicas=1):
        self.cluster.make_topic("t", 1, replicas)
        for value in VALUES:
            self.cluster.produce("t", 0, value)

    def segment(self, partition, node=1):
        return min(self.work.glob("data.%d*/%s/*.log" % (node, partition)))

    def flip(self, partition, text, node=1):
        """Flips a bit of that text in a stopped node's first segment."""
        content = bytearray(self.segment(partition, node).read_bytes())
        content[content.index(text)] ^= 1
        self.segment(partition, node).write_bytes(content)

    def expect_unreadable(self, offset):
        def is_refused():
            with self.cluster.connect(1) as connection:
                return wire.try_fetch(connection, "t", 0, offset)[0] == STORAGE_ERROR
        wait_until(is_refused, 60, "the damaged batch is refused")

    def commit(self, offset, note):
        """OffsetCommit v2 for the group g, until it succeeds."""
        body = wire.string("g") + struct.pack(">ihqi", -1, 0, -1, 1) + wire.string("t")
        body += struct.pack(">iiq", 1, 0, offset) + wire.string(note)

        def commits(node):
            with self.cluster.connect(node) as connection:
                wire.request(connection, 10, 0, wire.string("g"))
                return wire.request(connection, 8, 2, body)[-2:] == b"\0\0"
        wait_until(lambda: any(map(commits, self.cluster.running())), 60, "a commit", pause=0.1)

    def is_fenced(self, node):
        """As the last node says."""
        return node not in self.cluster.metadata(self.cluster.running()[-1])["brokers"]


def write_unreplicated(cluster, node, value):
    with cluster.connect(node) as connection:
        expect(wire.produce(connection, "t", 0, wire.batch(value), acks=1)[0] == 0, "a refusal")


def place(cluster, replicas, topic="t", configs=None):
    with cluster.connect(1) as connection:
        expect(wire.create_topic(connection, topic, [replicas], configs=configs) == 0, topic)
    cluster.wait_for_isr(topic, len(replicas))
    cluster.produce(topic, 0, b"committed")


def lose_disk(cluster, node):
    cluster[node].stop()
    shutil.rmtree(cluster[node].directory)
    cluster[node].flags = ["--accept-loss"]
    cluster.start([node])


def ask_coordinator(cluster, key, name, body, error_at=4):
    """Sends version 0 of a request about a transactional id, until a node agrees."""
    def ask():
        for node in cluster.running():
            with cluster.connect(node) as connection:
                wire.request(connection, 10, 1, wire.string(name) + b"\1")
                answer = wire.request(connection, key, 0, wire.string(name) + body)
            if answer[error_at:][:2] == b"\0\0":
                return answer
        return None
    return wait_until(ask, 60, "a coordinator agrees", pause=0.1)


def open_transaction(cluster, name, topic="t", timeout_ms=600000):
    """Writes the name to partition 0 on node 1. Returns the producer's id and epoch, packed."""
    producer = ask_coordinator(cluster, 22, name, struct.pack(">i", timeout_ms))[6:16]
    partitions = struct.pack(">i", 1) + wire.string(topic) + struct.pack(">ii", 1, 0)
    ask_coordinator(cluster, 24, name, producer + partitions, error_at=-2)
    batch = wire.batch(name.encode(), producer=(*struct.unpack(">qh", producer), 0), in_txn=True)
    with cluster.connect(1) as connection:
        wait_until(lambda: wire.produce(connection, topic, 0, batch, txn=name)[0] == 0, 60,
                   "a write")
    return producer


def create_token(address, lifetime_s):
    with wire.connect(address) as connection:
        wire.request(connection, 17, 1, wire.string("PLAIN"))
        wire.request(connection, 36, 0, struct.pack(">i6s", 6, b"\0app\0a"))
        if wire.request(connection, 38, 1, struct.pack(">iq", 0, lifetime_s * 1000))[:2] != b"\0\0":
            raise Failed("no token")


def start_source(case, **settings):
    """Returns a second cluster, with records in t."""
    (case.work / "source").mkdir()
    source = case.enter_context(Case(case.options, case.work / "source"))
    source.make(1, **settings).start()
    source.write()
    return source


def run(test, options):
    with Case(options) as case:
        test(case)
