"""Share sessions (KIP-932): epochs, acquiring, and acknowledgements that are right and wrong. Each
story has a group of its own, and reads a topic of four batches of ten records."""

import wire
from broker import wait_until

TOPIC = "jobs"
GROUP_RESOURCE = 32
GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
MEMBERS = {"a": "AAAAAAAAAAAAAAAAAAAAAg", "b": "AAAAAAAAAAAAAAAAAAAAAw"}


def topics(acks, partition=0, topic=TOPIC):
    batches = [{"FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": types}
               for first, last, *types in acks]
    return [{"TopicId": "id:" + topic,
             "Partitions": [{"PartitionIndex": partition, "AcknowledgementBatches": batches}]}]


def fetch(member, epoch, *acks, **more):
    return "ShareFetch", {"MemberId": MEMBERS[member], "ShareSessionEpoch": epoch,
                          "MaxWaitMs": 5000, "MinBytes": 1, "MaxBytes": 1 << 20, "MaxRecords": 10,
                          "BatchSize": 10, "Topics": topics(acks), **more}


def acknowledge(member, epoch, *acks, **more):
    return "ShareAcknowledge", {"MemberId": MEMBERS[member], "ShareSessionEpoch": epoch,
                                "Topics": topics(acks), **more}


OPEN = fetch("a", 0)
NOTHING = {"MaxWaitMs": 0, "MinBytes": 0, "MaxBytes": 0, "MaxRecords": 0}
STORIES = {
    "epochs": [acknowledge("a", 0), acknowledge("a", 1), fetch("a", 1), fetch("a", -1), OPEN,
               fetch("a", 2), fetch("a", 1), acknowledge("a", 1),
               acknowledge("a", 2, (0, 0, ACCEPT)), OPEN, acknowledge("a", 1, (1, 1, ACCEPT)),
               acknowledge("a", -1, (2, 2, ACCEPT)), acknowledge("a", 2)],
    "opening": [fetch("a", 0, (0, 0, ACCEPT)), fetch("a", 0, MemberId=""),
                fetch("a", 0, MemberId=None), fetch("a", 0, GroupId=None)],
    "unknown": [fetch("a", 0, Topics=topics([], topic="missing")),
                fetch("b", 0, Topics=topics([], partition=7))],
    "modes": [fetch("a", 0, MaxRecords=3), fetch("a", 1, MaxRecords=3, ShareAcquireMode=1),
              fetch("b", 0, MaxRecords=100)],
    "release": [OPEN, acknowledge("a", 1, (3, 3, RELEASE)), fetch("b", 0, MaxRecords=1),
                acknowledge("a", 2, (3, 3, ACCEPT)), fetch("b", 1, (3, 3, REJECT))],
    "wrong": [OPEN, fetch("b", 0), *(acknowledge("a", i + 1, *acks) for i, acks in enumerate([
        [(5, 4, ACCEPT)], [(0, 4, ACCEPT), (4, 5, ACCEPT)], [(0, 2, ACCEPT, ACCEPT)], [(0, 0)],
        [(0, 0, 5)], [(0, 0, RENEW)], [(8, 10, ACCEPT)], [(30, 30, ACCEPT)],
        [(5, 7, ACCEPT, GAP, REJECT)], [(5, 5, ACCEPT)], [(0, 0, ACCEPT)]]))],
    "twice": [OPEN, acknowledge("a", 1, (0, 9, ACCEPT)), acknowledge("a", 2, (0, 9, ACCEPT))],
    "renewal": [OPEN, acknowledge("a", 1, (0, 4, RENEW), IsRenewAck=True),
                fetch("a", 2, (0, 4, RENEW), IsRenewAck=True, **NOTHING),
                fetch("a", 3, (0, 4, RENEW), IsRenewAck=True)],
}


def subscribe(side, group):
    """Returns when the group has initialised the partition."""
    wire.set_config(side.connection, GROUP_RESOURCE, group, "share.auto.offset.reset", "earliest")

    def assigned():
        side.ask("FindCoordinator", 3, {"Key": group})
        answer = side.ask("ShareGroupHeartbeat", 1, {
            "GroupId": group, "MemberId": MEMBERS["a"], "SubscribedTopicNames": [TOPIC]})
        return (answer["Assignment"] or {}).get("TopicPartitions")
    wait_until(assigned, 60, "the partition is assigned")


def compare_share_sessions(c):
    batch = wire.batch(b"job", 10)
    for side in c.sides:
        wire.create_topic(side.connection, TOPIC, 1)
        for _ in range(4):
            wait_until(lambda side=side: wire.produce(side.connection, TOPIC, 0, batch)[0] == 0,
                       30, "a batch is appended")
        side.learn_ids()
    for story, steps in STORIES.items():
        for side in c.sides:
            subscribe(side, story)
        for i, (api, body) in enumerate(steps):
            c.ask("of a share session, %s %d" % (story, i), api, {"GroupId": story, **body}, (2,))
