"""Scenarios of an operator's work: restarts by the manual,
messages, metrics."""

import os
import re
import signal
import socket
import ssl
import struct
import threading
import time

import groups
import wire
import with_changes
from broker import Chronikd, Failed, free_ports, wait_until
from disk import Disk

PARTITIONS = 9
NOT_LEADER_OR_FOLLOWER = 6
LISTENER_NOT_FOUND = 72
BACKLOG = 100 << 20  # bytes that a node misses while it is away


class Producer(threading.Thread):
    """One record after the other with acks=all to all partitions in turn, each until it is
    acknowledged. Keeps what was refused, and the longest time without an acknowledgement."""

    def __init__(self, cluster, topic):
        super().__init__()
        self.cluster, self.topic = cluster, topic
        self.ends = threading.Event()
        self.refusals, self.longest, self.n = [], 0, 0
        self.connections = {}
        self.start()

    def attempt(self, leader, partition):
        if leader not in self.connections:
            self.connections[leader] = self.cluster.connect(leader)
        return wire.produce(self.connections[leader], self.topic, partition, wire.batch(b"x"))[0]

    def run(self):
        leaders, last = {}, time.monotonic()
        while not self.ends.is_set():
            partition = self.n % PARTITIONS
            try:
                if partition not in leaders:
                    found = self.cluster.partitions(self.topic)
                    leaders = {index: p["leader"] for index, p in found.items()}
                error = self.attempt(leaders[partition], partition)
            except (OSError, IndexError, KeyError):
                self.connections.pop(leaders.pop(partition, None), None)
                continue
            if error == 0:
                self.n += 1
                self.longest = max(self.longest, time.monotonic() - last)
                last = time.monotonic()
                continue
            leaders.pop(partition)
            if error != NOT_LEADER_OR_FOLLOWER:
                self.refusals.append(error)

    def stop(self):
        self.ends.set()
        self.join()


def write_backlog(cluster, topic):
    """So many bytes, the same batch again and again."""
    records = wire.batch(b"\0" * 900_000)
    leaders = {index: p["leader"] for index, p in cluster.partitions(topic).items()}
    connections = {node: cluster.connect(node) for node in set(leaders.values())}
    for i in range(BACKLOG // len(records)):
        partition = i % PARTITIONS
        error, _ = wire.produce(connections[leaders[partition]], topic, partition, records)
        if error != 0:
            raise Failed("writing what the node misses: error %d" % error)
    for connection in connections.values():
        connection.close()


def restarts_by_the_manual_never_stop_writes(test):
    """A node was away while much was written. Then each is restarted when /readyz of the one before
    says yes."""
    cluster = test.cluster
    test.begin()
    cluster[1].kill()
    wait_until(lambda: all(1 not in p["isr"] for p in cluster.partitions("topic").values()), 20,
               "node 1 is missed")
    write_backlog(cluster, "topic")
    producer = Producer(cluster, "topic")
    try:
        begin = time.monotonic()
        cluster[1].launch()
        wait_until(lambda: cluster[1].get("/readyz") == (503, "catching up: 9 partitions\n"), 20,
                   "it says that it catches up", pause=0.001)
        cluster.wait_for([1])
        test.note("ready %.0f ms after its start", (time.monotonic() - begin) * 1000)
        for node in (2, 3, 1):
            cluster[node].stop()
            cluster.start([node])
    finally:
        producer.stop()
    test.note("%d records, the longest pause %.0f ms", producer.n, producer.longest * 1000)
    if producer.refusals:
        raise Failed("refused %d times: errors %s" % (len(producer.refusals),
                                                      sorted(set(producer.refusals))))


def a_stop_that_leaves_too_few_in_sync_says_so(test):
    cluster = test.cluster
    test.begin()
    warning = "WARN  [replica] without this node partitions are below min.insync.replicas"
    cluster[3].stop()
    if warning in cluster[3].output():
        raise Failed("two are left: nothing is missed")
    cluster[2].stop()
    lines = [line for line in cluster[2].output().splitlines() if warning in line]
    if len(lines) != 1 or " partitions=9 which=topic-" not in lines[0]:
        raise Failed("the second one says %r" % lines)
    names = lines[0].rpartition("which=")[2].split(",")
    if sorted(names) != ["topic-%d" % i for i in range(PARTITIONS)]:
        raise Failed("it names %r" % names)


def sees_those(cluster, node, port, have_it):
    """Does the node's new listener name these nodes, one of them for the controller's requests, and
    what they lead? Leaders may just move."""
    with wire.connect("127.0.0.1:%d" % port) as connection:
        seen = wire.metadata(connection, ["topic"])
    expected = {index: (0, p["leader"]) if p["leader"] in have_it else (LISTENER_NOT_FOUND, -1)
                for index, p in cluster.partitions("topic", node).items()}
    found = {index: (p["error"], p["leader"]) for index, p in seen["topics"]["topic"].items()}
    return seen["brokers"] == have_it and seen["controller"] in have_it and found == expected


def a_listener_is_added_by_a_rolling_restart(test):
    """Through the new one a client sees the nodes that have it; others lead nothing for it."""
    cluster = test.cluster
    test.begin()
    ports = dict(zip(cluster.nodes, free_ports(len(cluster.nodes))))
    for n, (node, port) in enumerate(ports.items(), 1):
        broker = cluster[node]
        broker.stop()
        broker.overrides["listeners"] = "PLAINTEXT://%s,NEW://127.0.0.1:%d" % (broker.bootstrap,
                                                                              port)
        broker.overrides["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,NEW:PLAINTEXT"
        cluster.start([node])
        cluster.wait_for_isr("topic", 3)
        have_it = dict(list(ports.items())[:n])
        wait_until(lambda: sees_those(cluster, node, port, have_it), 10,
                   "node %d names the leaders that have the listener" % node)
    test.check()


def shake_hands(broker, port):
    """As a client that trusts the cluster's own certificates."""
    trusted = ssl.create_default_context(cafile=broker.directory + "/authority.pem")
    with socket.create_connection(("localhost", port), 20) as connection:
        trusted.wrap_socket(connection, server_hostname="localhost").close()


def the_secret_is_changed_while_all_work(test):
    """Each node is restarted with the new secret and the one before, then without that. It still
    opens the key of the cluster's certificates."""
    cluster = test.cluster
    old, new = "the secret until now", "the secret from now on"
    ports = dict(zip(cluster.nodes, free_ports(len(cluster.nodes))))
    for node, broker in cluster.nodes.items():
        broker.overrides["chronik.cluster.secret"] = old
        broker.overrides["listeners"] = "PLAINTEXT://%s,SSL://localhost:%d" % (broker.bootstrap,
                                                                               ports[node])
    test.begin()
    producer = Producer(cluster, "topic")
    try:
        for previous in (old, ""):
            for node, broker in cluster.nodes.items():
                broker.stop()
                broker.overrides["chronik.cluster.secret"] = new
                broker.overrides["chronik.cluster.secret.previous"] = previous
                cluster.start([node])
                cluster.wait_for_isr("topic", 3)
                shake_hands(broker, ports[node])
    finally:
        producer.stop()
    test.note("%d records, the longest pause %.0f ms", producer.n, producer.longest * 1000)
    if producer.refusals:
        raise Failed("refused: errors %s" % sorted(set(producer.refusals)))
    if said(cluster, "link between nodes refused"):
        raise Failed("nodes refused each other on the way")
    cluster[3].stop()
    cluster[3].overrides["chronik.cluster.secret"] = old
    cluster[3].launch()
    wait_until(lambda: "the cluster secret differs" in cluster[3].output(), 20,
               "the old secret opens nothing any more")


# ---- who has done what --------------------------------------------------------------------------


def set_config(connection, topic, name, value):
    """IncrementalAlterConfigs v0 of one setting: the error code."""
    body = struct.pack(">ib", 1, 2) + wire.string(topic) + struct.pack(">i", 1)
    body += wire.string(name) + b"\0" + wire.string(value) + b"\0"
    answer = wire.Reader(wire.request(connection, 44, 0, body))
    return answer.take("iih")[2]


def add_partitions(connection, topic, count):
    """CreatePartitions v0: the error code."""
    body = struct.pack(">i", 1) + wire.string(topic) + struct.pack(">iiib", count, -1, 10000, 0)
    answer = wire.Reader(wire.request(connection, 37, 0, body))
    answer.take("ii")
    answer.string()
    return answer.take("h")


def said(cluster, text):
    """The lines of all nodes that say it, without time."""
    return [line[25:] for broker in cluster.nodes.values()
            for line in broker.output().splitlines() if text in line]


def changes_by_clients_are_logged_once_with_their_author(test):
    cluster = test.cluster
    cluster.start()
    with cluster.connect(1) as one, cluster.connect(2) as two:
        errors = [wire.create_topic(one, "audited", 2, 2),
                  set_config(two, "audited", "retention.ms", "1000"),
                  set_config(two, "audited", "retention.ms", "2000"),
                  add_partitions(two, "audited", 3)]
        cluster.wait_for_isr("audited", 2)
        target = [node for node in cluster.nodes
                  if node not in cluster.partitions("audited")[0]["replicas"]]
        errors += wire.reassign(one, "audited", {0: target}).values()
        wait_until(lambda: cluster.partitions("audited")[0]["replicas"] == target, 20, "it moves")
        errors.append(with_changes.delete_topic(two, "audited"))
    if any(errors):
        raise Failed("errors %r" % errors)
    wait_until(lambda: said(cluster, "topic deleted"), 5, "the last one is said")
    for text in ("topic created topic=audited partitions=2 replicas=2",
                 "setting changed topic=audited name=retention.ms old=unset new=1000",
                 "setting changed topic=audited name=retention.ms old=1000 new=2000",
                 "topic has more partitions topic=audited partitions=3",
                 "reassignment begun topic=audited partition=0 to=%d" % target[0],
                 "topic deleted topic=audited"):
        lines = said(cluster, text)
        who = r" client=test address=127\.0\.0\.1:\d+ listener=PLAINTEXT$"
        if len(lines) != 1 or not re.match(r"INFO  \[api\] " + re.escape(text) + who, lines[0]):
            raise Failed("%r is said as %r" % (text, lines))
    if len(said(cluster, "a reassignment has ended topic=audited partition=0")) != 1:
        raise Failed("its end: %r" % said(cluster, "reassignment"))


# ---- metrics ------------------------------------------------------------------------------------

SERVER, RAFT = "kafka_server_replicamanager_", "kafka_server_raftmetrics_"
CONTROLLER = "kafka_controller_kafkacontroller_"
OF_TOPICS = ["messagesin", "bytesin", "bytesout", "totalproducerequests", "totalfetchrequests",
             "failedproducerequests", "failedfetchrequests"]

# What dashboards and alerts for Apache Kafka ask for: of jmx_exporter with Strimzi's rules, and of
# kafka_exporter.
ASKED_FOR = [
    *["kafka_server_brokertopicmetrics_%s_total" % name for name in OF_TOPICS],
    *[SERVER + name for name in (
        "leadercount", "partitioncount", "underreplicatedpartitions", "underminisrpartitioncount",
        "atminisrpartitioncount", "offlinereplicacount", "isrshrinks_total", "isrexpands_total",
        "failedisrupdates_total", "reassigningpartitions", "produceridcount",
        "partitionswithlatetransactionscount")],
    *["kafka_cluster_partition_" + name for name in (
        "underminisr", "atminisr", "underreplicated", "replicascount", "insyncreplicascount",
        "laststableoffsetlag")],
    *["kafka_log_log_" + name for name in (
        "size", "logstartoffset", "logendoffset", "numlogsegments")],
    "kafka_log_logmanager_offlinelogdirectorycount", "kafka_log_logmanager_logdirectoryoffline",
    "kafka_log_logflushstats_logflushrateandtimems",
    *[CONTROLLER + name for name in (
        "activecontrollercount", "activebrokercount", "fencedbrokercount", "globaltopiccount",
        "globalpartitioncount", "offlinepartitionscount", "preferredreplicaimbalancecount")],
    "kafka_controller_controllerstats_uncleanleaderelections_total",
    "kafka_controller_controllerstats_electionfromeligibleleaderreplicas_total",
    *["kafka_network_requestmetrics_" + name for name in (
        "totaltimems", "totaltimems_count", "requests_total")],
    "kafka_network_socketserver_networkprocessoravgidle_percent",
    "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
    "kafka_server_socket_server_metrics_connection_count",
    "kafka_server_socket_server_metrics_connection_creation_rate",
    "kafka_server_replicafetchermanager_maxlag",
    *[RAFT + name for name in (
        "current_leader", "current_epoch", "high_watermark", "current_state", "current_vote",
        "log_end_offset", "log_end_epoch", "commit_latency_avg", "commit_latency_max",
        "append_records_rate", "fetch_records_rate")],
    *["kafka_server_raftchannelmetrics_%s_total" % name for name in (
        "incoming_byte", "outgoing_byte", "request", "response")],
    *["kafka_coordinator_group_groupmetadatamanager_num" + name for name in (
        "groups", "groupsstable", "groupspreparingrebalance", "groupscompletingrebalance",
        "groupsempty", "groupsdead", "offsets")],
    *["kafka_coordinator_transaction_transactionmarkerchannelmanager_" + name for name in (
        "unknowndestinationqueuesize", "logappendretryqueuesize")],
    "kafka_server_kafkaserver_linux_disk_read_bytes",
    "kafka_server_kafkaserver_linux_disk_write_bytes", "kafka_server_kafkaserver_brokerstate",
    "kafka_brokers", "kafka_broker_info", "kafka_topic_partitions",
    *["kafka_topic_partition_" + name for name in (
        "current_offset", "oldest_offset", "leader", "leader_is_preferred", "replicas",
        "in_sync_replica", "under_replicated_partition")],
    *["kafka_consumergroup_" + name for name in (
        "current_offset", "current_offset_sum", "lag", "lag_sum", "members")],
    "process_cpu_seconds_total", "process_resident_memory_bytes", "process_virtual_memory_bytes",
    "process_open_fds", "process_max_fds", "process_start_time_seconds",
    "chronikd_disk_free_bytes", "chronikd_disk_total_bytes",
]


def every_series_that_dashboards_ask_for_is_there(test):
    """And of what belongs to the cluster there is one, though three nodes tell."""
    cluster = test.cluster
    test.begin()
    lag = 'kafka_consumergroup_lag{consumergroup="billing",topic="topic",partition="%d"}'
    coordinator = groups.Coordinator(cluster, "billing")
    for partition in range(PARTITIONS):
        if coordinator.ask(groups.commit, "topic", partition, 0) != groups.NONE:
            raise Failed("the group cannot commit")
    coordinator.close()

    def look():
        """A page waits a second for the ends of partitions that others lead, and the first question
        opens links to them: a slow machine tells the whole lag later."""
        pages = [broker.metrics() for broker in cluster.nodes.values()]
        there = {name.partition("{")[0] for page in pages for name in page}
        return (pages, there) if "kafka_consumergroup_lag_sum" in there else None
    pages, there = wait_until(look, 20, "the whole lag is told")
    missing = [name for name in ASKED_FOR if name not in there]
    if missing:
        raise Failed("no node has %s" % " ".join(missing))
    for name in ("kafka_brokers", 'kafka_topic_partitions{topic="topic"}',
                 *[lag % partition for partition in range(PARTITIONS)]):
        if len([page for page in pages if name in page]) != 1:
            raise Failed("%s is shown by %d nodes" % (name, len([p for p in pages if name in p])))


def a_lone_node_counts_what_the_others_led_as_offline(test):
    cluster = test.cluster
    test.begin()
    led = len(test.led_by(1, 1))
    cluster.kill_all([2, 3])
    wait_until(lambda: cluster[1].metrics()["chronikd_controller_heard"] == 0, 20, "it notices")
    metrics = cluster[1].metrics()
    found = [metrics[CONTROLLER + name] for name in (
        "offlinepartitionscount", "activebrokercount", "fencedbrokercount")]
    if found != [PARTITIONS - led, 1, 2]:
        raise Failed("it led %d of %d partitions, and counts %r" % (led, PARTITIONS, found))


# ---- a full disk --------------------------------------------------------------------------------


def a_full_disk_is_said_once_and_shown(test):
    with Disk(test.work, 200) as disk:
        broker = Chronikd(os.path.join(disk.path, "data"), test.work, test.options.binary,
                          io=test.options.io)
        try:
            broker.start()
            fill_and_free(broker, disk)
        finally:
            broker.kill()


def fill_and_free(broker, disk):
    def produce():
        with wire.connect(broker.bootstrap) as connection:
            return wire.produce(connection, "topic", 0, wire.batch(b"x"))[0]

    def free_bytes():
        return broker.metrics()['chronikd_disk_free_bytes{directory="%s"}' % broker.directory]

    def count(text):
        return broker.output().count(text)

    with wire.connect(broker.bootstrap) as connection:
        wire.create_topic(connection, "topic", 1, 1)
    ballast = disk.fill(leave=3 << 20)
    wait_until(lambda: produce() != 0, 10, "the disk is full")
    wait_until(lambda: free_bytes() < 4 << 20, 10, "it is measured")
    for _ in range(20):
        produce()
    warning = r"WARN  \[store\] the disk is full: .* free_bytes=\d+ "
    if len(re.findall(warning, broker.output())) != 1:
        raise Failed("said %d times that the disk is full" % count("the disk is full"))
    if broker.get("/readyz") != (200, "serving; the disk is full: produce requests are refused\n"):
        raise Failed("/readyz: %r" % (broker.get("/readyz"),))
    os.kill(broker.pid(), signal.SIGUSR1)
    wait_until(lambda: count("state of the disk: full=yes free_bytes="), 5, "SIGUSR1 shows it")
    os.unlink(ballast)
    wait_until(lambda: produce() == 0, 10, "there is room")
    wait_until(lambda: count("the disk has room again"), 60, "it says so")
    if broker.get("/readyz") != (200, "serving\n"):
        raise Failed("/readyz: %r" % (broker.get("/readyz"),))


def a_node_moves_to_another_address(test):
    """Only its own settings say so: those of the others still name the old one."""
    cluster = test.cluster
    test.begin()
    moves = 2
    cluster[moves].stop()
    port = cluster[moves].peers.split(",")[moves - 1].split(":")[1]
    cluster[moves].peers = cluster[moves].peers.replace(port, str(free_ports(1)[0]))
    cluster.start([moves])
    cluster.wait_for_isr("topic", 3)
    wait_until(lambda: test.led_by(moves, moves), 20, "it leads again")

    def shrinks():
        return sum(broker.metrics()["kafka_server_replicamanager_isrshrinks_total"]
                   for broker in cluster.nodes.values())
    cluster.wait_for_isr("topic", 3)
    before = shrinks()
    time.sleep(1)
    if shrinks() != before:
        raise Failed("its replicas leave the in-sync sets again and again")
    test.settle()


ALL = [
    a_node_moves_to_another_address,
    a_listener_is_added_by_a_rolling_restart,
    every_series_that_dashboards_ask_for_is_there,
    a_lone_node_counts_what_the_others_led_as_offline,
    a_full_disk_is_said_once_and_shown,
    changes_by_clients_are_logged_once_with_their_author,
    restarts_by_the_manual_never_stop_writes,
    a_stop_that_leaves_too_few_in_sync_says_so,
    the_secret_is_changed_while_all_work,
]
