"""The clients of a drill. The producers send requests by hand, because the drill needs the offset
of each record, and every error. The consumers use librdkafka."""

import contextlib
import dataclasses
import random
import struct
import subprocess
import threading

import wire
from broker import Failed, wait_until
from checks import expect, same

# A change of a leader, of a coordinator or of the ISR causes these errors. A full disk does not.
RETRIABLE = {3, 5, 6, 7, 13, 19, 20}
COORDINATOR_RETRIABLE = {3, 14, 15, 16, 51}
FENCED = {47, 48, 90}
INIT_PRODUCER_ID, ADD_PARTITIONS, END_TXN = 22, 24, 26


@dataclasses.dataclass
class Record:
    partition: int
    key: bytes
    value: bytes
    offset: int = None      # None: the batch was not acknowledged.
    committed: bool = None  # None: the outcome is unknown.


class Abandoned(Exception):
    """The producer has given up its request."""


class Producer:
    """An idempotent or transactional producer, which appends all its records to `ledger`."""

    def __init__(self, cluster, topic, ledger, seed, transactions=False):
        self.cluster, self.topic, self.ledger = cluster, topic, ledger
        self.rng, self.name = random.Random(seed), topic if transactions else None
        self.sequences, self.open = {}, []  # the records of the open transaction
        self.thread, self.failure = None, None
        self.stopping, self.abandoned = threading.Event(), False
        self.lock = threading.RLock()
        answer = self.ask_coordinator(INIT_PRODUCER_ID, struct.pack(">i", 900000))
        self.id, self.epoch = struct.unpack_from(">qh", answer, 6)

    def retry(self, attempt, what):
        def guarded():
            if self.abandoned:
                raise Abandoned()
            with contextlib.suppress(OSError):  # a node has stopped
                nodes = self.cluster.running()
                return nodes and attempt(random.choice(nodes))
        return wait_until(guarded, 60, what)

    def ask_coordinator(self, key, body, error_at=4, accepted=(0,)):
        def attempt(node):
            if self.name:
                with self.cluster.connect(node) as connection:
                    found = wire.Reader(wire.request(connection, 10, 1,
                                                     wire.string(self.name) + b"\1"))
                error, _, node = found.take("ih")[1], found.string(), found.take("i")
                if error:
                    return None
            with self.cluster.connect(node) as connection:
                answer = wire.request(connection, key, 0,
                                      (wire.string(self.name) if self.name else b"\xff\xff") + body)
            error, = struct.unpack_from(">h", answer, error_at)
            expect(error in accepted or error in COORDINATOR_RETRIABLE,
                   "request %d of the producer of %s has error %d", key, self.topic, error)
            return error in accepted and answer
        return self.retry(attempt, "the coordinator accepts request %d" % key)

    def write(self, partition, pairs, time_ms=None):
        """Writes one batch of keys and values."""
        def attempt(node):
            leader = self.cluster.partitions(self.topic, node).get(partition, {}).get("leader", -1)
            if leader < 0:
                return None
            with self.cluster.connect(leader) as connection:
                error, offset = wire.produce(connection, self.topic, partition, batch,
                                             txn=self.name)
                if error == 6:  # a sequence gap needs a retry on the same connection
                    error, offset = wire.produce(connection, self.topic, partition, batch,
                                                 txn=self.name)
            expect(error == 0 or error in RETRIABLE, "node %d refuses a write to %s-%d: error %d",
                   leader, self.topic, partition, error)
            return error == 0 and [offset]

        with self.lock:
            if self.name and all(record.partition != partition for record in self.open):
                body = struct.pack(">qhi", self.id, self.epoch, 1) + wire.string(self.topic)
                self.ask_coordinator(ADD_PARTITIONS, body + struct.pack(">ii", 1, partition), -2)
            sequence = self.sequences.get(partition, 0)
            batch = wire.batch_of([(*pair, ()) for pair in pairs], time_ms,
                                  (self.id, self.epoch, sequence), bool(self.name))
            records = [Record(partition, *pair) for pair in pairs]
            self.ledger += records
            self.open += records if self.name else []
            base, = self.retry(attempt, "%s-%d takes a batch" % (self.topic, partition))
            self.sequences[partition] = sequence + len(records)
            for i, record in enumerate(records):
                record.offset, record.committed = base + i, None if self.name else True

    def end(self, commits, may_be_fenced=False):
        """Ends the open transaction, if there is one."""
        with self.lock:
            if not self.open:
                return
            records, self.open = self.open, []
            commits = commits and all(record.offset is not None for record in records)
            body = struct.pack(">qh?", self.id, self.epoch, commits)
            answer = self.ask_coordinator(END_TXN, body,
                                          accepted={0, *FENCED} if may_be_fenced else (0,))
            for record in records:
                record.committed = commits and answer[4:6] == b"\0\0"

    def start(self, step):
        """Calls `step(self)` about ten times a second, until stop()."""
        def run():
            try:
                while not self.stopping.wait(0.1):
                    step(self)
            except Abandoned:
                pass
            except Exception as failure:
                self.failure = failure
        self.thread = threading.Thread(target=run, daemon=True)
        self.thread.start()

    def stop(self, abandon=False):
        """Raises the thread's failure. With `abandon`, an unanswered request is not repeated."""
        self.abandoned = abandon
        self.stopping.set()
        if self.thread:
            self.thread.join()
        self.abandoned = False
        failure, self.failure = self.failure, None
        if failure:
            raise failure


def kcat(brokers, *words):
    return ["kcat", "-b", brokers, "-q", "-E", "-X", "isolation.level=read_committed",
            "-X", "fetch.wait.max.ms=100", "-X", "reconnect.backoff.max.ms=500", *words]


def read_committed(brokers, topic):
    """Returns {(partition, offset): (key, value)} of the whole topic."""
    try:
        done = subprocess.run(kcat(brokers, "-C", "-t", topic, "-o", "beginning", "-e",
                                   "-f", "%p %o %k %s\n"), capture_output=True, timeout=240)
    except subprocess.TimeoutExpired as late:
        raise Failed("the consumer does not reach the end of %s: %s" % (topic, late.stderr))
    same(done.returncode, 0, "the exit code of the consumer, which says %r," % done.stderr)
    lines = [line.split(b" ") for line in done.stdout.splitlines()]
    found = {(int(p), int(offset)): (key, value or None) for p, offset, key, value in lines}
    same(len(lines), len(found), "the number of records that %s delivers" % topic)
    return found


class Group:
    """A consumer group with one member."""

    def __init__(self, cluster, topic, path):
        self.cluster, self.topic, self.path, self.process = cluster, topic, path, None

    def start(self):
        with open(self.path, "ab") as output, open("%s.log" % self.path, "ab") as messages:
            self.process = subprocess.Popen(
                kcat(self.cluster.bootstrap, "-u", "-f", "%p %o\n", "-G", "readers",
                     "-X", "auto.offset.reset=earliest", "-X", "auto.commit.interval.ms=200",
                     "-X", "group.instance.id=reader", self.topic),
                stdin=subprocess.DEVNULL, stdout=output, stderr=messages)

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def delivered(self):
        """Returns the pairs of partition and offset."""
        return {tuple(map(int, line.split())) for line in self.path.read_text().split("\n")[:-1]}
