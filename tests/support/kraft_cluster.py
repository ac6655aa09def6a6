"""The settings and directories of an Apache Kafka cluster, and the chronikd nodes that replace it.

The directories are filled by a real Kafka, or by write_directory()."""

import base64
import pathlib
import struct
import subprocess

import wire
from broker import Chronikd, Failed, free_ports, wait_until
from sites import Chronikctl

CLUSTER_ID = "AAAAAAAAAAAAAAAAAAAAAQ"
TOPIC_RECORD, PARTITION_RECORD, VOTERS_RECORD = 2, 3, 6
CONTROL_BATCH = 32


class Successor(Chronikd):
    """A node that starts on Kafka's properties file, with the additions of from-kafka.md."""

    def __init__(self, work, binary, node_id):
        super().__init__(str(work / ("data-%d" % node_id)), work, binary, node_id=node_id)
        self.name = "chronikd-%d" % node_id
        self.properties = work / ("server-%d.properties" % node_id)
        self.controller_port, = free_ports(1)
        self.overrides = {"chronik.cluster.secret": "the secret of this test's cluster",
                          "chronik.admin.listener": "%s:%d" % (self.host, self.admin_port)}

    def command(self):
        return [self.binary, str(self.properties), *self.flags,
                *("--override=%s=%s" % item for item in self.overrides.items())]


def compact(data):
    return bytes([len(data) + 1]) + data


def compact_ids(ids):
    return struct.pack(">B%di" % len(ids), len(ids) + 1, *ids)


def uuid_of(name):
    return name.encode().ljust(16, b".")


def uuid_text(name):
    return base64.urlsafe_b64encode(uuid_of(name)).decode().rstrip("=")


def stored_batch(offset, values, key=None, attributes=0):
    """Returns a batch as a leader in epoch 1 has stored it."""
    rest = struct.pack(">h", attributes) + wire.batch_of([(key, v, ()) for v in values])[23:]
    return struct.pack(">qiibI", offset, 9 + len(rest), 1, 2, wire.crc32c(rest)) + rest


def values_of(topic, partition):
    return [b"%s-%d %d" % (topic.encode(), partition, i) for i in range(3)]


def write_log(directory, batches):
    directory.mkdir(parents=True)
    (directory / ("%020d.log" % 0)).write_bytes(batches)


class KraftCluster:
    """A node that is in both `controllers` and `brokers` has both roles."""

    def __init__(self, options, controllers, brokers, dynamic=False):
        self.controllers, self.brokers, self.dynamic = controllers, brokers, dynamic
        self.tool = Chronikctl(options.ctl, options.work)
        self.nodes = {i: Successor(pathlib.Path(options.work), options.binary, i)
                      for i in {*controllers, *brokers}}
        for node in self.nodes.values():
            self.write_properties(node)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self.nodes.values():
            node.kill()

    def write_properties(self, node):
        listeners = {"broker": "PLAINTEXT://" + node.bootstrap,
                     "controller": "CONTROLLER://127.0.0.1:%d" % node.controller_port}
        roles = (["broker"] * (node.node_id in self.brokers)
                 + ["controller"] * (node.node_id in self.controllers))
        voters = {i: "127.0.0.1:%d" % self.nodes[i].controller_port for i in self.controllers}
        settings = {"process.roles": ",".join(roles), "node.id": node.node_id,
                    "listeners": ",".join(listeners[role] for role in roles),
                    "controller.listener.names": "CONTROLLER",
                    "log.dirs" if "broker" in roles else "metadata.log.dir": node.directory}
        if self.dynamic:
            settings["controller.quorum.bootstrap.servers"] = ",".join(voters.values())
        else:
            settings["controller.quorum.voters"] = ",".join("%d@%s" % v for v in voters.items())
        node.properties.write_text("".join("%s=%s\n" % item for item in settings.items()))
        if len(roles) == 1:  # a broker would otherwise be called at port 9093, which tests share
            node.overrides["listeners"] = ",".join(listeners.values())

    def metadata_log(self, topics):
        records = []
        for topic, partitions in topics.items():
            records.append(bytes([1, TOPIC_RECORD, 0]) + compact(topic.encode()) + uuid_of(topic))
            records += [struct.pack(">3bi", 1, PARTITION_RECORD, 0, index) + uuid_of(topic)
                        + compact_ids(replicas) * 2 + compact_ids([]) * 2
                        + struct.pack(">3i", replicas[0], 1, 1)
                        for index, replicas in enumerate(partitions)]
        log = stored_batch(0, [record + b"\0" for record in records])
        # A dynamic quorum has grown by one voter at a time.
        for n in range(len(self.controllers) * self.dynamic):
            voters = struct.pack(">hB", 0, n + 2)
            for i in self.controllers[:n + 1]:
                voters += struct.pack(">i16sB", i, uuid_of(str(i)), 2) + compact(b"CONTROLLER")
                voters += compact(b"127.0.0.1")
                voters += struct.pack(">Hxhhxx", self.nodes[i].controller_port, 0, 1)
            log += stored_batch(len(records) + n, [voters + b"\0"],
                                struct.pack(">hh", 0, VOTERS_RECORD), CONTROL_BATCH)
        return log

    def write_directory(self, node_id, topics):
        """`topics` maps each name to the replicas of its partitions, which are all in the ISR. The
        topic "empty" gets no records."""
        root = pathlib.Path(self.nodes[node_id].directory)
        write_log(root / "__cluster_metadata-0", self.metadata_log(topics))
        (root / "meta.properties").write_text(
            "version=1\nnode.id=%d\ncluster.id=%s\ndirectory.id=%s\n"
            % (node_id, CLUSTER_ID, uuid_text(str(node_id))))
        for topic, partitions in topics.items():
            for index in (i for i, replicas in enumerate(partitions) if node_id in replicas):
                log = root / ("%s-%d" % (topic, index))
                write_log(log, stored_batch(0, values_of(topic, index)) * (topic != "empty"))
                (log / "partition.metadata").write_text("version: 0\ntopic_id: " + uuid_text(topic))

    def launch(self, ids):
        for i in ids:
            self.nodes[i].launch()
            self.wait(lambda i=i: self.nodes[i].get("/livez")[0] == 200, "node %d runs" % i)

    def running(self):
        return [node for node in self.nodes.values() if node.process is not None]

    def wait(self, condition, what):
        def checked():
            for node in self.running():
                if not node.alive():
                    raise Failed("%s has ended:\n%s" % (node.name, node.output()[-2000:]))
            return condition()
        return wait_until(checked, 20, what, 0.1)

    def await_missing(self, ids):
        """Returns the controller when it names exactly these nodes. No node may serve."""
        words = "from Apache Kafka: %s." % ", ".join(map(str, ids))
        found = self.wait(lambda: [n for n in self.running() if words in n.get("/readyz")[1]],
                          "the controller waits for %s" % ids)
        assert not any(node.serves() for node in self.running())
        return found[0]

    def await_serving(self):
        self.wait(lambda: all(node.serves() for node in self.running()), "all nodes serve")

    def run(self, *arguments):
        return self.tool.run(self.nodes[self.brokers[0]], *arguments, code=None,
                             stderr=subprocess.STDOUT).stdout

    def recover(self, properties, *flags, code=0):
        return self.tool.run(None, "recover", properties, *flags, code=code, seconds=None)

    def partitions(self):
        with wire.connect(self.nodes[self.brokers[0]].bootstrap) as connection:
            return {(topic, index): partition
                    for topic, partitions in wire.metadata(connection)["topics"].items()
                    for index, partition in partitions.items()}

    def await_full_isr(self):
        self.wait(lambda: all(len(p["isr"]) == len(p["replicas"]) and p["leader"] >= 0
                              for p in self.partitions().values()), "all replicas are in the ISR")

    def ask_leader(self, key, request):
        """Calls request(connection, topic, partition), again if the leader changes meanwhile."""
        def attempt():
            leader = self.nodes.get(self.partitions()[key]["leader"])
            if leader is None:
                return None
            with wire.connect(leader.bootstrap) as connection:
                try:
                    return [request(connection, *key)]
                except AssertionError as error:
                    print(key, error)
                    return None
        return self.wait(attempt, "the leader of %s-%d answers" % key)[0]

    def strays(self):
        return [path for node in self.nodes.values()
                for path in pathlib.Path(node.directory).glob("*-stray")]
