"""Judges a cut-over by the clients' history and the logs of both clusters.

A line of the history is a client's name and an event. Values are numbers that rise.

    start
    send VALUE
    ack TOPIC PARTITION OFFSET VALUE
    begin, commit, committed            a transaction without `commit` has to abort
    read TOPIC PARTITION OFFSET VALUE
    offset TOPIC PARTITION OFFSET       the group's commit was acknowledged
    numbered                            Kafka Streams has processed an order"""

import collections
import typing

from broker import Failed

GROUPS = ("classic", "consumer")


class Record(typing.NamedTuple):
    topic: str
    partition: int
    offset: int
    value: str = ""

    @classmethod
    def of(cls, topic, partition, offset, *value):
        return cls(topic, int(partition), int(offset), *value)


class Evidence(typing.NamedTuple):
    history: list  # the words of each line
    records: list  # what read_committed finds of the producers' records here, sorted
    output: list   # the same of Kafka Streams: "NUMBER:ORDER"
    theirs: list   # the source's batches: (topic, partition, offset, bytes without the epoch)
    ours: list     # the batches here, below the mirrored ends


def transactions(history):
    """Returns the last event and the values of each."""
    found, current = [], {}
    for client, event, *rest in history:
        if event == "begin":
            current[client] = [event, set()]
            found.append(current[client])
        elif event in ("commit", "committed"):
            current[client][0] = event
        elif event == "send" and client in current:
            current[client][1].add(rest[0])
    return found


def judge_batches(evidence):
    for batch in sorted(set(evidence.theirs) ^ set(evidence.ours)):
        yield "batches differ", batch[:3]


def judge_producers(evidence):
    senders = {rest[0]: client for client, event, *rest in evidence.history if event == "send"}
    places, last, void = {}, {}, set()
    for record in evidence.records:
        stream = senders.get(record.value), record.topic, record.partition
        if record.value not in senders:
            yield "never sent", record
        elif places.setdefault(record.value, record) != record:
            yield "doubled", record
        elif int(record.value) < last.get(stream, 0):
            yield "out of order", record
        else:
            last[stream] = int(record.value)
    for outcome, values in transactions(evidence.history):
        visible = values & places.keys()
        if visible and outcome == "begin":
            yield "aborted, but visible", min(visible)
        elif visible and visible != values:
            yield "part of a transaction", min(visible)
        elif not visible and outcome != "committed":
            void |= values
    for _, event, *rest in evidence.history:
        if event == "ack" and rest[3] not in void and places.get(rest[3]) != Record.of(*rest):
            yield "lost", rest


def judge_groups(evidence):
    """A record may come again only if the commit after it has failed."""
    for group in GROUPS:
        read, committed = set(), {}
        for client, event, *rest in evidence.history:
            if client.startswith(group) and event in ("read", "offset"):
                record = Record.of(*rest)
                if event == "offset":
                    committed[record[:2]] = record.offset
                    continue
                if record.offset < committed.get(record[:2], 0):
                    yield "read again", (group, record)
                read.add(record)
        for record in sorted(read ^ set(evidence.records)):
            yield "read, but not in the log" if record in read else "skipped", (group, record)


def judge_streams(evidence):
    orders = collections.Counter(r.value for r in evidence.records if r.topic == "orders")
    last = {}
    for record in evidence.output:
        number, order = record.value.split(":")
        if int(number) != last.get(order[-1], 0) + 1:
            yield "wrong state", record
        last[order[-1]] = int(number)
        orders[order] -= 1
    for order, n in orders.items():
        if n != 0:
            yield "not processed once", order


def judge(evidence):
    """Returns the cases of each kind of fault."""
    faults = collections.defaultdict(list)
    for part in judge_batches, judge_producers, judge_groups, judge_streams:
        for kind, case in part(evidence):
            faults[kind].append(case)
    return faults


def check_judge(evidence):
    """Plants each kind of fault in the evidence of a run that has none."""
    evidence = evidence._replace(  # a part is enough, and quicker
        history=[line for line in evidence.history if "clicks" not in line],
        records=[record for record in evidence.records if record.topic != "clicks"])
    history, records, output, _, ours = evidence
    assert not judge(evidence)
    read = next(line for line in history if line[1] == "read")
    aborted = next(min(sent) for end, sent in transactions(history) if end == "begin" and sent)
    beyond = records[-1]._replace(offset=1 << 40)
    for part, kind, field, planted in (
            (judge_batches, "batches differ", "ours", ours[:-1]),
            (judge_batches, "batches differ", "ours", ours[1:] + [(*ours[0][:3], b"other")]),
            (judge_producers, "lost", "records", records[1:]),
            (judge_producers, "doubled", "records", records + [beyond]),
            (judge_producers, "out of order", "records", records[::-1]),
            (judge_producers, "never sent", "records", records + [beyond._replace(value="0")]),
            (judge_producers, "aborted, but visible", "records",
             records + [beyond._replace(value=aborted)]),
            (judge_producers, "part of a transaction", "records", records[:-1]),
            (judge_groups, "read again", "history", history + [read]),
            (judge_groups, "skipped", "history", [x for x in history if x[1:] != read[1:]]),
            (judge_groups, "read, but not in the log", "records", records[1:]),
            (judge_streams, "wrong state", "output", output[1:]),
            (judge_streams, "not processed once", "output", output[:-1]),
            (judge_streams, "not processed once", "output", output + output[-1:])):
        if kind not in (found for found, _ in part(evidence._replace(**{field: planted}))):
            raise Failed("the judge misses a planted fault: " + kind)
