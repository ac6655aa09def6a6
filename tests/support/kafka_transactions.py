"""Has Apache Kafka write a directory with transactions of every kind. The one in transactions/
was made by

    python3 tests/support/kafka_transactions.py tests/support/transactions

What readers of what is committed must not see begins with "aborted" or "open"."""

import os
import shutil
import sys
import tempfile
import time

import kafka_messages
import wire
from broker import Kafka, wait_until

SETTINGS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1,
            "log.index.size.max.bytes": 4096}
MINUTE_MS = 60000
KEPT = ("meta.properties", ".kafka_cleanshutdown", "cleaner-offset-checkpoint",
        "log-start-offset-checkpoint", "recovery-point-offset-checkpoint",
        "replication-offset-checkpoint")


def batch(values, time_ms, producer=(-1, -1, -1)):
    """A batch with or without a producer: its id, epoch and first sequence."""
    records = [(None, value.encode(), ()) for value in values]
    return wire.batch_of(records, time_ms, producer, in_txn=producer[0] >= 0)


class Cluster:
    def __init__(self, broker):
        self.messages = kafka_messages.load(broker.classpath)
        self.connection = wire.connect(broker.bootstrap)
        self.time_ms = int(time.time() * 1000)

    def ask(self, api, version, body):
        return kafka_messages.call(self.connection, self.messages[api], version, body)

    def write(self, topic, records, transactional_id=None):
        answer = self.ask("Produce", 9, {
            "TransactionalId": transactional_id, "Acks": -1, "TimeoutMs": 5000, "TopicData": [
                {"Name": topic, "PartitionData": [{"Index": 0, "Records": records}]}]})
        error = answer["Responses"][0]["PartitionResponses"][0]["ErrorCode"]
        assert error == 0, "produce: error %d" % error

    def plain(self, topic, *values):
        self.write(topic, batch(values, self.time_ms))


class Producer:
    """One that takes part in transactions, as clients before Kafka 4 do."""

    def __init__(self, cluster, name):
        self.cluster = cluster
        self.name = name
        self.sequence = 0
        wait_until(lambda: cluster.ask("FindCoordinator", 3, {
            "Key": name, "KeyType": 1})["ErrorCode"] == 0, 60, "there is a coordinator")
        self.id, self.epoch = wait_until(self.begin, 60, "it gives a producer id")

    def begin(self):
        answer = self.cluster.ask("InitProducerId", 4, {
            "TransactionalId": self.name, "TransactionTimeoutMs": 900000, "ProducerId": -1,
            "ProducerEpoch": -1})
        return answer["ErrorCode"] == 0 and (answer["ProducerId"], answer["ProducerEpoch"])

    def named(self, **more):
        return {"TransactionalId": self.name, "ProducerId": self.id, "ProducerEpoch": self.epoch,
                **more}

    def named_v3(self, **more):
        return {"V3AndBelow" + name: value for name, value in self.named(**more).items()}

    def send(self, topic, *values):
        def added():
            answer = self.cluster.ask("AddPartitionsToTxn", 3, self.named_v3(Topics=[
                {"Name": topic, "Partitions": [0]}]))
            results = answer["ResultsByTopicV3AndBelow"][0]["ResultsByPartition"]
            return results[0]["PartitionErrorCode"] == 0
        wait_until(added, 30, "the partition is added")
        self.cluster.write(topic, batch(values, self.cluster.time_ms,
                                        (self.id, self.epoch, self.sequence)), self.name)
        self.sequence += len(values)

    def end(self, committed):
        error = self.cluster.ask("EndTxn", 3, self.named(Committed=committed))["ErrorCode"]
        assert error == 0, "EndTxn: error %d" % error
        time.sleep(0.5)  # nothing says when the markers are written


def write(broker):
    cluster = Cluster(broker)
    for topic in ("decided", "undecided"):
        wire.create_topic(cluster.connection, topic, 1, 1, {
            "retention.ms": "-1", "segment.ms": str(10 * MINUTE_MS)})
    a, b = Producer(cluster, "a"), Producer(cluster, "b")

    for value, committed in (("committed 1", True), ("aborted 1", False), ("committed 2", True)):
        a.send("decided", value)
        a.end(committed)

    a.send("decided", "aborted 2", "aborted 3")
    b.send("decided", "committed 3")
    cluster.plain("decided", "plain 1")
    b.end(True)
    b.send("decided", "aborted 4")
    a.send("decided", "aborted 5")
    a.end(False)
    a.send("decided", "committed 4")
    b.end(False)
    a.end(True)

    a.send("decided", "aborted 6")
    cluster.time_ms += 20 * MINUTE_MS  # the next segment
    a.send("decided", "aborted 7")
    cluster.plain("decided", "plain 2")
    a.end(False)
    b.send("decided", "committed 5")
    b.end(True)
    cluster.plain("decided", "plain 3")

    cluster.plain("undecided", "plain 1")
    a.send("undecided", "open 1")
    cluster.plain("undecided", "open behind it")


def main(to):
    with tempfile.TemporaryDirectory(prefix="chronik-transactions.") as work:
        broker = Kafka(os.path.join(work, "kafka"), work, SETTINGS)
        broker.start()
        try:
            write(broker)
            broker.stop()
        finally:
            broker.kill()
        shutil.rmtree(to, ignore_errors=True)
        os.makedirs(to)
        for name in sorted(os.listdir(broker.directory)):
            if name in KEPT:
                shutil.copy2(os.path.join(broker.directory, name), to)
            elif name.endswith("-0") and not name.startswith("__"):
                shutil.copytree(os.path.join(broker.directory, name), os.path.join(to, name))


if __name__ == "__main__":
    main(sys.argv[1])
