"""What clients see after a trim. Kafka deletes the records, whereas chronikd only hides them."""

import functools
import time

import wire
from compare_events import READ_COMMITTED, Transactions, describe_producers, fetch_body
from compare_stories import Event, compare_stories, wait_for_leader

TOPIC = 2
DELETION_S = 1.5  # Kafka deletes segments in its next check of the retention.
FIRST_MS = int(time.time()) * 1000 - 3600_000
BATCH_SECONDS = (10, 90, 30, 40)  # of the four batches; the second batch has the latest time
CUTS = {"between batches": 8, "within a batch": 6, "within the last batch": 14, "of everything": -1}
SEGMENT_BYTES = {"one segment": 1 << 20, "small segments": 150}


def write(actor, seconds):
    """Writes a batch of four records."""
    batch = wire.batch_of([(None, b"value", ())] * 4, FIRST_MS + 1000 * seconds)
    actor.step("at %d s" % seconds, "Produce", 12, {
        "Acks": -1, "TimeoutMs": 20000,
        "TopicData": actor.topic(PartitionData=[{"Index": 0, "Records": batch}])})


def trim(actor, offset):
    answer = actor.step("before %d" % offset, "DeleteRecords", 2, {"TimeoutMs": 20000, "Topics": [
        {"Name": actor.name, "Partitions": [{"PartitionIndex": 0, "Offset": offset}]}]})
    time.sleep(DELETION_S)
    return answer["Topics"][0]["Partitions"][0]["LowWatermark"]


def list_offsets(actor, what, timestamps):
    for isolation in 0, READ_COMMITTED:
        for name, timestamp in timestamps.items():
            actor.step("%s, %s, isolation %d" % (what, name, isolation), "ListOffsets", 11, {
                "ReplicaId": -1, "IsolationLevel": isolation, "TimeoutMs": 5000, "Topics": [
                    {"Name": actor.name,
                     "Partitions": [{"PartitionIndex": 0, "Timestamp": timestamp}]}]})


def fetch_around(actor, what, start):
    """Asks for one batch, because the brokers end longer responses at different places."""
    for isolation in 0, READ_COMMITTED:
        for name, offset in {"0": 0, "below the start": start - 1, "the start": start}.items():
            actor.step("%s, %s, isolation %d" % (what, name, isolation), "Fetch", 12,
                       fetch_body(actor, offset, isolation, PartitionMaxBytes=1))


def look(actor, what, start):
    list_offsets(actor, what, {**{"kind %d" % kind: kind for kind in range(-6, 0)},
                               **{"%d s" % s: FIRST_MS + 1000 * s for s in (0, 20, 35, 50, 99)}})
    fetch_around(actor, what, start)
    actor.step(what, "OffsetForLeaderEpoch", 4, {"ReplicaId": -1, "Topics": [
        {"Topic": actor.name, "Partitions": [{"Partition": 0, "LeaderEpoch": 0}]}]})
    actor.step(what, "DescribeLogDirs", 4, {"Topics": [{"Topic": actor.name, "Partitions": [0]}]})


def set_segment_bytes(actor, size):
    error, message = wire.set_config(actor.side.connection, TOPIC, actor.name,
                                     "internal.segment.bytes", str(size))
    assert error == 0, message
    time.sleep(0.5)  # Kafka's log gets the setting after the response


def trim_before_a_restart(segment_bytes, cut, actor):
    set_segment_bytes(actor, segment_bytes)
    for seconds in BATCH_SECONDS:
        write(actor, seconds)
    start = trim(actor, cut)
    look(actor, "at once", start)
    trim(actor, 2)
    yield
    look(actor, "afterwards", start)
    write(actor, 45)
    time.sleep(DELETION_S)
    look(actor, "after a write", start)


def trim_beyond_an_epoch(segment_bytes, cut, actor):
    set_segment_bytes(actor, segment_bytes)
    write(actor, BATCH_SECONDS[0])
    yield
    for seconds in BATCH_SECONDS[1:]:
        write(actor, seconds)
    look(actor, "afterwards", trim(actor, cut))


def trim_of_an_open_transaction(segment_bytes, cut, commits, actor):
    """The transaction has the offsets 0 to 5, and two other batches follow."""
    set_segment_bytes(actor, segment_bytes)
    producer = Transactions(actor, True)
    producer.init("at first")
    for _ in range(3):
        producer.write("at first")
    for seconds in BATCH_SECONDS[:2]:
        write(actor, seconds)
    start = trim(actor, cut)

    def look_at_transaction(what):
        list_offsets(actor, what, {"latest": -1, "earliest": -2})
        fetch_around(actor, what, start)
        describe_producers(actor, what)

    look_at_transaction("while it is open")
    yield
    look_at_transaction("afterwards")
    producer.write("afterwards")
    producer.end("afterwards", commits)
    producer.describe("in the end")
    look_at_transaction("in the end")


STORIES = {
    **{"%s %s, %s" % (story.__name__.replace("_", " "), name, segments):
       functools.partial(story, size, cut)
       for story in (trim_before_a_restart, trim_beyond_an_epoch)
       for segments, size in SEGMENT_BYTES.items() for name, cut in CUTS.items()},
    **{"trim at %d of a transaction that %s, %s" % (cut, end, segments):
       functools.partial(trim_of_an_open_transaction, size, cut, end == "commits")
       for segments, size in SEGMENT_BYTES.items() for cut in (3, 10)
       for end in ("aborts", "commits")},
}


def compare_trims(comparison, brokers):
    def restart(side, names):
        broker = brokers[comparison.sides.index(side)]
        broker.stop()
        broker.start()
        side.move_to(broker)
        wait_for_leader(side, names)

    compare_stories(comparison, STORIES, Event("with a restart", restart, 900000))
