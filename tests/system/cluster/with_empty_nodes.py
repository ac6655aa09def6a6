"""Scenarios in which a node loses its disk, and a supervisor starts it with its unchanged command.
Each is a function of a test (tests/system/cluster/run)."""

import contextlib
import os
import pathlib
import re
import shutil
import socket

import wire
from broker import Failed, free_ports, wait_until
from plans import Recover
from remedies import cures, follows
from with_joiners import SECRET, identity, joiner
from with_lists import ctl, expect_one_cluster, run_first_node_alone
from with_load import load_of
from with_survivors import consent_to


def invite(test, member, name="join.txt"):
    """Returns the value for --join."""
    path = os.path.join(test.work, name)
    test.tool.run(member, "invite", path)
    return ["@" + path]


def grow(test, keeps_invitation, without_port=None):
    """Grows one node to three. Returns the cluster, which has a topic."""
    cluster = test.cluster
    cluster.nodes = {node: joiner(test, str(node), []) for node in (1, 2, 3)}
    for node, broker in cluster.nodes.items():
        broker.overrides = {}
        if node == without_port:
            broker.node_port = None
        broker.start()
        if node == 1:
            invitation = invite(test, broker)
            cluster[2].members = cluster[3].members = invitation
    for broker in cluster.nodes.values():
        broker.members = invitation if keeps_invitation else []
    wait_until(lambda: len(cluster.voters()) == 3, 60, "three nodes vote")
    test.sent = {0: []}
    cluster.make_topic("topic", 1)
    test.write()
    return cluster


def wipe(broker):
    broker.kill()
    shutil.rmtree(broker.directory)


def expect_back(test, node):
    cluster = test.cluster
    cluster.wait_for([node])
    if (identity(cluster[node], "node.id") != "node.id=%d" % node or
            len({identity(broker) for broker in cluster.nodes.values()}) != 1):
        raise Failed("node %d has not returned to its cluster" % node)
    cluster.wait_for_isr("topic", 3, 60)
    cluster.wait_for_vote(node)
    test.write(1)
    test.check()


def expect_rejoin(test, node):
    """The other nodes are paused at first, so the settings alone must prevent a new cluster."""
    cluster = test.cluster
    others = [other for other in cluster.nodes if other != node]
    wipe(cluster[node])
    for other in others:
        cluster.pause(other)
    cluster[node].launch()
    wait_until(lambda: re.search("asking to join|waiting for a leader|serving",
                                 cluster[node].get("/readyz")[1]), 20, "the node has decided")
    for other in others:
        cluster.resume(other)
    expect_back(test, node)


def restart(test, node):
    test.cluster[node].stop()
    test.cluster.start([node])


def status(test, broker):
    code, said = ctl(test, broker, "status")
    return code, " ".join(said.split())


def expect_no_note(test):
    wait_until(lambda: status(test, test.cluster[1])[0] == 0, 30, "the cluster is healthy")
    said = status(test, test.cluster[1])[1]
    if "could not rejoin" in said:
        raise Failed("status says: " + said)


def is_held(broker):
    return "[node-empty]" in broker.get("/readyz")[1]


# ---- the documented settings --------------------------------------------------------------------


def every_node_rejoins_with_the_first_invitation(test):
    """The invitation has been used, and names only the first node, at an address that it leaves."""
    cluster = grow(test, keeps_invitation=True)
    restart(test, 1)
    expect_no_note(test)
    expect_rejoin(test, 1)
    with open(invite(test, cluster[1], "again.txt")[0][1:], encoding="ascii") as again, \
            open(cluster[1].members[0][1:], encoding="ascii") as first:
        if again.readlines()[-2:] != first.readlines()[-2:]:
            raise Failed("a later invitation has another cluster id or secret")
    cluster[1].node_port = free_ports(1)[0]
    restart(test, 1)
    expect_rejoin(test, 3)


def a_node_with_a_random_port_rejoins_under_its_id(test):
    """The default port for nodes is taken, as by the first node on the same machine."""
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):  # another process has the port
            stack.enter_context(socket.create_server(("127.0.0.1", 9093)))
        cluster = grow(test, keeps_invitation=True, without_port=3)
        wipe(cluster[3])
        cluster[3].start()
        expect_back(test, 3)


def recover_voters(test, node):
    """Follows the procedure for voters-lost, up to the start of the lost nodes."""
    survivor = test.cluster[node]
    n_starts = survivor.output().count("serving cluster=")
    Recover(test.options.ctl, survivor.directory).follow("consent", "voters-lost")
    wait_until(lambda: survivor.output().count("serving cluster=") > n_starts or
               not survivor.alive(), 60, "the survivor has restarted")
    if not survivor.alive():
        raise Failed("the survivor has exited: " + survivor.output()[-1000:])
    Recover(test.options.ctl, survivor).follow("elect")


def the_first_node_survives_alone_with_its_invitation(test):
    """The invitation names three voters, of which two are lost."""
    cluster = grow(test, keeps_invitation=True)
    first = cluster[1]
    first.members = invite(test, first, "later.txt")
    restart(test, 1)
    cluster.wait_for_isr("topic", 3, 60)
    for node in (2, 3):
        wipe(cluster[node])
    recover_voters(test, 1)
    cluster.start([2, 3])
    expect_back(test, 2)


def the_only_voter_moves_with_its_invitation(test):
    cluster = test.cluster
    cluster.nodes = {1: joiner(test, "1", [])}
    cluster[1].overrides = {}
    cluster[1].start()
    before = identity(cluster[1])
    cluster[1].members = invite(test, cluster[1])
    cluster[1].node_port = free_ports(1)[0]
    restart(test, 1)
    if identity(cluster[1]) != before:
        raise Failed("the node has left its cluster")


def a_snapshot_of_the_single_node_is_refused_despite_its_invitation(test):
    cluster = test.cluster
    cluster.nodes = {1: joiner(test, "1", [])}
    first, data = cluster[1], cluster[1].directory
    first.overrides = {}
    first.start()
    first.stop()
    shutil.copytree(data, data + ".snapshot")
    grow(test, keeps_invitation=True)
    first = cluster[1]
    first.members = invite(test, first, "later.txt")
    wipe(first)
    os.rename(data + ".snapshot", data)
    first.ends_with(78, "[voter-outdated]")
    if "Omit --join" in first.output():
        raise Failed("the node advises to serve with the outdated metadata")
    Recover(test.options.ctl, data).follow("consent", "voter-outdated")
    first.launch()
    expect_back(test, 1)


def needless_new_metadata_is_refused_despite_the_invitation(test):
    """The operator has consented to new metadata, although the other voters have the metadata."""
    cluster = grow(test, keeps_invitation=False)
    first, invitation = cluster[1], invite(test, cluster[2], "later.txt")
    first.stop()
    shutil.rmtree(os.path.join(first.directory, "raft"))
    first.flags = ["--accept-loss"]
    first.launch()
    wait_until(lambda: "missing: 2, 3" in first.output(), 30, "the node waits for the others")
    first.stop()
    first.flags, first.members = [], invitation
    first.ends_with(78, "[voter-outdated]")


@cures("metadata-missing")
def invited_nodes_lose_all_copies_of_the_metadata(test):
    cluster = grow(test, keeps_invitation=True)
    invitation, before = cluster[1].members, identity(cluster[1])
    cluster.wait_for_isr("topic", 3, 60)
    cluster.kill_all()
    for broker in cluster.nodes.values():
        shutil.rmtree(os.path.join(broker.directory, "raft"))
        broker.launch()
    for broker in cluster.nodes.values():
        wait_until(lambda: "#all-copies-of-the-metadata" in broker.get("/readyz")[1], 20,
                   "node %s names the procedure" % broker.name)
    cluster.kill_all()
    peers = ",".join("%d@127.0.0.1:%d" % (node, cluster[node].node_port) for node in cluster.nodes)
    for node, broker in cluster.nodes.items():
        broker.members, broker.node_id = [], node
        broker.overrides = {"controller.quorum.voters": peers, "chronik.recovery.wait": "true"}
        broker.launch()
    for broker in cluster.nodes.values():
        Recover(test.options.ctl, broker.directory).problem("metadata-missing")
    for broker in cluster.nodes.values():
        consent_to(broker, "metadata-missing")
    expect_back(test, 1)
    cluster[1].members = invitation
    restart(test, 1)
    expect_back(test, 1)
    if identity(cluster[1]) != before:
        raise Failed("the cluster has another id than its invitation")


def an_invitation_leaves_the_configured_secret_file_in_use(test):
    """The settings come before the flag, as those of a properties file do."""
    path = os.path.join(test.work, "secret")
    with open(path, "w", encoding="ascii") as file:
        file.write("the secret of the first node\n")
    test.cluster.nodes = {1: joiner(test, "1", [])}
    first = test.cluster[1]
    first.overrides, first.flags = {}, ["--override", "chronik.cluster.secret.file=" + path]
    first.start()
    first.members = invite(test, first)
    restart(test, 1)
    with open(invite(test, first, "again.txt")[0][1:], encoding="ascii") as again:
        if "=the secret of the first node\n" not in again.read():
            raise Failed("the second invitation lacks the secret")


def nodes_with_seeds_in_their_settings_rejoin(test):
    """The first node gets the same seeds as the other nodes when they have joined."""
    cluster = test.cluster
    cluster.nodes = {node: joiner(test, str(node), []) for node in (1, 2, 3)}
    seeds = ",".join("127.0.0.1:%d" % broker.node_port for broker in cluster.nodes.values())
    cluster[1].start()
    for broker in cluster.nodes.values():
        broker.overrides["controller.quorum.bootstrap.servers"] = seeds
        if not broker.alive():
            broker.start()
    test.sent = {0: []}
    cluster.make_topic("topic", 1)
    for node in (1, 2):
        wait_until(lambda: len(cluster.voters()) == 3, 60, "three nodes vote")
        expect_rejoin(test, node)
    expect_no_note(test)


# ---- existing clusters --------------------------------------------------------------------------


@follows("NAME_MEMBERS", "KEEP_SECRET")
def status_gives_the_lines_with_which_nodes_rejoin(test):
    cluster = grow(test, keeps_invitation=False)
    for node in (2, 3):
        restart(test, node)
    wait_until(lambda: status(test, cluster[1])[0] == 0, 30, "the notes leave the cluster healthy")
    said = status(test, cluster[1])[1]
    seeds = re.search(r"(controller\.quorum\.bootstrap\.servers)=([\d.:,]+)", said)
    for node, broker in cluster.nodes.items():
        if "node %d could not rejoin with an empty disk" % node not in said:
            raise Failed("status has no note about node %d: %s" % (node, said))
        stored = re.search(r"only in (\S+/data\.%d/[\w-]+)" % node, said)[1]
        broker.overrides = {seeds[1]: seeds[2], "chronik.cluster.secret.file":
                            shutil.copy(stored, os.path.join(test.work, "secret.%d" % node))}
        restart(test, node)
    expect_no_note(test)
    for node in (1, 2):
        expect_rejoin(test, node)


@follows("LIST_VOTERS")
def status_gives_the_list_with_which_the_first_node_rejoins(test):
    run_first_node_alone(test, "nodes", SECRET)
    cluster = test.cluster
    cluster.start([2, 3])
    expect_one_cluster(test, identity(cluster[1]))
    with cluster.connect(1) as connection:
        wire.reassign(connection, "topic", {0: [1, 2, 3]})
    cluster.wait_for_isr("topic", 3)
    said = status(test, cluster[1])[1]
    if re.findall(r"node (\d) could not rejoin", said) != ["1"]:
        raise Failed("status says: " + said)
    cluster[1].peers = re.search(r"controller\.quorum\.voters=([\d.:,@]+)", said)[1]
    restart(test, 1)
    expect_no_note(test)
    for node in (1, 2):
        expect_rejoin(test, node)


# ---- nodes without the settings -----------------------------------------------------------------


def lose_disk_under_load(test, load, victim):
    """Producers run, and new producers know only the victim. The victim starts twice."""
    load.start(idempotent=3, rate=100)
    load.wait_for_progress()
    running, load.clients = load.clients, []
    everyone, load.bootstrap = load.bootstrap, victim.bootstrap
    try:
        wipe(victim)
        for _ in range(2):
            victim.kill()
            victim.launch()
            load.start(count=5, timeout_ms=1000)
            wait_until(lambda: is_held(victim) or victim.serves(), 20, "the node has decided")
            load.wait()
    finally:
        load.clients += running
        load.bootstrap = everyone
    load.wait_for_progress()
    load.finish()


def expect_no_records_astray(test, node):
    cluster = grow(test, keeps_invitation=False)
    victim, member = cluster[node], cluster[2]
    load = load_of(test, cluster.bootstrap, "load", 3)
    load.create_topic(replication=3)
    try:
        lose_disk_under_load(test, load, victim)
    finally:
        load.abandon()
    load.bootstrap = member.bootstrap
    load.read()
    test.note("%s", load.judge()[0])

    for broker, code in (victim, 69), (member, 3):
        found, said = status(test, broker)
        if found != code or "is empty" not in said or "--join @FILE" not in said:
            raise Failed("status ends with %d on node %s: %s" % (found, broker.name, said))
    Recover(test.options.ctl, victim.directory).problem("node-empty")
    Recover(test.options.ctl, member).problem("node-empty")
    victim.members = invite(test, member)
    restart(test, node)
    expect_back(test, node)


@cures("node-empty")
def an_empty_first_node_takes_no_records(test):
    expect_no_records_astray(test, 1)


def an_empty_joined_node_takes_no_records(test):
    expect_no_records_astray(test, 3)


def start_unseen(test, node):
    """Starts the node with an empty disk while the members cannot call."""
    others = [other for other in test.cluster.nodes if other != node]
    for other in others:
        test.cluster.pause(other)
    wipe(test.cluster[node])
    test.cluster[node].start()
    return others


def a_late_call_ends_an_unused_cluster_for_good(test):
    """The node still waits when its callers are gone, until the operator deletes the file."""
    cluster = grow(test, keeps_invitation=False)
    victim = cluster[3]
    for other in start_unseen(test, 3):
        cluster.resume(other)
    wait_until(lambda: is_held(victim), 20, "the node gives up its cluster")
    cluster.kill_all()
    victim.launch()
    wait_until(lambda: is_held(victim), 20, "the node remembers the call")
    called = re.search(r"delete (\S+), and restart", victim.get("/readyz")[1])[1]
    os.remove(called)
    restart(test, 3)


@cures("two-clusters")
def an_unproven_caller_stops_no_cluster_that_is_in_use(test):
    """Both sides report the conflict, and the remedy copies the records."""
    cluster = grow(test, keeps_invitation=False)
    victim, member = cluster[1], cluster[2]

    def produce(value):
        with wire.connect(victim.bootstrap) as connection:
            return wire.produce(connection, "astray", 0, wire.batch(value))[0] == 0

    others = start_unseen(test, 1)
    with wire.connect(victim.bootstrap) as connection:
        wire.create_topic(connection, "astray", 1, 1)
    wait_until(lambda: produce(b"0"), 20, "the second cluster is in use")
    for other in others:
        cluster.resume(other)
    for value in (b"1", b"2"):
        for broker in (victim, member):
            wait_until(lambda: "there are two clusters" in status(test, broker)[1], 30,
                       "the status of node %s names the conflict" % broker.name)
        if not victim.serves() or not produce(value) or "abandoned" in victim.output():
            raise Failed("the calls have stopped a cluster that is in use")
        restart(test, 1)
    Recover(test.options.ctl, member).problem("two-clusters")

    test.tool.run(member, "topic", "copy", "astray", "astray", "--from", victim.bootstrap)
    victim.stop()
    os.rename(victim.directory, victim.directory + ".aside")
    victim.members = invite(test, member)
    victim.launch()
    expect_back(test, 1)
    if cluster.values("astray", 0) != [b"0", b"1", b"2"]:
        raise Failed("the records of the second cluster are missing")


def lose_the_only_voter(test, is_invited=False):
    """The observer joins a cluster that is still unused, which must not count as a call."""
    cluster = test.cluster
    cluster.nodes = {node: joiner(test, str(node), []) for node in (1, 2)}
    if is_invited:
        cluster[1].overrides = cluster[2].overrides = {}
    cluster[1].start()
    cluster[2].members = ["127.0.0.1:%d" % cluster[1].node_port]
    if is_invited:
        cluster[1].members = cluster[2].members = invite(test, cluster[1])
    cluster[2].start()
    if "abandoned" in cluster[1].output():
        raise Failed("a joining node has stopped its own cluster")
    test.sent = {0: []}
    cluster.make_topic("topic", 1, 2)
    test.write()
    wipe(cluster[1])
    wait_until(lambda: "no contact with the controller" in cluster[2].output(), 30, "it is alone")
    return cluster


def the_only_voter_founds_nothing_while_its_observer_calls(test):
    """The observer proves the secret, but cannot admit the node. Its first call may come late."""
    cluster = lose_the_only_voter(test)
    voter = cluster[1]
    voter.launch()
    wait_until(lambda: is_held(voter) or voter.serves(), 20, "the node has decided")
    if not is_held(voter):
        raise Failed("the empty voter has founded a second cluster")
    for other in start_unseen(test, 1):
        cluster.resume(other)
    wait_until(lambda: is_held(voter), 20, "the node gives up its cluster after a late call")


def the_only_voter_rejoins_after_its_observer_has_recovered(test):
    cluster = lose_the_only_voter(test, is_invited=True)
    cluster[1].launch()
    wait_until(lambda: "#all-copies-of-the-metadata" in cluster[1].get("/readyz")[1], 20,
               "the empty voter names the procedure")
    cluster.kill_all()
    address = "127.0.0.1:%d" % cluster[2].node_port
    invitation = pathlib.Path(cluster[1].members[0][1:])
    cluster[2].members, cluster[2].node_id = [], 2
    cluster[2].overrides = {"controller.quorum.voters": "2@" + address}
    cluster[2].launch()
    consent_to(cluster[2], "metadata-missing")
    invitation.write_text(re.sub(r"(?m)(?<=servers=).*", address, invitation.read_text()))
    cluster[1].launch()
    cluster.wait_for([1, 2])
    if identity(cluster[1]) != identity(cluster[2]):
        raise Failed("the former voter has not returned to its cluster")
    test.check()


ALL = [
    every_node_rejoins_with_the_first_invitation,
    a_node_with_a_random_port_rejoins_under_its_id,
    the_first_node_survives_alone_with_its_invitation,
    the_only_voter_moves_with_its_invitation,
    a_snapshot_of_the_single_node_is_refused_despite_its_invitation,
    needless_new_metadata_is_refused_despite_the_invitation,
    invited_nodes_lose_all_copies_of_the_metadata,
    an_invitation_leaves_the_configured_secret_file_in_use,
    nodes_with_seeds_in_their_settings_rejoin,
    status_gives_the_lines_with_which_nodes_rejoin,
    status_gives_the_list_with_which_the_first_node_rejoins,
    an_empty_first_node_takes_no_records,
    an_empty_joined_node_takes_no_records,
    a_late_call_ends_an_unused_cluster_for_good,
    an_unproven_caller_stops_no_cluster_that_is_in_use,
    the_only_voter_founds_nothing_while_its_observer_calls,
    the_only_voter_rejoins_after_its_observer_has_recovered,
]
