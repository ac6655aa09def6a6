"""The two sides of compare_with_kafka, and how their answers are compared: field by field."""

import json
import re
import struct

import kafka_messages
import wire

# Of the machine, of the moment, or free text.
HIDDEN = {"Host", "Port", "ClusterId", "LogDir", "TotalBytes", "UsableBytes", "ProducerId",
          "MemberId", "Leader", "Synonyms", "Documentation", "TransactionStartTimeMs",
          "LastTimestamp", "ControllerId"}
KEYS = ("Name", "TopicName", "Topic", "GroupId", "PartitionIndex", "Partition", "Index",
        "ResourceName", "NodeId", "BrokerId", "Key", "EntityType")
OWN_SETTINGS = ("chronik.", "confluent.")  # Apache Kafka has none of them


def batches(records):
    """Offset, attributes, producer epoch, sequence and count of each: no times, no producer ids."""
    found = []
    while len(records) >= 61:  # the last one may be cut
        offset, length = struct.unpack_from(">qi", records)
        found.append((offset, *struct.unpack_from(">h28xhii", records, 21)))
        records = records[12 + length:]
    return found


class Side:
    """One of the two brokers."""

    def __init__(self, broker, messages, connect=None):
        self.connect = connect or (lambda: wire.connect(broker.bootstrap))
        self.messages = messages
        self.ids = {}  # of topics: name -> id
        self.connection = self.connect()

    def move_to(self, broker):
        """Another node of its cluster."""
        self.connection.close()
        self.connect = lambda: wire.connect(broker.bootstrap)
        self.connection = self.connect()

    def ask(self, api, version, body):
        try:
            return kafka_messages.call(self.connection, self.messages[api], version,
                                       self.with_ids(body))
        except OSError:
            self.connection.close()
            self.connection = self.connect()
            return {"ErrorCode": "it closed the connection"}

    def with_ids(self, value):
        """The id of "topic" in the place of "id:topic"."""
        if isinstance(value, dict):
            return {name: self.with_ids(item) for name, item in value.items()}
        if isinstance(value, list):
            return [self.with_ids(item) for item in value]
        if isinstance(value, str) and value.startswith("id:"):
            return self.ids.get(value[3:], "0" * 31 + "7")
        return value

    def learn_ids(self):
        topics = self.ask("Metadata", 12, {"Topics": None})["Topics"]
        self.ids = {topic["Name"]: topic["TopicId"] for topic in topics}

    def flat(self, value, path=""):
        """Path -> value; elements of arrays are named by what they are about."""
        if path.endswith("AbortedTransactions"):
            value = value or []  # clients take null for none
        if path.endswith(".Configs") and value:
            value = [item for item in value if not item["Name"].startswith(OWN_SETTINGS)]
        if isinstance(value, dict):
            return {key: item for name, inner in value.items() if name not in HIDDEN
                    for key, item in self.flat(inner, "%s.%s" % (path, name)).items()}
        if isinstance(value, list):
            found, names = {path + ".n": len(value)}, set()
            for i, item in enumerate(value):
                name = next((item[k] for k in KEYS if isinstance(item, dict) and k in item), i)
                name = "%s, %d" % (name, i) if name in names else name
                names.add(name)
                found.update(self.flat(item, "%s[%s]" % (path, name)))
            return found
        if path.endswith("Records") and value:
            value = batches(value)
        if path.endswith("TopicId"):
            value = next((name for name, known in self.ids.items() if known == value), value)
            value = "an id" if re.fullmatch(r"[0-9a-f]{32}", value) and int(value, 16) else value
        return {path: value}


class Comparison:
    """`intended`: patterns of the differences that have a reason. `words`: what is compared."""

    def __init__(self, intended, words):
        self.intended = intended
        self.words = words
        self.sides = []  # Kafka's, then ours
        self.prefix = ""  # stands before the name of each request
        self.n = self.n_different = 0
        self.not_seen = set(intended)

    def wants(self, name):
        return not self.words or any(word in name for word in self.words)

    def ask(self, name, api, body, versions=None):
        """`body` may be a function of the version; {v} in its strings is the version."""
        if not self.wants("%s%s %s" % (self.prefix, api, name)):
            return
        request = self.sides[0].messages[api][0]
        for version in versions or request.versions:
            sent = body(version) if callable(body) else json.loads(
                json.dumps(body).replace("{v}", str(version)))
            self.compare("%s %s" % (api, name), version,
                         lambda side: side.ask(api, version, sent))

    def compare(self, where, version, answer):
        """`answer` of each side."""
        theirs, ours = (side.flat(answer(side)) for side in self.sides)
        self.n += 1
        for path in sorted(set(theirs) | set(ours)):
            if theirs.get(path) != ours.get(path):
                self.report("%s%s: %s" % (self.prefix, where, path), version, theirs.get(path),
                            ours.get(path))

    def report(self, where, version, theirs, ours):
        known = [pattern for pattern in self.intended if re.fullmatch(pattern, where)]
        self.not_seen -= set(known)
        if not known:
            self.n_different += 1
            print("%s, version %d: Kafka %r, chronikd %r" % (where, version, theirs, ours),
                  flush=True)
