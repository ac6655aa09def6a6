"""Scenarios of who votes on the metadata. Each is a function of a test
(tests/system/cluster/run)."""

import os
import re
import shutil
import socket

import kafka_tools
import wire
from broker import Failed, wait_until
from cluster import Cluster
from with_joiners import SECRET, join, replicate


def voters(cluster, node):
    with cluster.connect(node) as connection:
        return sorted(wire.quorum(connection)[1])


def wait_for_voters(cluster, fits, what):
    """Until every node that runs says so."""
    for node in cluster.running():
        wait_until(lambda: fits(voters(cluster, node)), 30, "%s, says node %d" % (what, node))


def a_dead_voter_is_replaced(test):
    """Each voter in turn, the controller among them, while records are written."""
    cluster = test.cluster
    for broker in cluster.nodes.values():
        broker.overrides.update(SECRET)
    test.begin()
    with cluster.connect(1) as connection:
        error, message = wire.set_broker_config(connection, "", "chronik.voter.replace.ms", "500")
    if error:
        raise Failed("setting chronik.voter.replace.ms: %s" % message)
    born = list(cluster.nodes)
    join(test, 2)
    replicate(test, sorted(cluster.nodes))
    writer = test.writer(0)
    for victim in born:
        before = voters(cluster, victim)
        if victim not in before:
            raise Failed("node %d has lost its vote while it lived: %r vote" % (victim, before))
        cluster[victim].kill()
        wait_for_voters(cluster, lambda now, victim=victim: len(now) == 3 and victim not in now,
                        "another node votes instead of node %d" % victim)
        writer.wait_for_more()
        cluster.start([victim])
        wait_for_voters(cluster, lambda now, victim=victim: len(now) == 3 and victim not in now,
                        "node %d came back without its vote" % victim)
        cluster.wait_for_isr("topic", len(cluster.nodes), 60)
        if not any("no longer votes on the metadata" in node.output()
                   for node in cluster.nodes.values()):  # whoever was the controller then
            raise Failed("no controller says that a node has lost its vote")
    test.note("longest gap between acknowledgements %.0f ms", writer.stop())
    chosen = voters(cluster, born[0])
    cluster.kill_all()
    cluster.start()
    wait_for_voters(cluster, lambda now: now == chosen, "%r vote after a restart of all" % chosen)
    cluster.wait_for_isr("topic", len(cluster.nodes), 60)
    test.write()
    test.check()


def a_wiped_node_is_ready_when_it_votes(test):
    """A rolling restart stops the next node as soon as systemd or /readyz reports this one."""
    cluster = test.cluster
    test.begin()
    wiped = cluster[3]
    for asks_systemd in (True, False):
        wiped.kill()
        shutil.rmtree(wiped.directory)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            name = "chronikd-test-%d" % wiped.port
            systemd.bind("\0" + name)
            systemd.settimeout(60)
            wiped.inside = ["env", "NOTIFY_SOCKET=@" + name]
            wiped.launch()
            if asks_systemd:
                while systemd.recv(100) != b"READY=1":
                    pass
            else:
                cluster.wait_for([3])
        cluster[1].kill()
        wait_until(lambda: cluster.controller() in (2, 3), 30, "two nodes have a controller")
        cluster.start([1])
        cluster.wait_for([3])
        wait_until(lambda: re.search(r"this node votes.* ready[:,] ", wiped.output(), re.S), 30,
                   "the log has the vote, and then that the node is ready")
        cluster.wait_for_isr("topic", 3, 60)
    test.write()
    test.check()


def the_third_node_is_ready_when_three_vote(test):
    test.cluster = cluster = Cluster(test.work, test.options.binary, ids=(1,), io=test.options.io,
                                     overrides=SECRET)
    cluster.start()
    join(test, 1)
    join(test, 1)
    cluster[1].kill()
    wait_until(lambda: cluster.controller() in (2, 3), 30, "the new nodes have a controller")


def metadata_names_a_broker_while_there_is_no_controller(test):
    cluster = test.cluster
    cluster.start()
    cluster[2].kill()
    cluster[3].kill()
    wait_until(lambda: cluster.controller() == -1, 30, "there is no controller")
    seen = cluster.metadata(1)
    if seen["controller"] not in seen["brokers"]:
        raise Failed("Metadata says %r" % seen)


def kafkas_tools_choose_voters(test):
    """Optional: needs Java and Kafka's jars. add-controller reads the file of the new node."""
    kafka_tools.require()
    cluster = test.cluster
    for broker in cluster.nodes.values():
        broker.overrides.update(SECRET)
    test.begin()
    new, = join(test, 1)
    file = os.path.join(test.work, "controller.properties")
    with open(file, "w", encoding="ascii") as out:
        out.write(CONTROLLER_PROPERTIES % (new, cluster[new].node_port, cluster[new].directory))

    def tool(*arguments, fails=False):
        return kafka_tools.tool("org.apache.kafka.tools.MetadataQuorumCommand",
                                "--bootstrap-server", cluster[2].bootstrap, *arguments, fails=fails)

    def expect_said(out, text):
        if text not in out:
            raise Failed("'%s' is not in\n%s" % (text, out))

    expect_said(tool("--command-config", file, "add-controller"), "Added controller %d" % new)
    if new not in voters(cluster, new):
        raise Failed("node %d was added, and does not vote" % new)
    wait_until(lambda: len(voters(cluster, new)) == 3, 10, "another one gives up its vote")
    expect_said(tool("--command-config", file, "add-controller", fails=True),
                "DuplicateVoterException")
    out = tool("describe", "--replication")
    directories = dict(re.findall(r"^(\d+) *\t([\w-]{22})\t", out, re.M))
    leaves = next(node for node in voters(cluster, new) if node != new)
    remove = ("remove-controller", "-i", leaves, "-d", directories[str(leaves)])
    expect_said(tool(*remove, "--unregister"), "Removed KRaft controller %d" % leaves)
    expect_said(tool(*remove, fails=True), "VoterNotFoundException")
    for node in cluster.nodes:
        wait_until(lambda: len(voters(cluster, node)) == 3 and
                   leaves not in voters(cluster, node), 10, "three others vote")
    test.write()
    test.check()


CONTROLLER_PROPERTIES = """process.roles=broker,controller
node.id=%d
controller.listener.names=CONTROLLER
listeners=CONTROLLER://127.0.0.1:%d
log.dirs=%s
"""


ALL = [
    a_dead_voter_is_replaced,
    a_wiped_node_is_ready_when_it_votes,
    the_third_node_is_ready_when_three_vote,
    metadata_names_a_broker_while_there_is_no_controller,
    kafkas_tools_choose_voters,
]
