"""Clients that go on after an event which they have not noticed: time has passed, their records or
their topic were deleted, or the topic was made anew. Every story (compare_stories.py) meets every
event; compare_nodes.py adds the death of the leader and coordinator."""

import functools
import time

import wire
from broker import wait_until
from compare_stories import Event, compare_stories, create_topics
from compare_walks import metadata

SHORT_MS = 6000      # of sessions and transactions that are meant to end
RETENTION_MS = 60000  # of offsets and transactional ids: Kafka's least for offsets
CHECK_MS = 300
READ_COMMITTED, NOT_LEADER_OR_FOLLOWER = 1, 6


def settings(broker):
    checks = ["log.retention.check.interval.ms", "offsets.retention.check.interval.ms"]
    if broker.name == "kafka":
        checks += ["producer.id.expiration.check.interval.ms",
                   "transaction.abort.timed.out.transaction.cleanup.interval.ms",
                   "transaction.remove.expired.transaction.cleanup.interval.ms"]
    return {**dict.fromkeys(checks, CHECK_MS), "offsets.retention.minutes": RETENTION_MS // 60000,
            "transactional.id.expiration.ms": RETENTION_MS, "offsets.topic.num.partitions": 1,
            "transaction.state.log.num.partitions": 1, "auto.create.topics.enable": "false"}


# ---- requests ------------------------------------------------------------------------------------


def produce(actor, what, version, producer=(-1, -1, -1), txn=None):
    """As clients do, it sends the batch again if the node says that it does not lead."""
    body = {"TransactionalId": txn, "Acks": -1, "TimeoutMs": 20000, "TopicData": actor.topic(
        PartitionData=[{"Index": 0, "Records": wire.batch(b"v", 2, producer, txn is not None)}])}
    answer = actor.ask("Produce", version, body)
    if answer["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == NOT_LEADER_OR_FOLLOWER:
        answer = actor.ask("Produce", version, body)
    return actor.note("Produce " + what, version, answer)


def fetch_body(actor, offset, isolation=0, **more):
    return {"MaxWaitMs": 0, "IsolationLevel": isolation, "Topics": actor.topic("Topic", Partitions=[
        {"Partition": 0, "FetchOffset": offset, "PartitionMaxBytes": 10000, **more}])}


def offsets(actor, offset):
    return actor.topic(Partitions=[{"PartitionIndex": 0, "CommittedOffset": offset}])


def fetch_offsets(actor, what):
    actor.step(what, "OffsetFetch", 9, {"RequireStable": False, "Groups": [
        {"GroupId": actor.name, "Topics": None}]})


def describe_producers(actor, what):
    actor.step(what, "DescribeProducers", 0, {"Topics": [
        {"Name": actor.name, "PartitionIndexes": [0]}]})


# ---- producers -----------------------------------------------------------------------------------

# The epoch and the first sequence of the batch that follows those with sequences 0 to 3 of epoch 1.
BATCHES = {"the next batch": (1, 4), "the last batch again": (1, 2), "a gap": (1, 8),
           "the first batch again": (1, 0), "a new epoch": (2, 0),
           "a new epoch with a gap": (2, 4), "an old epoch": (0, 4)}


def idempotent_producer(version, batch, actor):
    producer_id = actor.ask("InitProducerId", 4, {"TransactionalId": None})["ProducerId"]
    for sequence in (0, 2):
        produce(actor, "at first", version, (producer_id, 1, sequence))
    yield
    describe_producers(actor, "afterwards")
    produce(actor, "afterwards", version, (producer_id, *batch))
    if version >= 13:
        actor.look_up_topic()
        produce(actor, "with the topic's present id", version, (producer_id, *batch))
    describe_producers(actor, "in the end")


class Transactions:
    """A producer with transactions: `renews`, it gets a new epoch with each end (KIP-890)."""

    def __init__(self, actor, renews):
        self.actor = actor
        self.renews = renews
        self.named = {"TransactionalId": actor.name, "ProducerId": -1, "ProducerEpoch": -1}
        self.sequence = 0

    def take(self, answer):
        if answer["ErrorCode"] == 0 and answer.get("ProducerId", -1) >= 0:
            self.named.update((key, answer[key]) for key in ("ProducerId", "ProducerEpoch"))
            self.sequence = 0

    def init(self, what):
        self.take(self.actor.step(what, "InitProducerId", 5, {
            **self.named, "TransactionTimeoutMs": self.actor.timeout_ms}))

    def restart(self, what):
        self.named.update(ProducerId=-1, ProducerEpoch=-1)
        self.init(what)

    def write(self, what):
        if not self.renews:
            added = self.actor.step(what, "AddPartitionsToTxn", 3, {
                **{"V3AndBelow" + key: value for key, value in self.named.items()},
                "V3AndBelowTopics": [{"Name": self.actor.name, "Partitions": [0]}]})
            results = added["ResultsByTopicV3AndBelow"][0]["ResultsByPartition"]
            if results[0]["PartitionErrorCode"] != 0:
                return
        producer = (self.named["ProducerId"], self.named["ProducerEpoch"], self.sequence)
        produce(self.actor, what, 12 if self.renews else 11, producer, self.actor.name)
        self.sequence += 2

    def commit_offset(self, what):
        group = {**self.named, "GroupId": self.actor.name}
        if self.renews or self.actor.step(what, "AddOffsetsToTxn", 3, group)["ErrorCode"] == 0:
            self.actor.step(what, "TxnOffsetCommit", 5 if self.renews else 4,
                            {**group, "Topics": offsets(self.actor, len(self.actor.steps))})

    def end(self, what, committed):
        self.take(self.actor.step(what, "EndTxn", 5 if self.renews else 3,
                                  {**self.named, "Committed": committed}))

    def commit(self, what):
        self.end(what, True)

    def abort(self, what):
        self.end(what, False)

    def describe(self, what):
        """Once the markers of an end are written."""
        def settled():
            found = self.actor.ask("DescribeTransactions", 0,
                                   {"TransactionalIds": [self.actor.name]})
            return "Prepare" not in found["TransactionStates"][0]["TransactionState"] and found
        self.actor.note("DescribeTransactions " + what, 0,
                        wait_until(settled, 10, "the transaction ends"))


def transactional_producer(renews, before, after, actor):
    producer = Transactions(actor, renews)
    for action in ("init", *before):
        getattr(producer, action)("at first")
    producer.describe("at first")
    yield
    producer.describe("afterwards")
    for action in after:
        getattr(producer, action)("afterwards")
    producer.describe("in the end")
    actor.step("in the end", "Fetch", 12, fetch_body(actor, 0, READ_COMMITTED))
    fetch_offsets(actor, "in the end")


TRANSACTION_STATES = {"unused": (), "open": ("write", "commit_offset"),
                      "committed": ("write", "commit_offset", "commit"),
                      "aborted": ("write", "abort")}
TRANSACTION_SEQUELS = (("commit",), ("abort",), ("write", "commit"), ("commit_offset", "commit"),
                       ("init", "write", "commit"), ("restart", "write", "commit"))


# ---- consumers -----------------------------------------------------------------------------------


def fetch_session(version, actor):
    def fetch(what, body):
        nonlocal session
        answer = actor.ask("Fetch", version, {**body, "SessionId": session[0],
                                              "SessionEpoch": session[1]})
        session = (answer["SessionId"], session[1] + 1 if answer["SessionId"] else 0)
        actor.note("Fetch " + what, version, {**answer, "SessionId": answer["SessionId"] != 0})
    session = (0, 0)
    produce(actor, "at first", 12)
    fetch("at first", fetch_body(actor, 2))
    yield
    fetch("without a change", {"MaxWaitMs": 0})
    produce(actor, "afterwards", 12)
    fetch("after a record", {"MaxWaitMs": 0})
    forgotten = actor.topic("Topic", Partitions=[0]) if session[0] else []
    actor.look_up_topic()
    if forgotten and (version < 13 or forgotten[0]["TopicId"] == actor.topic_id):
        forgotten = []
    fetch("from the start", {**fetch_body(actor, 0), "ForgottenTopicsData": forgotten})


def consumer_with_a_position(actor):
    for _ in range(2):
        produce(actor, "at first", 12)
    yield
    for version in (4, 12, 13, 18):
        actor.step("at its position", "Fetch", version, fetch_body(actor, 2))
        actor.step("with its epochs", "Fetch", version,
                   fetch_body(actor, 4, CurrentLeaderEpoch=0, LastFetchedEpoch=0))
    actor.step("of its epoch", "OffsetForLeaderEpoch", 4, {"ReplicaId": -1, "Topics": [
        {"Topic": actor.name, "Partitions": [{"Partition": 0, "LeaderEpoch": 0}]}]})
    for at in (-1, -2):
        actor.step("at %d" % at, "ListOffsets", 10, {"ReplicaId": -1, "TimeoutMs": 5000, "Topics": [
            {"Name": actor.name, "Partitions": [{"PartitionIndex": 0, "Timestamp": at}]}]})
    actor.step("by id", "Metadata", 12, {"Topics": [{"Name": None, "TopicId": actor.topic_id}]})


# ---- groups --------------------------------------------------------------------------------------


class ClassicMember:
    """Alone in its group; until it joins, a client that commits from outside."""

    def __init__(self, actor, instance):
        self.actor = actor
        self.instance = instance
        self.named = {"GroupId": actor.name, "MemberId": "", "GroupInstanceId": None}
        self.generation = -1

    def join(self, what):
        body = {**self.named, "GroupInstanceId": self.instance, "ProtocolType": "consumer",
                "SessionTimeoutMs": self.actor.timeout_ms, "RebalanceTimeoutMs": 1000,
                "Protocols": [{"Name": "range", "Metadata": metadata(self.actor.name)}]}
        # In one step: between two, Kafka's check for expired groups may delete the empty one.
        answer = self.actor.step(what, "JoinGroup", 9 if self.instance else 3, body)
        if answer["ErrorCode"] == 0:
            self.named.update(MemberId=answer["MemberId"], GroupInstanceId=self.instance)
            self.generation = answer["GenerationId"]
            self.actor.step(what, "SyncGroup", 4, {
                **self.named, "GenerationId": self.generation,
                "Assignments": [{"MemberId": answer["MemberId"], "Assignment": b"all"}]})

    def heartbeat(self, what):
        self.actor.step(what, "Heartbeat", 4, {**self.named, "GenerationId": self.generation})

    def commit(self, what, version=9):
        self.actor.step(what, "OffsetCommit", version, {
            **self.named, "GenerationIdOrMemberEpoch": self.generation,
            "Topics": offsets(self.actor, len(self.actor.steps))})

    def commit_by_id(self, what):
        self.commit(what, 10)

    def leave(self, what):
        who = {key: self.named[key] for key in ("MemberId", "GroupInstanceId")}
        self.actor.step(what, "LeaveGroup", 5, {"GroupId": self.actor.name, "Members": [who]})

    def delete(self, what):
        self.actor.step(what, "DeleteGroups", 2, {"GroupsNames": [self.actor.name]})


def classic_group(instance, before, after, actor):
    member = ClassicMember(actor, instance)
    for action in before:
        getattr(member, action)("at first")
    yield
    fetch_offsets(actor, "afterwards")
    actor.step("by id", "OffsetFetch", 10, {"Groups": [
        {"GroupId": actor.name, "Topics": actor.topic(PartitionIndexes=[0])}]})
    actor.step("afterwards", "DescribeGroups", 6, {"Groups": [actor.name]})
    getattr(member, after)("afterwards")
    fetch_offsets(actor, "in the end")


GROUP_STATES = {"without members": (None, ("commit",)), "with a member": (None, ("join", "commit")),
                "with a static member": ("static", ("join", "commit")),
                "that was left": (None, ("join", "commit", "leave"))}
GROUP_SEQUELS = ("heartbeat", "commit", "commit_by_id", "join", "leave", "delete")

STORIES = {
    **{"producer %d sends %s" % (version, name):
       functools.partial(idempotent_producer, version, batch)
       for version in (9, 12, 13) for name, batch in BATCHES.items()},
    **{"%s transaction %s then %s" % ("newer" if renews else "older", state, " ".join(after)):
       functools.partial(transactional_producer, renews, before, after)
       for renews in (False, True) for state, before in TRANSACTION_STATES.items()
       for after in TRANSACTION_SEQUELS},
    **{"fetch session %d" % version: functools.partial(fetch_session, version)
       for version in (7, 12, 13, 18)},
    "consumer": consumer_with_a_position,
    **{"group %s then %s" % (state, after): functools.partial(classic_group, *before, after)
       for state, before in GROUP_STATES.items() for after in GROUP_SEQUELS},
}


# ---- events --------------------------------------------------------------------------------------


def wait_for_timeouts(*_):
    time.sleep(SHORT_MS / 1000 + 4)


def wait_for_retention(*_):
    time.sleep((SHORT_MS + RETENTION_MS) / 1000 + 6)


def expire_producers(side, _):
    for value in ("1", "86400000"):
        assert wire.set_broker_config(side.connection, "", "producer.id.expiration.ms",
                                      value)[0] == 0
        time.sleep(3)


def delete_records(side, names):
    side.ask("DeleteRecords", 2, {"TimeoutMs": 20000, "Topics": [
        {"Name": name, "Partitions": [{"PartitionIndex": 0, "Offset": -1}]} for name in names]})


def delete_topics(side, names):
    def are_gone():
        side.learn_ids()
        return not set(names) & set(side.ids)
    side.ask("DeleteTopics", 3, {"TopicNames": names, "TimeoutMs": 25000})
    wait_until(are_gone, 30, "the topics are gone", 0.1)
    time.sleep(2)  # and so are their offsets


def recreate_topics(side, names):
    delete_topics(side, names)
    create_topics(side, names, (1,))


EVENTS = (Event("at once", lambda *_: None),
          Event("after its time-out", wait_for_timeouts, SHORT_MS),
          Event("after producers expired", expire_producers),
          Event("after all expired", wait_for_retention, SHORT_MS),
          Event("after records were deleted", delete_records),
          Event("after its topic was deleted", delete_topics),
          Event("after its topic was made anew", recreate_topics))


def compare_events(comparison):
    for event in EVENTS:
        compare_stories(comparison, STORIES, event)
