"""The clients of tests/bench/soak. Each function of KINDS is the whole life of one client, which
has a name that is never used again. A third of the clients vanish without ending what they began.
"""
import contextlib
import itertools
import random
import time

import groups
import kafka_messages
import wire

PARTITIONS = 3
TOPICS = {
    "by-size": {"retention.bytes": str(4 << 20), "message.timestamp.type": "LogAppendTime"},
    "by-time": {"retention.ms": "120000"},
    "compacted": {"cleanup.policy": "compact"},
}
BATCHES = [wire.batch(bytes(500), n) for n in (1, 1, 4, 4, 20, 20, 100, 600)]
GROUP, TRANSACTION = 0, 1  # types of coordinators
TOPIC = 2  # a type of resource
CONCURRENT_TRANSACTIONS, MEMBER_ID_REQUIRED = 51, 79
ACCEPT, RELEASE = 1, 2


class Refused(Exception):
    """An answer has an error code."""


def first_error(answer):
    if isinstance(answer, dict):
        return answer.get("ErrorCode") or first_error(list(answer.values()))
    return next(filter(None, map(first_error, answer)), 0) if isinstance(answer, list) else 0


def expect(error, what):
    if error != 0:
        raise Refused(f"{what}: error {error}")


class Client(contextlib.ExitStack):
    def __init__(self, cluster, messages, name, pace):
        super().__init__()
        self.cluster, self.messages, self.name, self.pace = cluster, messages, name, pace
        self.connections = {}
        self.home = random.choice(list(cluster.nodes))
        self.partition = random.randrange(PARTITIONS)
        self.vanishes = random.random() < 1 / 3

    def steps(self, n, pause_s):
        for step in range(n):
            yield step
            time.sleep(pause_s / self.pace)

    def connection(self, node):
        if node not in self.connections:
            self.connections[node] = self.enter_context(self.cluster.connect(node))
        return self.connections[node]

    def send(self, node, api, version, **body):
        kafka_messages.send(self.connection(node), self.messages[api], version, body, self.name)

    def call(self, node, api, version, **body):
        while True:
            self.send(node, api, version, **body)
            answer = kafka_messages.receive(self.connection(node), self.messages[api], version)
            error = first_error(answer)
            if error != CONCURRENT_TRANSACTIONS:
                expect(error, api)
                return answer
            time.sleep(0.1)

    def describe(self, topic):
        return self.call(self.home, "Metadata", 12, Topics=[{"Name": topic}],
                         AllowAutoTopicCreation=False)["Topics"][0]

    def leader(self, topic):
        return self.describe(topic)["Partitions"][self.partition]["LeaderId"]

    def coordinator(self, kind, key):
        return self.call(self.home, "FindCoordinator", 3, Key=key, KeyType=kind)["NodeId"]

    def produce(self, node, topic, records, transactional_id=None):
        self.call(node, "Produce", 12, TransactionalId=transactional_id, Acks=-1, TimeoutMs=20000,
                  TopicData=[{"Name": topic,
                              "PartitionData": [{"Index": self.partition, "Records": records}]}])

    def offsets(self, topic, offset):
        return [{"Name": topic,
                 "Partitions": [{"PartitionIndex": self.partition, "CommittedOffset": offset}]}]


def set_quotas(c):
    """Gives each client two token buckets. A node keeps those of the last 5,000 clients, which
    would take hours to come: so they come at once."""
    c.call(c.home, "AlterClientQuotas", 1, Entries=[{
        "Entity": [{"EntityType": "client-id", "EntityName": None}],
        "Ops": [{"Key": f"{role}_byte_rate", "Value": 1e9} for role in ("producer", "consumer")]}])
    for node, burst in itertools.product(c.cluster.nodes, range(55)):
        for i in range(100):
            c.name = f"early_client-{burst}-{i}"
            c.send(node, "Fetch", 4, ReplicaId=-1)
        for _ in range(100):
            kafka_messages.receive(c.connection(node), c.messages["Fetch"], 4)


def plain_producer(c):
    leader = c.leader("by-size")
    for _ in c.steps(8, 0.5):
        c.produce(leader, "by-size", random.choice(BATCHES))


def idempotent_producer(c):
    leader = c.leader("compacted")
    producer = c.call(c.home, "InitProducerId", 4, TransactionalId=None)["ProducerId"]
    for sequence in c.steps(3, 0.8):
        c.produce(leader, "compacted", wire.batch(bytes(100), 1, (producer, 0, sequence),
                                                  key=b"%d" % random.randrange(100)))


def transactional_producer(c):
    topic = random.choice(("by-time", "compacted"))
    leader, coordinator = c.leader(topic), c.coordinator(TRANSACTION, c.name)
    group_coordinator = c.coordinator(GROUP, c.name)
    answer = c.call(coordinator, "InitProducerId", 4, TransactionalId=c.name,
                    TransactionTimeoutMs=5000)
    for step in c.steps(3, 1.5):
        producer, epoch = answer["ProducerId"], answer["ProducerEpoch"]
        who = {"TransactionalId": c.name, "ProducerId": producer, "ProducerEpoch": epoch}
        c.produce(leader, topic, wire.batch(bytes(100), 2, (producer, epoch, 0), True, b"key"),
                  c.name)
        c.call(group_coordinator, "TxnOffsetCommit", 5, **who, GroupId=c.name,
               Topics=c.offsets(topic, step))
        if step < 2 or not c.vanishes:
            answer = c.call(coordinator, "EndTxn", 5, **who, Committed=random.random() < 0.7)


def reader(c):
    """Reads in a fetch session, from a time up to a minute ago."""
    topic = random.choice(list(TOPICS))
    leader, session = c.leader(topic), 0
    for epoch in c.steps(3, 1):
        since = {"PartitionIndex": c.partition,
                 "Timestamp": int(time.time() - random.uniform(20, 60)) * 1000}
        found = c.call(leader, "ListOffsets", 5, ReplicaId=-1,
                       Topics=[{"Name": topic, "Partitions": [since]}])
        wanted = {"Partition": c.partition, "PartitionMaxBytes": random.randrange(1 << 20),
                  "FetchOffset": max(found["Topics"][0]["Partitions"][0]["Offset"], 0)}
        session = c.call(leader, "Fetch", 11, ReplicaId=-1, MaxWaitMs=100, MinBytes=1,
                         IsolationLevel=1, SessionId=session, SessionEpoch=epoch if session else 0,
                         Topics=[{"Topic": topic, "Partitions": [wanted]}])["SessionId"]
    if c.vanishes:  # while a fetch waits
        c.send(leader, "Fetch", 11, ReplicaId=-1, MaxWaitMs=10000, MinBytes=1 << 30,
               SessionId=session, SessionEpoch=3)
    else:
        c.call(leader, "Fetch", 11, ReplicaId=-1, SessionId=session, SessionEpoch=-1)


def classic_member(c):
    group = random.choice((c.name, "classic"))
    coordinator = c.coordinator(GROUP, group)
    connection = c.connection(coordinator)
    me = groups.join(connection, group, "", session_ms=6000)
    if me["error"] == MEMBER_ID_REQUIRED:
        me = groups.join(connection, group, me["member"], session_ms=6000)
    expect(me["error"], "JoinGroup")
    expect(groups.sync(connection, group, me, {me["member"]: b"all"})[0], "SyncGroup")
    for step in c.steps(3, 1.5):
        expect(groups.heartbeat(connection, group, me), "Heartbeat")
        expect(groups.commit(connection, group, "by-size", c.partition, step, me), "OffsetCommit")
    if not c.vanishes:
        c.call(coordinator, "LeaveGroup", 2, GroupId=group, MemberId=me["member"])


def consumer_member(c):
    who = {"GroupId": random.choice((c.name, "consumer")), "MemberId": c.name}
    coordinator = c.coordinator(GROUP, who["GroupId"])
    topics = random.choice(({"SubscribedTopicNames": list(TOPICS)},
                            {"SubscribedTopicRegex": f"by-.*|{c.name}"}))
    epoch, owned = 0, []
    for step in c.steps(3, 1.5):
        answer = c.call(coordinator, "ConsumerGroupHeartbeat", 1, **who, **topics,
                        MemberEpoch=epoch, RebalanceTimeoutMs=10000, TopicPartitions=owned)
        epoch = answer["MemberEpoch"]
        owned = answer["Assignment"]["TopicPartitions"] if answer["Assignment"] else owned
        c.call(coordinator, "OffsetCommit", 9, **who, GenerationIdOrMemberEpoch=epoch,
               Topics=c.offsets("by-size", step))
    if not c.vanishes:
        c.call(coordinator, "ConsumerGroupHeartbeat", 1, **who, MemberEpoch=-1)


def share_member(c):
    who = {"GroupId": "share", "MemberId": c.name}
    coordinator, leader = c.coordinator(GROUP, "share"), c.leader("by-time")
    topic_id, acquired = c.describe("by-time")["TopicId"], []
    c.call(coordinator, "ShareGroupHeartbeat", 1, **who, SubscribedTopicNames=["by-time"])
    for epoch in c.steps(4, 1.5):
        acknowledged = [{"FirstOffset": r["FirstOffset"], "LastOffset": r["LastOffset"],
                         "AcknowledgeTypes": [random.choice((ACCEPT, ACCEPT, RELEASE))]}
                        for r in acquired]
        wanted = {"PartitionIndex": c.partition, "AcknowledgementBatches": acknowledged}
        answer = c.call(leader, "ShareFetch", 1, **who, ShareSessionEpoch=epoch, MaxWaitMs=100,
                        MaxRecords=100, BatchSize=100,
                        Topics=[{"TopicId": topic_id, "Partitions": [wanted]}])
        acquired = [r for topic in answer["Responses"] for partition in topic["Partitions"]
                    for r in partition["AcquiredRecords"]]
    if not c.vanishes:
        c.call(leader, "ShareFetch", 1, **who, ShareSessionEpoch=-1)
        c.call(coordinator, "ShareGroupHeartbeat", 1, **who, MemberEpoch=-1)


def short_connection(c):
    for _ in c.steps(1, 0.4):
        c.call(c.home, "GetTelemetrySubscriptions", 0)
    if c.vanishes:  # in the middle of a request
        c.connection(c.home).sendall(b"\0\0\x10\0\0\3")


def topic_owner(c):
    """Deletes the topics of earlier owners, and creates and uses its own."""
    old = [name for name in wire.metadata(c.connection(c.home))["topics"]
           if name.startswith("topic_owner")]
    if old:
        c.call(c.home, "DeleteTopics", 4, TopicNames=old, TimeoutMs=20000)
    expect(wire.create_topic(c.connection(c.home), c.name, PARTITIONS, 3), "CreateTopics")
    time.sleep(1 / c.pace)
    for step in c.steps(3, 1):
        expect(wire.set_config(c.connection(c.home), TOPIC, c.name, "retention.ms",
                               str(60000 + step))[0], "IncrementalAlterConfigs")
        c.produce(c.leader(c.name), c.name, BATCHES[2])
        c.call(c.coordinator(GROUP, "owners"), "OffsetCommit", 9, GroupId="owners",
               Topics=c.offsets(c.name, step))


KINDS = [plain_producer, idempotent_producer, transactional_producer, reader, classic_member,
         consumer_member, share_member, short_connection, topic_owner]
