"""Three nodes of each kind. Node 3 leads every partition and coordinates everything; node 1 is its
follower; node 2 has no replica of most topics. Requests go to the wrong nodes, then node 3 is
killed in the middle of the stories of compare_events.py, and the other two are asked about it."""

import compare_events
import compare_requests
import kafka_messages
import wire
from broker import wait_until
from compare_requests import topic
from compare_sides import Side
from compare_stories import Event, compare_stories, create_topics, wait_for_leader

EVERYWHERE = (3, 1, 2)
INTERNAL = ("__consumer_offsets", "__transaction_state")
SETTINGS = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1,
            "min.insync.replicas": 1, "auto.leader.rebalance.enable": "false",
            "auto.create.topics.enable": "false", "broker.session.timeout.ms": 9000}
PREFERRED, UNCLEAN = 0, 1
DEBUGGING_CONSUMER = -2


def partition(side, name):
    return wire.metadata(side.connection, [name])["topics"].get(name, {}).get(0, {})


def prepare(side):
    """`side`: node 3."""
    wait_until(lambda: len(wire.metadata(side.connection)["brokers"]) == 3, 60, "three nodes serve")
    for name in INTERNAL:
        assert wire.create_topic(side.connection, name, [list(EVERYWHERE)],
                                 configs={"cleanup.policy": "compact"}) == 0
    compare_requests.prepare(side, (3, 1))
    create_topics(side, ["alone"], (3,))
    create_topics(side, ["everywhere"], EVERYWHERE)
    assert wire.create_topic(side.connection, "strict", [[3, 1]],
                             configs={"min.insync.replicas": "2"}) == 0
    wait_for_leader(side, ["strict", "two"])
    producer = kafka_messages.settled(side.ask, "InitProducerId", 4, {
        "TransactionalId": "id", "TransactionTimeoutMs": 600000})
    for name in ("alone", "strict", "two"):
        records = wire.batch(b"value", 2, (producer["ProducerId"], 0, 0))
        assert wire.produce(side.connection, name, 0, records)[0] == 0


def look_at(clusters, node, messages):
    """That node of each cluster, once it knows all topics."""
    sides = [Side(cluster[node], messages) for cluster in clusters]
    for side in sides:
        wait_until(lambda side=side: partition(side, "strict"), 30, "the topics are known")
        side.learn_ids()
    return sides


def high_watermark(side, name):
    response = side.ask("Fetch", 12, {"Topics": [{"Topic": name, "Partitions": [
        {"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 1000}]}]})
    return response["Responses"][0]["Partitions"][0]["HighWatermark"]


def compare_partition(c, name):
    """What reads one partition, or writes to it."""
    place = {"Name": name, "TopicId": "id:" + name}
    c.ask("of " + name, "Metadata", {"Topics": [{"Name": name}]})
    c.ask("of " + name, "DescribeTopicPartitions", {"Topics": [{"Name": name}]})
    c.ask("of " + name, "DescribeProducers", {"Topics": [{"Name": name, "PartitionIndexes": [0]}]})
    for epoch in (-1, 0, 9):
        what = "of %s at epoch %d" % (name, epoch)
        known = {"CurrentLeaderEpoch": epoch}
        c.ask(what, "Fetch", {"Topics": [{"Topic": name, "TopicId": "id:" + name, "Partitions": [
            {"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 1000, **known}]}]})
        c.ask(what, "OffsetForLeaderEpoch", {"ReplicaId": -1, "Topics": [
            {"Topic": name, "Partitions": [{"Partition": 0, "LeaderEpoch": 0, **known}]}]})
        for replica in (-1, DEBUGGING_CONSUMER):
            c.ask("%s for replica %d" % (what, replica), "ListOffsets", {
                "ReplicaId": replica, "Topics": [{"Name": name, "Partitions": [
                    {"PartitionIndex": 0, "Timestamp": -1, **known}]}]})
    records = wire.batch(b"value")
    c.ask("to " + name, "Produce", lambda _: {"Acks": -1, "TimeoutMs": 20000, "TopicData": [
        {**place, "PartitionData": [{"Index": 0, "Records": records}]}]})


def compare_other_coordinator(c):
    compare_requests.compare_groups(c)
    txn = {"TransactionalId": "id", "ProducerId": 0, "ProducerEpoch": 0}
    for kind in (0, 1):
        c.ask("of kind %d" % kind, "FindCoordinator",
              {"Key": "id", "CoordinatorKeys": ["id"], "KeyType": kind}, range(1, 7))
    c.ask("member", "LeaveGroup", {"GroupId": "group", "MemberId": "x",
                                   "Members": [{"MemberId": "x"}]})
    c.ask("all", "ListGroups", {})
    c.ask("all", "ListTransactions", {"DurationFilter": -1})
    c.ask("id", "DescribeTransactions", {"TransactionalIds": ["id"]})
    c.ask("id", "InitProducerId", {**txn, "TransactionTimeoutMs": 60000}, range(6))
    c.ask("id", "AddOffsetsToTxn", {**txn, "GroupId": "group"})
    c.ask("id", "EndTxn", {**txn, "Committed": True})
    c.ask("id", "AddPartitionsToTxn", {
        **{"V3AndBelow" + key: value for key, value in txn.items()},
        "V3AndBelowTopics": [{"Name": "two", "Partitions": [0]}]}, range(4))
    c.ask("id", "TxnOffsetCommit", {**txn, "GroupId": "group", "Topics": [
        {"Name": "two", "TopicId": "id:two", "Partitions": [{"PartitionIndex": 0}]}]})


def compare_administration(c):
    """While node 3 is dead."""
    def moved(name, replicas):
        return {"TimeoutMs": 10000, "Topics": [
            {"Name": name, "Partitions": [{"PartitionIndex": 0, "Replicas": replicas}]}]}
    c.ask("brokers", "DescribeCluster", {"IncludeFencedBrokers": True})
    for kind in (PREFERRED, UNCLEAN):
        c.ask("of kind %d" % kind, "ElectLeaders", {
            "ElectionType": kind, "TimeoutMs": 10000, "TopicPartitions": [
                {"Topic": name, "Partitions": [0]} for name in ("alone", "everywhere")]}, (1, 2))
    for n in (2, 3, 4):
        c.ask("%d replicas" % n, "CreateTopics", topic("replicas-%d" % n, replication=n), (7,))
    for i, replicas in enumerate(([3], [3, 1], [1, 2, 3])):
        name, places = "placed-%d" % i, [{"PartitionIndex": 0, "BrokerIds": replicas}]
        c.ask("on %s" % replicas, "CreateTopics", topic(name, -1, -1, Assignments=places), (7,))
    for name, places in (("everywhere", None), ("alone", [{"BrokerIds": [3]}]),
                         ("strict", [{"BrokerIds": [3, 1]}])):
        c.ask("of " + name, "CreatePartitions", {"TimeoutMs": 10000, "Topics": [
            {"Name": name, "Count": 2, "Assignments": places}]}, (3,))
    for name, replicas in (("alone", [1]), ("placed-2", [2, 1, 3]), ("mirror", [3])):
        c.ask("of %s to %s" % (name, replicas), "AlterPartitionReassignments",
              moved(name, replicas), (1,))
    c.ask("all", "ListPartitionReassignments", {"Topics": None})
    c.ask("of alone, called off", "AlterPartitionReassignments", moved("alone", None), (1,))
    c.ask("alone", "DeleteTopics", {"TopicNames": ["alone"], "TimeoutMs": 10000}, (5,))


def failover(clusters, sides):
    """The clients find node 1 in the place of node 3."""
    def happen(side, names):
        cluster = clusters[sides.index(side)]
        cluster[3].kill()
        side.move_to(cluster[1])
        wait_for_leader(side, [*names, *INTERNAL, "strict"])
    return Event("after its leader died", happen)


def compare_nodes(c, clusters, messages):
    leaders = [Side(cluster[3], messages) for cluster in clusters]
    for side in leaders:
        prepare(side)
    for side in look_at(clusters, 1, messages):
        wait_until(lambda side=side: high_watermark(side, "two") > 0, 30,
                   "the follower learns the high watermark")
    for node, c.prefix in ((1, "at a follower, "), (2, "at no replica, ")):
        c.sides = look_at(clusters, node, messages)
        compare_partition(c, "two")
        c.ask("of two", "DeleteRecords", {"TimeoutMs": 5000, "Topics": [
            {"Name": "two", "Partitions": [{"PartitionIndex": 0, "Offset": 1}]}]})
        compare_other_coordinator(c)
    c.sides, c.prefix = leaders, ""
    compare_stories(c, compare_events.STORIES, failover(clusters, leaders), EVERYWHERE)
    for cluster in clusters:
        cluster[3].kill()  # also if no story was chosen
    for node in (2, 1):
        c.sides, c.prefix = look_at(clusters, node, messages), "at node %d of two, " % node
        for side in c.sides:
            wait_until(lambda side=side: partition(side, "alone")["leader"] < 0, 30, "no leader")
        for name in ("alone", "strict", "everywhere"):
            compare_partition(c, name)
    compare_administration(c)
    c.prefix = ""
