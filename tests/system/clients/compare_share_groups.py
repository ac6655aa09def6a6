"""Share groups (KIP-932): what a heartbeat must look like, fences, offsets and their lag, and a
data directory that goes from one broker to the other with records in every state. Topics have four
partitions; records are in the first one."""

import time

import compare_consumer_groups
import wire
from broker import wait_until
from compare_consumer_groups import (GROUP_RESOURCE, JOIN, LEAVE, LONG_MS, N_PARTITIONS,
                                     sort_partitions)
from compare_logs import restart
from compare_stories import Actor, Event, compare_steps, compare_stories, create_topics

ACCEPT, RELEASE, REJECT = 1, 2, 3
AVAILABLE = 0


def settings(broker):
    inline = {"group.share.assignor.offload.enable": "false"} if broker.name == "kafka" else {}
    return {**compare_consumer_groups.settings(broker), **inline, "group.share.max.size": 3,
            "offsets.retention.minutes": 60, "group.share.assignment.interval.ms": 0,
            "group.share.min.heartbeat.interval.ms": 100, "group.share.heartbeat.interval.ms": 100,
            "group.share.session.timeout.ms": LONG_MS,
            "group.share.max.session.timeout.ms": LONG_MS,
            "share.coordinator.state.topic.num.partitions": 3,
            "share.coordinator.state.topic.replication.factor": 1,
            "share.coordinator.state.topic.min.isr": 1,
            "share.coordinator.snapshot.update.records.per.snapshot": 3}


# ---- single requests -----------------------------------------------------------------------------

JOINING = {"MemberId": "m", "MemberEpoch": JOIN, "SubscribedTopicNames": ["missing"]}
HEARTBEATS = {
    "joins": {}, "without a group": {"GroupId": ""}, "with a blank group": {"GroupId": " "},
    "without an id": {"MemberId": ""}, "with an empty rack": {"RackId": ""},
    "with a rack": {"RackId": "r"}, "with null topics": {"SubscribedTopicNames": None},
    "with no topics": {"SubscribedTopicNames": []},
    **{"at epoch %d" % epoch: {"MemberEpoch": epoch} for epoch in (1, LEAVE, -2)},
}
CONFIGS = [
    *(("share.auto.offset.reset", value) for value in (
        "earliest", "none", "by_duration", "by_duration:", "by_duration:PT1H", "by_duration:P",
        "by_duration:p1dt2h3m4.5s", "by_duration:P1H", "by_duration:PT", "by_duration:-PT1H",
        "by_duration:PT1S1M", "by_duration:P1W", "latest:PT1H")),
    ("share.isolation.level", "read_committed"), ("share.isolation.level", "none"),
    *(("share.record.lock.duration.ms", ms) for ms in ("14999", "15000", "60001")),
    *(("share.delivery.count.limit", n) for n in ("1", "10", "11")),
    *(("share.partition.max.record.locks", n) for n in ("99", "4000", "4001")),
    *(("errors.deadletterqueue.topic.name", name) for name in ("dlq.x", "x", "__x")),
]


def compare_single_requests(c):
    for i, (name, more) in enumerate(HEARTBEATS.items()):
        c.ask(name, "ShareGroupHeartbeat", {"GroupId": "single-%d" % i, **JOINING, **more})
    c.ask("of share groups", "ListGroups", {"StatesFilter": [], "TypesFilter": ["share"]}, (5,))
    c.ask("odd ones", "ShareGroupDescribe", {"GroupIds": ["single-0", "unknown", "", "single-0"],
                                             "IncludeAuthorizedOperations": True})
    c.ask("of a share group", "DescribeGroups", {"Groups": ["single-0"]})
    c.ask("of a share group", "ConsumerGroupDescribe", {"GroupIds": ["single-0"]})
    for group in ("unknown", ""):
        c.ask("of '%s'" % group, "DescribeShareGroupOffsets", {"Groups": [
            {"GroupId": group, "Topics": None}]})
        c.ask("of '%s'" % group, "DeleteShareGroupOffsets", {"GroupId": group, "Topics": [
            {"TopicName": "two"}]})
    for key in ("g:AAAAAAAAAAAAAAAAAAAAAQ:0", "g:h:AAAAAAAAAAAAAAAAAAAAAQ:0", "g:x:0", "g"):
        c.ask("of the share partition " + key, "FindCoordinator",
              {"KeyType": 2, "CoordinatorKeys": [key]}, (6,))
    resource = {"ResourceType": GROUP_RESOURCE, "ResourceName": "configured"}
    for name, value in CONFIGS:
        c.ask("of a group, %s=%s" % (name, value), "IncrementalAlterConfigs", {"Resources": [
            {**resource, "Configs": [{"Name": name, "ConfigOperation": 0, "Value": value}]}]}, (1,))
    time.sleep(1)
    c.ask("of a share group", "DescribeConfigs", {"Resources": [{**resource, "ConfigurationKeys": [
        *dict(CONFIGS), "share.renew.acknowledge.enable", "share.session.timeout.ms",
        "errors.deadletterqueue.copy.record.enable"]}]}, (4,))


# ---- stories -------------------------------------------------------------------------------------


class Member:
    """Which partitions it gets is up to the assignor: only their number is compared."""

    def __init__(self, actor, name):
        self.actor = actor
        self.name = name
        self.epoch = JOIN
        self.n_assigned = 0

    def send(self, **more):
        answer = self.actor.ask("ShareGroupHeartbeat", 1, {
            "GroupId": self.actor.name, "MemberId": self.name, "MemberEpoch": self.epoch, **more})
        if answer["ErrorCode"] == 0:
            self.epoch = answer["MemberEpoch"]
        if answer["Assignment"] is not None:
            self.n_assigned = answer["Assignment"] = sum(
                len(topic["Partitions"]) for topic in answer["Assignment"]["TopicPartitions"])
        return answer

    def heartbeat(self, what, **more):
        self.actor.note("ShareGroupHeartbeat of %s %s" % (self.name, what), 1, self.send(**more))

    def await_partitions(self, n):
        wait_until(lambda: self.send() and self.n_assigned == n, 20, "%d partitions" % n, 0.05)
        return self

    def join(self, n_partitions):
        self.send(MemberEpoch=JOIN, RackId="rack", SubscribedTopicNames=[self.actor.name])
        return self.await_partitions(n_partitions)


def describe(actor, what):
    answer = sort_partitions(actor.ask("ShareGroupDescribe", 1, {"GroupIds": [actor.name]}))
    members = answer["Groups"][0]["Members"]
    members.sort(key=lambda member: member["MemberId"])
    for topic in (t for member in members for t in member["Assignment"]["TopicPartitions"]):
        topic["Partitions"] = len(topic["Partitions"])
    actor.note("ShareGroupDescribe " + what, 1, answer)


def offsets(actor, what, topics=None):
    actor.step(what, "DescribeShareGroupOffsets", 1, {"Groups": [
        {"GroupId": actor.name, "Topics": topics}]})


def alter(actor, what, starts, topic=None):
    actor.step(what, "AlterShareGroupOffsets", 0, {"GroupId": actor.name, "Topics": [
        {"TopicName": topic or actor.name, "Partitions": [
            {"PartitionIndex": p, "StartOffset": start} for p, start in starts.items()]}]})


def delete_offsets(actor, what, topic=None):
    actor.step(what, "DeleteShareGroupOffsets", 0, {"GroupId": actor.name, "Topics": [
        {"TopicName": topic or actor.name}]})


def produce(actor, n):
    actor.ask("Produce", 12, {"Acks": -1, "TimeoutMs": 20000, "TopicData": actor.topic(
        PartitionData=[{"Index": 0, "Records": wire.batch(b"v", n)}])})


def members_come_and_go(actor):
    a = Member(actor, "a").join(4)
    describe(actor, "of one member")
    b = Member(actor, "b").join(2)
    a.await_partitions(2)
    describe(actor, "of two members")
    for by in (1, -2, -1, 0):
        a.heartbeat("at its epoch %+d" % by, MemberEpoch=a.epoch + by)
    a.heartbeat("joins again", MemberEpoch=JOIN, SubscribedTopicNames=[actor.name])
    Member(actor, "stranger").heartbeat("at an epoch", MemberEpoch=a.epoch)
    Member(actor, "stranger").heartbeat("leaves", MemberEpoch=LEAVE)
    Member(actor, "c").join(1)
    Member(actor, "d").heartbeat("is one too many", SubscribedTopicNames=[actor.name])
    b.heartbeat("leaves", MemberEpoch=LEAVE)
    yield


def other_kinds(actor):
    Member(actor, "a").join(4).heartbeat("leaves", MemberEpoch=LEAVE)
    compare_consumer_groups.Member(actor, "a").join("joins an empty share group")
    actor.step("to an empty share group", "JoinGroup", 5, {
        "GroupId": actor.name, "SessionTimeoutMs": 10000, "RebalanceTimeoutMs": 10000,
        "ProtocolType": "consumer", "Protocols": [{"Name": "range", "Metadata": b""}]})
    topics = [{"Name": actor.name, "Partitions": [{"PartitionIndex": 0}]}]
    commit = {"GroupId": actor.name, "Topics": topics}
    actor.step("to a share group", "OffsetCommit", 9, commit)
    actor.step("of a share group", "OffsetDelete", 0, commit)
    actor.step("of a share group", "DeleteGroups", 2, {"GroupsNames": [actor.name]})
    actor.step("afterwards", "OffsetCommit", 9, commit)
    Member(actor, "a").heartbeat("joins a simple group", SubscribedTopicNames=[actor.name])
    alter(actor, "of a simple group", {0: 0})
    delete_offsets(actor, "of a simple group")
    yield


def administration(actor):
    produce(actor, 10)
    a = Member(actor, "a").join(4)
    offsets(actor, "before the first fetch")
    alter(actor, "with a member", {0: 3})
    delete_offsets(actor, "with a member")
    actor.step("with a member", "DeleteGroups", 2, {"GroupsNames": [actor.name]})
    a.heartbeat("leaves", MemberEpoch=LEAVE)
    alter(actor, "when empty", {0: 3, 1: 0, 9: 0})
    alter(actor, "of a missing topic", {0: 0}, "missing")
    offsets(actor, "when altered")
    offsets(actor, "by name", [{"TopicName": actor.name, "Partitions": [0, 2]},
                               {"TopicName": "missing", "Partitions": [0]}])
    for topic in ("missing", "two", None, None):
        delete_offsets(actor, "of %s" % topic, topic)
    offsets(actor, "when deleted")
    for what in ("when empty", "again"):
        actor.step(what, "DeleteGroups", 2, {"GroupsNames": [actor.name]})
    describe(actor, "when deleted")
    yield


STORIES = {story.__name__.replace("_", " "): story
           for story in (members_come_and_go, other_kinds, administration)}


def compare_share_groups(c):
    for side in c.sides:
        Actor(side, "", 0).ask("FindCoordinator", 6, {
            "KeyType": 2, "CoordinatorKeys": ["g:AAAAAAAAAAAAAAAAAAAAAQ:0"]})
    compare_stories(c, STORIES, Event("in a share group", lambda *_: None),
                    n_partitions=N_PARTITIONS)
    compare_single_requests(c)


# ---- there and back ------------------------------------------------------------------------------


def share_fetch(actor, member):
    """Opens a session, and returns the ranges that it acquires first."""
    found = []

    def acquires():
        answer = actor.ask("ShareFetch", 1, {
            "GroupId": actor.name, "MemberId": member, "ShareSessionEpoch": 0, "MaxWaitMs": 1000,
            "MinBytes": 1, "MaxRecords": 100, "BatchSize": 100, "Topics": [
                {"TopicId": actor.topic_id, "Partitions": [{"PartitionIndex": 0}]}]})
        found.extend(r for topic in answer["Responses"] for partition in topic["Partitions"]
                     for r in partition["AcquiredRecords"])
        return found
    wait_until(acquires, 30, "records are acquired", 0.1)
    return found


def work(actor):
    """Leaves a start of 2, and accepted, rejected and released records behind it."""
    member = "AAAAAAAAAAAAAAAAAAAAAQ"
    produce(actor, 8)
    alter(actor, "at first", dict.fromkeys(range(N_PARTITIONS), 0))
    a = Member(actor, "a").join(4)
    share_fetch(actor, member)
    for offset, kind in enumerate((ACCEPT, ACCEPT, RELEASE, ACCEPT, REJECT, RELEASE, ACCEPT,
                                   RELEASE)):
        actor.ask("ShareAcknowledge", 1, {
            "GroupId": actor.name, "MemberId": member, "ShareSessionEpoch": offset + 1, "Topics": [
                {"TopicId": actor.topic_id, "Partitions": [
                    {"PartitionIndex": 0, "AcknowledgementBatches": [
                        {"FirstOffset": offset, "LastOffset": offset,
                         "AcknowledgeTypes": [kind]}]}]}]})
    return (a,)


def left(actor):
    a, b = Member(actor, "a").join(4), Member(actor, "b").join(2)
    a.heartbeat("leaves", MemberEpoch=LEAVE)
    return (b.await_partitions(4),)


def empty(actor):
    left(actor)[0].heartbeat("leaves", MemberEpoch=LEAVE)
    alter(actor, "when empty", {0: 0})
    return ()


def deleted(actor):
    empty(actor)
    actor.ask("DeleteGroups", 2, {"GroupsNames": [actor.name]})
    return ()


GROUPS = (work, left, empty, deleted)
RELEASED = [(offset, offset, 1) for offset in (2, 5, 7)]  # by work(), after one delivery


def released_for_chronikd(actor):
    return [(r["FirstOffset"], r["LastOffset"], r["DeliveryCount"] - 1)
            for r in share_fetch(actor, "AAAAAAAAAAAAAAAAAAAAAg")]


def released_for_kafka(actor):
    """Kafka's metadata has leader epochs from before chronikd's, and the state fences those. So
    its share coordinator is asked; then the group goes on as docs/operate/from-kafka.md says."""
    state = actor.ask("ReadShareGroupState", 0, {"GroupId": actor.name, "Topics": [
        {"TopicId": actor.topic_id, "Partitions": [{"Partition": 0, "LeaderEpoch": 10000}]}]})
    state = state["Results"][0]["Partitions"][0]
    Member(actor, "a").send(MemberEpoch=LEAVE)
    delete_offsets(actor, "to lift the fence")
    alter(actor, "to where it was", {0: state["StartOffset"]})
    share_fetch(actor, "AAAAAAAAAAAAAAAAAAAAAg")
    return [(batch["FirstOffset"], batch["LastOffset"], batch["DeliveryCount"])
            for batch in state["StateBatches"] if batch["DeliveryState"] == AVAILABLE]


def observe(side, actor, members):
    actor.side, actor.steps = side, []
    describe(actor, "as it is")
    offsets(actor, "as they are")
    for member in members:
        actor.note("its member goes on", 1, {"ErrorCode": member.send()["ErrorCode"]})
    return actor.steps


def compare_logs(comparison, kafka, ours, side):
    """Both brokers have one directory; Kafka runs, and `side` is Kafka's."""
    names = {writer: ["%s-of-%s" % (make.__name__, writer.name) for make in GROUPS]
             for writer in (kafka, ours)}
    create_topics(side, names[kafka] + names[ours], (1,), N_PARTITIONS)
    time.sleep(1)  # until the coordinator knows them
    for writer, reader in ((kafka, ours), (ours, kafka)):
        groups = []
        for make, name in zip(GROUPS, names[writer]):
            actor = Actor(side, name, LONG_MS)
            actor.look_up_topic()
            members = make(actor)
            groups.append((actor, members, observe(side, actor, members)))
        written, side = side, restart(writer, reader, side.messages)
        order = 1 if writer is kafka else -1
        comparison.sides = [written, side][::order]
        for actor, members, steps in groups:
            compare_steps(comparison, "share log with " + actor.name,
                          [steps, observe(side, actor, members)][::order])
        released = (released_for_kafka if reader is kafka else released_for_chronikd)(groups[0][0])
        if released != RELEASED:
            comparison.report("what %s has released" % writer.name, 1,
                              *[RELEASED, released][::order])
