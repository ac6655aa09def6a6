"""The draws of tuned_test: settings that tuning guides change, and records around their limits."""

import collections
import random

PLACES = ("memory", "disk", "bucket")
KIB, MIB = 1 << 10, 1 << 20
OVERHEAD = 75  # approximately, of a batch with one record
RECORD_MAX, BACKLOG_MAX, RECORDS_MAX = MIB + 100, 4 * MIB, 300
TEXT_FROM = RECORD_MAX + RECORDS_MAX  # in the file of values; random bytes come first

Record = collections.namedtuple("Record", "partition start size is_aborted")


def values():
    rng = random.Random(0)
    words = [b"%x " % rng.getrandbits(32) for _ in range(200)]
    return rng.randbytes(TEXT_FROM) + b"".join(rng.choices(words, k=TEXT_FROM // 4))


class Draw:
    """A topic, a producer, its records and a consumer. Settings have the Java client's names."""

    def __init__(self, seed, clients):
        self.rng = rng = random.Random(seed)
        self.topic = "draw-%d" % seed
        self.place = PLACES[seed % len(PLACES)]
        self.client = clients[seed // len(PLACES) % len(clients)]
        self.partitions = rng.choice((1, 1, 2, 3))

        # Limits of a megabyte are the common ones, but smaller limits cost less time.
        limit = rng.choice((2 * KIB, 10000, 16 * KIB, 16 * KIB, 64 * KIB, 100000, 256 * KIB, MIB))
        total = rng.choice((limit // 2, limit, 2 * limit, 50 * MIB, 50 * MIB))
        self.consumer = {
            "max.partition.fetch.bytes": limit,
            "fetch.max.bytes": total,
            "fetch.min.bytes": rng.choice((1, limit // 4, limit * 7 // 10, limit - 1, limit, limit,
                                           limit + 1, total, 3 * limit)),
            "fetch.max.wait.ms": rng.choice((0, 10, 100, 100, 250, 500)),
            "isolation.level": rng.choice(("read_committed", "read_uncommitted")),
            "max.poll.records": rng.choice((1, 100, 500, 5000)),
        }

        self.batch_max = batch_max = rng.choice((limit, min(2 * limit, MIB), MIB + 12))
        self.configs = {"max.message.bytes": batch_max, "retention.ms": -1}
        if rng.random() < 0.3:
            self.configs["internal.segment.bytes"] = max(2 * batch_max, 32 * KIB)
        if rng.random() < 0.15:
            self.configs["compression.type"] = rng.choice(("gzip", "lz4", "zstd"))

        self.is_transactional = rng.random() < 0.3
        is_idempotent = self.is_transactional or rng.random() < 0.6
        # If batches of several records were refused, the errors would depend on timing.
        batch_size = min(rng.choice((1, 16 * KIB, limit // 3, limit, MIB)), batch_max * 9 // 10)
        self.producer = {
            "batch.size": batch_size,
            "linger.ms": rng.choice((0, 5, 20, 100)),
            "max.request.size": rng.choice((batch_max, 2 * MIB, 2 * MIB)),
            "max.in.flight.requests.per.connection": rng.choice((1, 2, 5)),
            "enable.idempotence": str(is_idempotent).lower(),
            "acks": "all" if is_idempotent else rng.choice(("1", "all")),
            "compression.type": rng.choice(("none", "none", "gzip", "snappy", "lz4", "zstd")),
        }
        self.records, self.steps = [], []
        self._draw_records(min(limit * self.partitions * rng.randint(2, 5), BACKLOG_MAX))

    def __str__(self):
        return "%s (%s, %s, %d partitions): %s" % (
            self.topic, self.client.name, self.place, self.partitions,
            " ".join("%s=%s" % pair for settings in (self.configs, self.producer, self.consumer)
                     for pair in settings.items()))

    def _draw_size(self, usual, backlog):
        rng = self.rng
        size = rng.randint(usual // 2, usual)
        if rng.random() < max(0.05, usual / backlog):
            limits = [self.batch_max, self.producer["batch.size"],
                      *(to for name, to in self.consumer.items() if name.endswith(".bytes"))]
            size = rng.choice([to for to in limits if to <= backlog]) - OVERHEAD
            size += rng.choice((rng.randint(-6, 6), rng.randint(-100, 100)))
        # A refused record would abort its transaction, with any number of other records.
        return max(0, min(size, self.batch_max * 9 // 10 if self.is_transactional else RECORD_MAX))

    def _draw_records(self, backlog):
        rng = self.rng
        limit = self.consumer["max.partition.fetch.bytes"]
        usual = max(rng.choice((100, limit // 20, limit // 5, limit * 6 // 10)),
                    backlog // (RECORDS_MAX // 2))
        first = rng.choice((0, 0, TEXT_FROM))
        sizes = []
        while sum(sizes) < backlog and len(sizes) < RECORDS_MAX - self.partitions:
            sizes.append(self._draw_size(usual, backlog))
        pending = [(rng.randrange(self.partitions), size) for size in sizes]
        groups = []
        while pending:
            n = rng.randint(1, len(sizes) // 2 + 1)
            groups.append((pending[:n], self.is_transactional and rng.random() < 0.4))
            del pending[:n]
        # Each partition ends with a record that every consumer receives.
        groups.append(([(partition, 10) for partition in range(self.partitions)], False))

        for group, is_aborted in groups:
            self.steps += ["begin"] * self.is_transactional
            for partition, size in group:
                self.records.append(Record(partition, first + len(self.records), size, is_aborted))
                self.steps.append("%d:%d:%d" % self.records[-1][:3])
            self.steps += ["abort" if is_aborted else "commit"] * self.is_transactional

    def settings(self, verb, bootstrap):
        """Returns the producer's or the consumer's settings, as the draw's client names them."""
        settings = {"bootstrap.servers": bootstrap, "client.id": self.topic}
        if verb == "consume":
            settings |= {**self.consumer, "auto.offset.reset": "none"}
        else:
            settings |= self.producer
            if self.is_transactional:
                settings["transactional.id"] = self.topic
        if self.client.name == "java":
            return settings
        if verb == "consume":
            del settings["max.poll.records"]
            settings |= {"fetch.wait.max.ms": settings.pop("fetch.max.wait.ms"),
                         "auto.offset.reset": "error",
                         "message.max.bytes": 1000}  # must not exceed fetch.max.bytes
        else:
            settings["message.max.bytes"] = settings.pop("max.request.size")
        return settings
