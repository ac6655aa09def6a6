"""The idempotent producers of fault_checks.py: how they are built, and what they report.

A program gets the bootstrap address as its last argument. $TOPIC is its topic and its client id.
Each input line is one call with the numbers of some records. Record n has the value n and goes to
partition n % 3. The program does not wait for the delivery, so calls overlap. It prints:

    ready           at its start, and when the library has taken a call
    delivered N     the library has reported record N as delivered
    failed N WHY    the library has reported an error for record N
"""

import contextlib
import pathlib
import time

import client_programs as programs
import kafka_jars
from broker import Failed

PARTITIONS = 3
SARAMA = "github.com/IBM/sarama"
CURRENT = {client.name: client for client in programs.CLIENTS}


def java(name, version):
    def build(place, fresh):
        jars = programs.maven(kafka_jars.classpath_of, "kafka-clients-" + version,
                              [("org.apache.kafka", "kafka-clients", version)])
        if not fresh:
            programs.run(["javac", "-cp", jars, "Reports.java"], place)
        return [*programs.JVM, "-cp", place + ":" + jars, "Reports"]
    return programs.Client(name, "reports_java", version, build, place="reports_java-" + version)


def go(name, source, module, version, *arguments):
    def build(place, fresh):
        if not fresh:
            path = pathlib.Path(place, source)
            path.write_text(path.read_text().replace(SARAMA, module))  # it has changed its owner
            path.with_name("go.mod").write_text("module reports\nrequire %s %s\n"
                                                % (module, version))
            programs.run(["go", "build", "-mod=mod", "-o", "reports", "main.go", source], place)
        return [place + "/reports", *arguments]
    return programs.Client(name, "reports_go", version, build,
                           place="reports_%s-%s" % (source.removesuffix(".go"), version))


def beside(name, program, *arguments):
    """Returns a second program of a client in client_programs.py, which shares its installation."""
    client = CURRENT[name]

    def build(place, fresh):
        *interpreter, first = client.build(place, fresh)
        return [*interpreter, str(pathlib.Path(first).with_name(program)), *arguments]
    return programs.Client(name, client.folder, client.version, build)


PRODUCERS = [
    java("Java", kafka_jars.VERSION),
    java("Java 2.8", "2.8.2"),
    beside("confluent-kafka-python", "reports.py"),
    beside("rdkafka (Rust)", "reports"),
    go("librdkafka 2.0", "confluent.go", "github.com/confluentinc/confluent-kafka-go/v2", "v2.0.2"),
    go("franz-go", "franz.go", "github.com/twmb/franz-go", CURRENT["franz-go"].version),
    go("sarama", "sarama.go", SARAMA, CURRENT["sarama"].version),
    go("sarama 1.45", "sarama.go", SARAMA, "v1.45.2", "3.6.0"),
    go("sarama 1.38", "sarama.go", "github.com/Shopify/sarama", "v1.38.1"),
    beside("kafka-python", "reports.py"),
    beside("aiokafka", "reports.py"),
    beside("kafkajs", "reports.mjs", "kafkajs"),
    beside("@platformatic/kafka", "reports.mjs", "platformatic"),
]

# These clients send a second request before they have the response to the first one. franz-go does
# so only after a partition has acknowledged a batch.
PIPELINING_AT_START = {"Java", "Java 2.8", "confluent-kafka-python", "rdkafka (Rust)",
                       "librdkafka 2.0", "sarama 1.45", "sarama 1.38"}
PIPELINING = PIPELINING_AT_START | {"franz-go"}
# The retries of these clients race with their new records, so each runs several producers.
COPIES = {"sarama 1.45": 6, "sarama 1.38": 6}


class Producer(programs.Program):
    """A running program. `flow` is its traffic in fault_proxy.py."""

    def __init__(self, client, bootstrap, topic, flow):
        with open(flow.log_path, "ab") as log:
            super().__init__(client, bootstrap, log, {"TOPIC": topic})
        self.client = client
        self.topic = topic
        self.flow = flow
        self.n_calls = 0
        self.sent = set()

    def call(self, partitions=range(PARTITIONS)):
        """Sends one record to each of the partitions."""
        with self.changed:
            numbers = [self.n_calls * PARTITIONS + partition for partition in partitions]
            self.n_calls += 1
            self.sent.update(numbers)
            with contextlib.suppress(Failed):  # the records of a crashed client count as failed
                self._send(" ".join(map(str, numbers)))

    def call_during_retries(self, n_calls, pause_s):
        """Makes up to `n_calls` calls while the library waits for metadata before a retry. A busy
        application does that by chance."""
        limit = self.n_calls + n_calls

        def before_metadata():
            with self.changed:
                if self.n_calls >= limit or not self.unreported():
                    return
                self.call()
            time.sleep(pause_s)
        self.flow.before_metadata = before_metadata

    def is_ready(self):
        with self.changed:
            return self.lines.count(["ready"]) > self.n_calls

    def reported(self, *kinds):
        with self.changed:
            return self.sent & {int(line[1]) for line in self.lines if line and line[0] in kinds}

    def unreported(self):
        with self.changed:
            return set() if self.ended else self.sent - self.reported("delivered", "failed")
