"""Scenarios of histories_test: plans, consent, and nodes that wait for them."""

from __future__ import annotations

import itertools
import shutil

import wire
from broker import wait_until
from forks import IMPATIENT
from history_case import ALL, Case, expect, expect_refusal, remove_token, scenario
from remedies import cures
from rollbacks import elect_controllers, snapshot

WAITS = {"chronik.recovery.wait": "true"}


def expect_no_plan(case: Case) -> None:
    wait_until(lambda: not [path for name in ("plan", "consent", "accepted")
                            for path in case.work.glob("?.?/chronik-" + name)],
               30, "plans and consent are removed")


def replace_disk(case: Case, node: int) -> None:
    case.cluster[node].stop()
    shutil.rmtree(case.dir("a", node))
    case.cluster.start([node])
    case.cluster.wait_for_vote(node)
    case.cluster.wait_for_isr("t", 3)


@scenario
def consent_applies_to_one_incident(case: Case) -> None:
    node = case.start("am")
    case.cluster.make_topic("wide", 30, 1)
    used = "0" * 16
    for _ in range(2):
        node.stop()
        shutil.rmtree(case.dir("a"))
        expect_refusal(node, "[directory-missing]")
        (case.dir("a") / "chronik-consent").write_text(used)
        expect_refusal(node, "[directory-missing]")
        losses = case.plan("directory-missing")["loss"]
        expect(losses == ["t 0 0", "t 1 0"] + ["wide %d 0" % i for i in range(30)], losses)
        case.consent("directory-missing")
        used = (case.dir("a") / "chronik-consent").read_text()
        node.start()
        case.written["t"] = []
        case.check()
        expect_no_plan(case)


@scenario
@cures("directory-older")
def waiting_node_goes_on_with_consent(case: Case) -> None:
    node = case.start("am", **WAITS)
    case.copy("a")
    case.write("t")
    node.kill()
    case.swap("a")
    node.launch()
    plan = case.plan("directory-older")
    status, text = node.get("/readyz")
    expect(status == 503 and "[directory-older]" in text and plan["id"][0] in text, text)
    expect(all(line in node.output() for line in text.splitlines()[1:]), "the log differs")
    expect(node.get("/livez")[0] == 200, "the node is not alive")
    case.consent("directory-older")
    case.cluster.wait_for([1])
    case.written["t"].pop()
    expect(plan["loss"] == ["t %d %d" % (i, len(case.cluster.values("t", i))) for i in (0, 1)],
           plan)
    case.check()


@scenario
def waiting_node_quotes_a_damaged_file_as_text(case: Case) -> None:
    node = case.start("a", **WAITS)
    node.stop()
    file = case.dir("a") / "meta.properties"
    file.write_bytes(file.read_bytes().replace(b"cluster.id=", b"cluster.id=x\xf9\x1b"))
    node.launch()
    wait_until(lambda: "cluster x??" in node.get("/readyz")[1], 30, "/readyz names the cluster id")


@scenario
@cures("directory-unmounted", "metadata-missing")
def waiting_node_goes_on_when_its_disk_is_mounted(case: Case) -> None:
    for name in "am":
        case.mount(name)
    node = case.start("am", **WAITS)
    for name, problem in (("a", "directory-unmounted"), ("m", "metadata-missing")):
        node.kill()
        case.unmount(name)
        node.launch()
        case.plan(problem)
        case.mount(name)
        case.cluster.wait_for([1])
        case.check()
        expect_no_plan(case)


@scenario
def serving_node_has_a_plan_for_its_offline_directory(case: Case) -> None:
    node = case.start("ab")
    node.stop()
    case.swap("b")
    node.start()
    expect(len(case.plan("directory-missing")["loss"]) == 1, "the plan has other partitions")
    case.consent("directory-missing")
    expect_no_plan(case)
    case.cluster.wait_for([1])
    case.write("t")


@scenario
@cures("directory-removed")
def removed_directory_is_listed_again(case: Case) -> None:
    node = case.start("ab", ALL)
    with case.cluster.connect(1) as connection:
        expect(wire.create_topic(connection, "pair", [[1, 2]] * 4, -1) == 0, "no topic")
    case.cluster.wait_for_isr("pair", 2)
    for partition in range(4):
        case.cluster.produce("pair", partition, b"record")
    for stopped in (2, 1):
        case.cluster[stopped].stop()
    case.use("a")
    expect_refusal(node, "[directory-removed]")
    case.plan("directory-removed")
    case.use("ab")
    case.cluster.start([1, 2])
    case.check()


@scenario
def lost_voters_are_recovered_by_plans(case: Case) -> None:
    case.start("a", ALL, **WAITS)
    cluster = case.cluster
    cluster.wait_for_isr("t", 3)
    cluster.kill_all([2, 3])
    case.plan("voters-lost")
    cluster.start([2, 3])
    expect_no_plan(case)
    cluster.kill_all([2, 3])
    for node in (2, 3):
        case.swap("a", node)
        cluster[node].launch()
    case.consent("voters-lost")
    case.consent_until_all_serve("directory-missing")
    case.check()
    expect_no_plan(case)


def lose_all_metadata_after_replaced_disks(case: Case) -> None:
    case.start("a", ALL, **WAITS)
    for node in (2, 3):
        replace_disk(case, node)
    case.cluster.kill_all()
    for node in ALL:
        shutil.rmtree(case.dir("a", node) / "raft")


@scenario
def lost_metadata_is_recovered_by_plans(case: Case) -> None:
    lose_all_metadata_after_replaced_disks(case)
    for node in ALL:
        case.cluster[node].launch()
    case.consent_until_all_serve("metadata-missing", "directory-foreign")
    case.check()


@scenario
def stale_list_of_voters_does_not_stall_accept_loss(case: Case) -> None:
    lose_all_metadata_after_replaced_disks(case)
    case.accept_loss(*ALL)
    case.check()


@scenario
def two_snapshots_from_before_a_disk_replacement_are_recovered(case: Case) -> None:
    case.start("a", ALL, **WAITS, **{"chronik.voter.start.wait.ms": 3600000})
    for node in (1, 2):
        snapshot(case, node)
    replace_disk(case, 3)
    case.write("t")
    case.write("later")
    case.cluster.kill_all()
    for node in (1, 2):
        case.swap("a", node)
    for node in ALL:
        case.cluster[node].launch()
    case.consent("voters-lost", 3)
    case.consent_until_all_serve("voter-outdated", "directory-older")
    case.check()


@scenario
def old_disk_of_a_founder_rejoins_a_starting_cluster(case: Case) -> None:
    case.start("a", ALL)
    case.copy("a")
    replace_disk(case, 1)
    case.write("t")
    for node in ALL:
        case.cluster[node].stop()
    case.swap("a")
    case.cluster.start()
    case.cluster.wait_for_vote(1)
    case.check()


@scenario
def killed_node_starts_from_a_copy_of_its_volume(case: Case) -> None:
    case.mount("a")
    node = case.start("a", ALL)
    node.kill()
    case.unmount("a")
    shutil.copytree(case.dir("a-disk"), case.dir("a"), dirs_exist_ok=True)
    case.cluster.start([1])
    case.check()


@scenario
@cures("directory-moved")
def copied_volume_with_only_copies_gets_the_true_reason(case: Case) -> None:
    case.mount("a")
    node = case.start("a")
    node.kill()
    case.unmount("a")
    shutil.copytree(case.dir("a-disk"), case.dir("a"), dirs_exist_ok=True)
    expect_refusal(node, "[directory-moved]")
    case.consent("directory-moved")
    node.start()
    case.check()


@scenario
def staggered_snapshots_start_in_any_order(case: Case) -> None:
    """Two nodes serve before the last node starts."""
    case.start("a", ALL, **IMPATIENT, **{"broker.session.timeout.ms": 6000})
    cluster = case.cluster
    for node in ALL:
        if node == 3:
            elect_controllers(case)
        index = cluster[node].metrics()["chronikd_raft_applied_index"]
        case.write("before-%d" % node)
        case.write("t")
        case.wait_for_stamp(node, index)
        snapshot(case, node)
    written = case.written
    for first in itertools.combinations(ALL, 2):
        cluster.kill_all()
        for node in ALL:
            shutil.rmtree(case.dir("a", node))
            shutil.copytree(case.dir("a-other", node), case.dir("a", node))
            remove_token(case.dir("a", node))
        cluster.start(first)
        cluster.start(set(ALL) - set(first))
        cluster.wait_for_isr("t", 3)
        for topic, values in written.items():
            wait_until(lambda: cluster.partitions(topic), 30, topic + " exists")
            wait_until(lambda: all(value in cluster.values(topic, 0) or value in case.strays(3)
                                   for value in values), 30, topic + " is served or kept")
        expect(not any(written["before-1"][0] in case.strays(node) for node in ALL),
               "a log that all snapshots share was set aside")
