"""Idempotent producers under faults: the situations of docs/operate/clients.md.

All producers go through a situation together, each with its own topic. The proxy holds their
requests until their pipelines are full, so a fault always meets requests in flight. A
situation raises Failed if its fault did not happen. fault_table.py judges the outcome."""

import contextlib
import os
import re
import struct
import time

import fault_table
import wire
from broker import Failed, free_ports, wait_until
from client_checks import DAY_MS, expect
from client_programs import JVM
from cluster import Cluster, KafkaCluster
from fault_producers import PARTITIONS, PIPELINING, PIPELINING_AT_START, Producer
from fault_proxy import Flow, Proxy
from kafka_messages import Reader

SETTINGS = {"auto.create.topics.enable": "false", "auto.leader.rebalance.enable": "false",
            "min.insync.replicas": 2, "producer.id.expiration.check.interval.ms": 200}
# Partitions 0 and 1 share their requests to node 1, and partition 2 has another leader.
REPLICAS = [[1, 2, 3], [1, 2, 3], [2, 1, 3]]
CALLS = 20  # in a burst; more than the five batches that a partition remembers
CALL_PAUSE_S = 0.02  # longer than any client lingers
OUTAGE_S = 15
REQUEST_TIMEOUT_S = 30  # the shortest one of any client
STALL_S = 45  # without any delivery report; longer than any client's backoff
NOT_LEADER_OR_FOLLOWER, NOT_ENOUGH_REPLICAS = 6, 19
INIT_PRODUCER_ID, DESCRIBE_CONFIGS, DESCRIBE_PRODUCERS = 22, 32, 61
TOPIC_RESOURCE = 2


class Stage(contextlib.ExitStack):
    """Three nodes behind a proxy, and the producers of the current situation."""

    def __init__(self, work, clients, is_kafka):
        super().__init__()
        self.work = work
        self.clients = clients
        self.cluster = (KafkaCluster if is_kafka else Cluster)(work, overrides=SETTINGS)
        self.proxy = Proxy(self.cluster)
        self.topics = []
        self.producers = []
        self.stalled = set()
        self.held_since = 0
        for node, broker in self.cluster.nodes.items():
            advertised = "PLAINTEXT://" + self.proxy.address(node)
            if is_kafka:
                configure_kafka(broker, advertised)
            else:
                broker.overrides["advertised.listeners"] = advertised
        self.callback(self.cluster.kill_all)
        self.callback(self.proxy.close)
        self.proxy.open()

    def play(self, situation):
        """Returns what judge() returns for each producer."""
        self.topics = ["%s.%s.%d" % (situation.__name__, re.sub(r"\W", "", client.name), number)
                       for number, client in enumerate(self.clients, len(self.proxy.flows))]
        self.producers, self.stalled = [], set()
        self.start_nodes()
        try:
            situation(self)
            self.await_reports()
            self.burst()  # the producers must still work after the fault
            self.await_reports()
        finally:
            for producer in self.producers:
                producer.kill()
                producer.flow.trace("reports:\n" + "\n".join(
                    " ".join(line) for line in producer.lines if line != ["ready"]))
            if self.proxy.failures:
                raise self.proxy.failures[0]
        found = [self.judge(producer) for producer in self.producers]
        # Kafka 4.4 cannot register a node again that was an eligible leader of a deleted topic.
        self.start_nodes()
        self.delete_topics()
        return found

    def judge(self, producer):
        """Returns the client, its symptoms, and the symptoms that its own requests explain."""
        delivered, logs = producer.reported("delivered"), self.logs(producer)
        batches = [producer.flow.batches(index) for index in range(PARTITIONS)]
        return (producer.client, fault_table.symptoms(producer.sent, delivered, logs),
                fault_table.own_symptoms(delivered, logs, batches))

    # ---- the cluster ----

    def ask(self, node, call, *arguments):
        with self.cluster.connect(node) as connection:
            return call(connection, *arguments)

    def await_metadata(self, condition, what):
        for node in self.cluster.running():
            wait_until(lambda node=node: condition(self.cluster.metadata(node)), 60, what, 0.1)

    def await_partitions(self, condition, what):
        """Waits until `condition(index, partition)` holds in all topics, on every node."""
        def holds(partitions):
            return partitions and all(condition(*item) for item in partitions.items())
        self.await_metadata(lambda m: all(holds(m["topics"].get(t)) for t in self.topics), what)

    def start_nodes(self):
        stopped = [node for node in self.cluster.nodes if node not in self.cluster.running()]
        if stopped:
            self.cluster.start(stopped)
            self.await_metadata(lambda found: len(found["brokers"]) == 3, "three nodes serve")
        for node in stopped:  # sarama 1.38 does not retry this request
            wait_until(lambda node=node: self.ask(node, assigns_producer_ids), 30,
                       "node %d assigns producer ids" % node, 0.1)

    def settle(self, replicas):
        """Waits until exactly these replicas are in sync, and the first ones serve as leaders."""
        def is_led(index, partition):
            if partition["leader"] != replicas[index][0]:
                self.ask(1, wire.elect_preferred)
            return partition["leader"] == replicas[index][0]

        self.await_partitions(lambda i, p: p["replicas"] == replicas[i]
                              and set(p["isr"]) == set(replicas[i]), "the replicas are in sync")
        self.await_partitions(is_led, "the preferred replicas lead")
        for topic in self.topics:
            for index, (leader, *_) in enumerate(replicas):
                wait_until(lambda place=(leader, end_offset, topic, index): self.ask(*place) >= 0,
                           30, "the leader of %s-%d serves" % (topic, index))

    def create_topics(self, replicas=REPLICAS, configs=None):
        errors = self.ask(1, wire.create_topics, self.topics, replicas, -1, configs, 30000)
        expect(not any(errors), "creating the topics: errors %s", errors)
        self.settle(replicas)

    def delete_topics(self):
        for topic in self.topics:
            expect(self.ask(1, wire.delete_topic, topic) == 0, "%s was not deleted", topic)
        self.await_metadata(lambda found: found["topics"].keys().isdisjoint(self.topics),
                            "the topics are deleted")

    def reassign(self, replicas):
        for topic in self.topics:
            errors = self.ask(1, wire.reassign, topic, dict(enumerate(replicas)))
            expect(not any(errors.values()), "reassigning %s: errors %s", topic, errors)
        self.settle(replicas)

    def set_expiration(self, ms):
        name = "producer.id.expiration.ms"
        error, message = self.ask(1, wire.set_broker_config, "", name, str(ms))
        expect(error == 0, "setting %s: %s", name, message)
        for node in self.cluster.nodes:
            wait_until(lambda node=node: self.ask(node, has_setting, node, name, str(ms)), 30,
                       "node %d has the new expiration" % node)

    def known_in(self, producer):
        """Returns the partitions whose leaders list a producer."""
        return [index for index, (leader, *_) in enumerate(REPLICAS)
                if self.ask(leader, count_producers, producer.topic, index)]

    def logs(self, producer):
        logs = []
        for index in range(PARTITIONS):
            leader = self.cluster.partitions(producer.topic)[index]["leader"]
            logs.append(self.ask(leader, read_numbers, producer.topic, index))
        producer.flow.trace("logs: %s" % logs)
        return logs

    # ---- the producers ----

    def await_each(self, condition, what):
        for producer in self.producers:
            wait_until(lambda p=producer: condition(p) or p.ended, 30,
                       "%s: %s" % (producer.topic, what))
        self.expect_each(condition, what)

    def expect_each(self, condition, what):
        others = [producer.topic for producer in self.producers if not condition(producer)]
        expect(not others, "expected in %s: %s", ", ".join(others), what)

    def start_producers(self):
        bootstrap = ",".join(map(self.proxy.address, self.cluster.running()))
        for client, topic in zip(self.clients, self.topics):
            flow = self.proxy.flows[topic] = Flow(os.path.join(self.work, topic + ".log"))
            self.producers.append(Producer(client, bootstrap, topic, flow))
        self.await_each(Producer.is_ready, "the producer has started")

    def begin(self, replicas=REPLICAS):
        """Starts producers that have written more batches to each partition than it remembers."""
        self.create_topics(replicas)
        self.start_producers()
        for _ in range(6):
            self.call()
            self.await_each(lambda p: p.reported("delivered") == p.sent,
                            "the records before the fault are delivered")

    def call(self, partitions=range(PARTITIONS)):
        for producer in self.producers:
            producer.call(partitions)

    def burst(self):
        for _ in range(CALLS):
            self.call()
            time.sleep(CALL_PAUSE_S)

    def fill_pipelines(self, first_partitions=range(PARTITIONS), pipelining=PIPELINING):
        """Makes overlapping calls, whose requests stay in the proxy."""
        self.held_since = time.monotonic()
        for producer in self.producers:
            producer.flow.hold()
        self.call(first_partitions)
        self.await_each(lambda p: p.flow.sent_to(1), "a request is in flight")
        self.call(first_partitions)
        self.await_each(lambda p: p.name not in pipelining or len(p.flow.sent_to(1)) > 1,
                        "a second request is in flight")
        self.burst()
        self.await_each(Producer.is_ready, "the library has taken all calls")

    def forward(self, index, first_error):
        """Lets node 1 answer the held requests up to that index, and holds the responses."""
        chosen = {p: p.flow.sent_to(1)[index] for p in self.producers}
        for producer, exchange in chosen.items():
            producer.flow.forward_through(exchange)
        self.await_each(lambda p: chosen[p].response, "node 1 answers")
        self.expect_each(lambda p: set(p.flow.sent_to(1)[0].errors.values()) == {first_error},
                         "node 1 answers the first request with code %d" % first_error)

    def expect_waiting(self):
        """A client's own timeout would be another fault than the intended one."""
        expect(time.monotonic() < self.held_since + REQUEST_TIMEOUT_S,
               "the proxy held the requests until they timed out")
        self.expect_each(lambda p: not p.flow.sent_to(1)[0].link.is_closed,
                         "the producer still waits for its response")

    def release(self, loses_responses=False):
        self.expect_waiting()
        for producer in self.producers:
            producer.call_during_retries(CALLS, CALL_PAUSE_S)
            if loses_responses:
                producer.flow.sent_to(1)[0].link.close()
            producer.flow.release()

    def await_reports(self):
        """Gives up on the producers that have stalled. Their records count as failed."""
        before, since = None, time.monotonic()
        while waiting := {p: numbers for p in self.producers
                          if p not in self.stalled and (numbers := p.unreported())}:
            if waiting != before:
                before, since = waiting, time.monotonic()
            elif time.monotonic() > since + STALL_S:
                print("stalled: " + ", ".join(producer.topic for producer in waiting))
                self.stalled.update(waiting)
            time.sleep(0.1)


def configure_kafka(broker, advertised):
    """Replication gets a listener of its own, so that it does not pass the proxy."""
    internal = "INTERNAL://127.0.0.1:%d" % free_ports(1)[0]
    broker.jvm = [*JVM, "-Xmx512m", "-cp"]
    broker.add({"listeners": "PLAINTEXT://%s,%s,CONTROLLER://127.0.0.1:%d"
                             % (broker.bootstrap, internal, broker.controller_port),
                "advertised.listeners": advertised + "," + internal,
                "inter.broker.listener.name": "INTERNAL",
                "listener.security.protocol.map":
                    "PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT"})


def end_offset(connection, topic, partition):
    """Returns -1 if the node does not serve the partition."""
    try:
        return wire.list_offset(connection, topic, partition)
    except AssertionError:
        return -1


def read_numbers(connection, topic, partition):
    """Unlike wire.values(), it does not wait at the end of the log."""
    numbers, end = [], wire.list_offset(connection, topic, partition)
    batches = wire.raw_batches(connection, topic, partition)
    while len(numbers) < end:
        numbers += [int(value) for value in wire.batch_values(next(batches)[1][61:])]
    return numbers


def assigns_producer_ids(connection):
    response = wire.request(connection, INIT_PRODUCER_ID, 0, struct.pack(">hi", -1, -1))
    return Reader(response).take("ih")[1] == 0


def has_setting(connection, node, name, value):
    body = struct.pack(">ib", 1, wire.BROKER) + wire.string(str(node))
    body += struct.pack(">i", 1) + wire.string(name) + b"\0"
    response = wire.request(connection, DESCRIBE_CONFIGS, 1, body)
    return wire.string(name) + wire.string(value) in response


def count_producers(connection, topic, partition):
    body = bytes([0, 2, len(topic) + 1]) + topic.encode() + struct.pack(">bixx", 2, partition)
    response = Reader(wire.request(connection, DESCRIBE_PRODUCERS, 0, body))
    response.take("bib")
    response.skip_compact()
    if error := response.take("bih")[2]:
        raise Failed("describing the producers of %s-%d: error %d" % (topic, partition, error))
    response.skip_compact()
    return response.varint() - 1


# ---- situations ---------------------------------------------------------------------------------


def expire(stage):
    stage.begin()
    stage.expect_each(lambda p: stage.known_in(p) == [0, 1, 2], "all partitions know the producer")
    stage.set_expiration(1)
    stage.await_each(lambda p: not stage.known_in(p), "the producer has expired")
    stage.set_expiration(DAY_MS)


def expiry_in_one(stage):
    expire(stage)
    for partition in (0, 2):
        stage.call([partition])
        stage.await_reports()
    stage.expect_each(lambda p: stage.known_in(p) == [0, 2], "only partition 1 lacks the producer")
    stage.fill_pipelines()
    stage.release()


def expiry_in_all(stage):
    expire(stage)
    stage.fill_pipelines()
    stage.release()


def lost_response(stage):
    stage.begin()
    stage.fill_pipelines()
    stage.forward(-1, 0)
    stage.release(loses_responses=True)


def leader_change(stage):
    stage.begin()
    stage.fill_pipelines()
    stage.reassign([[3, 1, 2], [3, 1, 2], REPLICAS[2]])
    stage.await_each(lambda p: all(stage.ask(1, end_offset, p.topic, i) < 0 for i in (0, 1)),
                     "node 1 has resigned")
    stage.forward(-1, NOT_LEADER_OR_FOLLOWER)
    stage.release()


def recreated_topic(stage):
    stage.begin()
    stage.delete_topics()
    stage.create_topics()
    stage.expect_each(lambda p: not any(stage.logs(p)), "the new topic is empty")
    for producer in stage.producers:
        producer.sent.clear()
    stage.fill_pipelines()
    stage.release()


def replica_move(stage):
    """The retries go to a leader that knows the producer only from the log that it has copied."""
    stage.begin([[1, 2], [1, 2], [2, 1]])
    stage.fill_pipelines()
    stage.forward(-1, 0)
    stage.reassign([[3, 2], [3, 2], [2, 1]])
    stage.release(loses_responses=True)


def outage(stage):
    """The proxy stays closed until the same leaders serve again."""
    stage.begin()
    stage.fill_pipelines()
    stage.forward(-1, 0)
    stage.expect_waiting()
    stage.proxy.close()
    stage.cluster.kill_all()
    begin = time.monotonic()
    stage.start_nodes()
    stage.settle(REPLICAS)
    time.sleep(max(0, begin + OUTAGE_S - time.monotonic()))
    stage.expect_each(lambda p: all(link.is_closed for link in p.flow.links),
                      "the producer has no connection")
    print("the outage lasted %.0f s" % (time.monotonic() - begin))
    for producer in stage.producers:
        producer.flow.release()
    stage.proxy.open()


def refused_first_batch(stage):
    """Two further partitions take the writes that show that both leaders have stopped refusing."""
    def takes_writes(producer):
        return not any(stage.ask(leader, wire.produce, producer.topic, index, wire.batch(b""))[0]
                       for index, leader in enumerate((1, 2), PARTITIONS))

    stage.create_topics(REPLICAS + REPLICAS[1:], {"min.insync.replicas": "3"})
    stage.cluster[3].kill()
    stage.await_partitions(lambda _, p: len(p["isr"]) == 2, "node 3 has left the ISR")
    stage.await_metadata(lambda found: 3 not in found["brokers"], "node 3 is not advertised")
    stage.start_producers()
    stage.fill_pipelines([0], PIPELINING_AT_START)
    stage.forward(0, NOT_ENOUGH_REPLICAS)
    for topic in stage.topics:
        error, why = stage.ask(1, wire.set_config, TOPIC_RESOURCE, topic,
                               "min.insync.replicas", "2")
        expect(error == 0, "lowering min.insync.replicas: %s", why)
    stage.await_each(takes_writes, "the leaders take writes")
    stage.forward(-1, NOT_ENOUGH_REPLICAS)
    stage.expect_each(lambda p: all(later.errors.get(0) != NOT_ENOUGH_REPLICAS
                                    for later in p.flow.sent_to(1)[1:]),
                      "the later batches find enough replicas")
    stage.release()


CHECKS = [("lost response", lost_response), ("leader change", leader_change),
          ("re-created topic", recreated_topic), ("replica move", replica_move),
          ("outage", outage), ("refused first batch", refused_first_batch),
          ("expiry in one partition", expiry_in_one), ("expiry in all", expiry_in_all)]


def run(clients, checks, work, is_kafka):
    """Returns the results, as fault_table.py describes them. A client may be listed repeatedly."""
    results = {}
    with Stage(work, clients, is_kafka) as stage:
        for name, situation in checks:
            begin = time.monotonic()
            for client, symptoms, own in stage.play(situation):
                fault_table.add(results, client, name, symptoms, own)
                if symptoms:
                    print("%-24s %-30s %s" % (client.name, name, ", ".join(
                        "%d %s%s" % (n, symptom, " by the client" * (symptom in own))
                        for symptom, n in symptoms.items())))
            print("%s: %.1f s" % (name, time.monotonic() - begin))
    return results
