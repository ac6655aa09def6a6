"""An operator who does what the messages say, and nothing else.

Commands and flags are taken as printed. ACTS has the sentences that ask for work on a machine. An
act returns False if it is impossible or done already; then the next remedy has its turn."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

from .judge import Message, Observation, Violation, check_cure, check_health, check_records
from .machine import Machine
from .sequence import Layout
from .site import BUCKET, LOOKS_MIN, Cluster

ADVICE = ("copies", "restorable", "level", "disk-growth", "clients", "reassigning", "balance",
          "spare-replicas")
LOSSY = re.compile(r"--accept-loss|--unclean|--restore-partial|stray drop|topic trim|"
                   r"partition repair|drop-strays|remote accept|delete.on.disable|"
                   r"are lost for good|backup.enable=false|topic delete \S+ --yes$")
KEEPS_RECORDS = re.compile(r"keeps? (all|its) logs|remote accept")  # such a remedy excuses none
TRIM = re.compile(r"topic trim (\S+) --before (\d+)=(\d+)")
READ_ONLY = re.compile(r"chronikctl (status|balance|\w+ (list|describe|quorum|check|audit|key))")
RUNS_MAX = 2  # of one remedy
REMEDIES_MAX = 60


@dataclass
class Remedy:
    cluster: Cluster
    message: Message
    match: re.Match[str]
    act: Callable[[Remedy], bool]
    failure: str = ""  # of its command

    def is_lossy(self) -> bool:
        return LOSSY.search(self.match[0]) is not None

    def is_prerequisite(self) -> bool:
        return self.match[0].startswith("first ")

    def named_slots(self) -> list[tuple[Machine, int]]:
        return [(machine, slot) for machine in self.cluster.machines for slot in machine.disks
                if self.message.has_word(machine.mount_point(slot))]

    def machines(self) -> list[Machine]:
        """Those that the message comes from or names; otherwise all."""
        ids = {self.message.node} if self.message.node else {
            int(node) for node in re.findall(r"node (\d)", self.message.text)}
        return [machine for machine in self.cluster.machines if machine.node_id in ids or not ids]


def run_commands(remedy: Remedy) -> bool:
    commands = [command for command in remedy.match[0].split("; ") if not READ_ONLY.match(command)]
    if not commands or not remedy.cluster.serving():
        return False
    for command in commands:
        done = remedy.cluster.ctl(*shlex.split(command)[1:])
        if "there is no terminal: add --yes" in done.stderr:
            done = remedy.cluster.ctl(*shlex.split(command)[1:], "--yes")
        remedy.cluster.site.log("  exit code %d: %s" % (done.returncode,
                                                        (done.stdout + done.stderr).strip()))
        if done.returncode != 0:
            remedy.failure = "%s: %s" % (command, done.stderr)
    return True


def add_flags(remedy: Remedy, *flags: str) -> bool:
    """All nodes of a restore have the same flags."""
    machines = remedy.cluster.machines if "--restore" in flags[0] else remedy.machines()
    machines = [machine for machine in machines if flags[0] not in machine.once]
    for machine in machines:
        machine.halt(True)
        machine.once = [*machine.once, *flags]
    return bool(machines)


def start_with_flag(remedy: Remedy) -> bool:
    if "gives up users, ACLs, settings" in remedy.message.text:
        remedy.cluster.note_new_metadata()
    return add_flags(remedy, remedy.match[1])


def name_cluster(remedy: Remedy) -> bool:
    return add_flags(remedy, "--restore-cluster", remedy.cluster.site.main.id)


def read_backup(remedy: Remedy) -> bool:
    """A backup has one history. The cluster still owes the records that the new node lacks."""
    cluster = remedy.cluster
    values = {value for value, places in cluster.observe().copies.items() if BUCKET in places}
    if not values:
        return False
    reader = Cluster(cluster.site, "reader", Layout(), {})
    reader.machines[0].once = remedy.match[1].split()
    store = cluster.site.store
    if store and reader.machines[0].once[-1] in store.other:  # the cluster has accepted that bucket
        store.misled.add(reader.machines[0].name)
    reader.start()
    follow(reader)
    for value in values & reader.observe().readable:
        del cluster.ledger.partitions[value]
    reader.scrap()
    return True


def start_nodes(remedy: Remedy) -> bool:
    """Those that are switched off, or have ended after they served."""
    machines = [machine for machine in remedy.cluster.machines if machine.is_switched_off or
                not machine.alive() and "] serving " in machine.output()]
    for machine in machines:
        machine.is_switched_off = False
    return bool(machines)


def restart_nodes(remedy: Remedy) -> bool:
    for machine in remedy.machines():
        machine.halt(True)
    return True


def mount_disks(remedy: Remedy) -> bool:
    """All of the machine. A disk that is in another machine comes back from there."""
    wanted = [disk for machine in remedy.machines() for disk in machine.disks.values()]
    wrong = [(machine, slot) for machine in remedy.cluster.machines
             for slot, disk in machine.disks.items() if machine.mounted.get(slot) is not disk and
             (disk in wanted or machine.mounted.get(slot) in wanted)]
    for machine, slot in wrong:
        machine.halt(True)
        machine.attach(slot, machine.disks[slot])
    return bool(wrong)


def list_directories(remedy: Remedy) -> bool:
    missing = [(machine, slot) for machine, slot in remedy.named_slots()
               if slot not in machine.log_dirs and slot <= remedy.cluster.layout.disks]
    for machine, slot in missing:
        machine.halt(True)
        machine.log_dirs.insert(slot - 1, slot)
    return bool(missing)


def reset_directories(remedy: Remedy) -> bool:
    log_dirs = list(range(1, remedy.cluster.layout.disks + 1))
    changed = [machine for machine in remedy.machines()
               if (machine.log_dirs, machine.metadata_dir) != (log_dirs, machine.metadata_home)]
    for machine in changed:
        machine.halt(True)
        machine.log_dirs, machine.metadata_dir = list(log_dirs), machine.metadata_home
    return bool(changed)


def bring_back(remedy: Remedy) -> bool:
    return mount_disks(remedy) or list_directories(remedy)


def replace_disks(remedy: Remedy) -> bool:
    frozen = [(machine, slot) for machine in remedy.machines()
              for slot, disk in machine.disks.items() if disk.frozen]
    for machine, slot in frozen:
        machine.halt()
        with remedy.cluster.site.destroying():
            machine.install(slot)
    return bool(frozen)


def use_cluster_id(remedy: Remedy) -> bool:
    """Only if the directory is of the right cluster, and the settings name one that was lost."""
    cluster = remedy.cluster
    if not remedy.message.has_word("directory=" + cluster.id):
        return False
    cluster.settings["cluster.id"] = cluster.id
    for machine in remedy.machines():
        machine.settings["cluster.id"] = cluster.id
    return True


def use_other_directory(remedy: Remedy) -> bool:
    """The right disk if there is one, or else an empty one. That excuses no record."""
    if not mount_disks(remedy):
        for machine, slot in remedy.named_slots():
            machine.halt(True)
            machine.install(slot)
    return True


def choose_cluster(remedy: Remedy) -> bool:
    """The operator knows the id of the right one. That excuses no record."""
    foreign = [(machine, slot) for machine, slot in remedy.named_slots()
               if "%s (%s)" % (machine.data(slot), remedy.cluster.id) not in remedy.message.text]
    for machine, slot in foreign:
        machine.halt(True)
        machine.install(slot)
    return bool(foreign)


def move_raft_aside(remedy: Remedy) -> bool:
    cluster, machine, path = remedy.cluster, remedy.machines()[0], remedy.match[1]
    others = [other for other in cluster.machines if other is not machine]
    if cluster.serving() != others or not machine.is_writable() or not os.path.isdir(path):
        return False
    machine.halt(True)
    os.rename(path, "%s.raft%d" % (os.path.dirname(path), next(cluster.site.numbers)))
    return True


def recover_voters(remedy: Remedy) -> bool:
    """The manual's steps, only if the other voters have lost the disks with which they served."""
    cluster = remedy.cluster
    survivors = [machine for machine in cluster.machines
                 if machine.metadata_disk() is machine.served_from and
                 not machine.readiness().startswith("asking to join")]
    is_repaired = all(machine.is_writable() for machine in cluster.machines)
    if (len(survivors), len(cluster.machines)) != (1, 3) or not is_repaired or cluster.serving():
        return False
    machine = survivors[0]
    machine.halt(True)
    done = subprocess.run([machine.binary, "server.properties", "--recover-voters",
                           "--cluster-id=" + cluster.id], cwd=machine.work, capture_output=True,
                          text=True, check=False)
    if done.returncode != 0:
        remedy.failure = "--recover-voters: " + done.stderr
    return True


def free_space(remedy: Remedy) -> bool:
    fillers = [path for machine in remedy.machines() for path in machine.fillers()]
    for path in fillers:
        os.unlink(path)
    return bool(fillers)


def correct_bucket(remedy: Remedy) -> bool:
    cluster, store = remedy.cluster, remedy.cluster.site.store
    if store is None:
        return False
    wrong = [machine for machine in cluster.machines
             if machine.name in store.misled or "chronik.remote" not in machine.settings]
    for machine in wrong:
        machine.halt(True)
        machine.settings["chronik.remote"] = store.url
        store.misled.discard(machine.name)
    return bool(wrong) or ("bucket again" in remedy.message.text and store.prefer_stamped())


def copy_objects(remedy: Remedy) -> bool:
    store = remedy.cluster.site.store
    if store is None:
        return False
    source, target = remedy.match.groups()
    copies = {target + key[len(source):]: data for key, data in store.objects.copy().items()
              if key.startswith(source) and not key.rpartition("/")[2].startswith("m-")}
    is_new = any(key not in store.objects for key in copies)
    store.objects.update(copies)
    return is_new


COMMAND = r"chronikctl [^;)`\n]+?(?=[;)`\n]|[.,] |$)"
ACTS: list[tuple[str, Callable[[Remedy], bool]]] = [
    (r"%s(; %s)*" % (COMMAND, COMMAND), run_commands),
    (r"(?:once|them up) with (--[a-z-]+)", start_with_flag),
    (r"name one with --restore-cluster", name_cluster),
    (r"start a new node with (--restore \S+ --restore-cluster [\w/-]+)", read_backup),
    (r"\bstart (node|the nodes|(the |more of its )?voters)|start again|a leader of the metadata",
     start_nodes),
    (r"copy the objects under (\S+) to (\S+), except those named m-", copy_objects),
    (r"restart (the )?node", restart_nodes),
    (r"mounted\?|mount (the|its) disk", mount_disks),
    (r"use its cluster\.id", use_cluster_id),
    (r"or another --data-dir|use empty ones for", use_other_directory),
    (r"choose one cluster", choose_cluster),
    (r"stop this node and move (\S+) aside", move_raft_aside),
    (r"most (of them|voters) are lost for good", recover_voters),
    (r"(bring|put) (it|that|that one) back|bring back its disk", bring_back),
    (r"log.dirs and metadata.log.dir as they were", reset_directories),
    (r"replace (its|the) disk|the disk hangs", replace_disks),
    (r"(first )?free space|No space left", free_space),
    (r"(first set )?chronik\.remote\b(?!\.)", correct_bucket),
]


def printed(cluster: Cluster, seen: Observation) -> Iterator[Remedy]:
    """Yields the remedies of refusals, of `status`, and of the logs that `status` refers to, each
    in the printed order."""
    logged = [Message(line, node=machine.node_id) for machine in cluster.machines
              if any("node %d; its log" % machine.node_id in one.text for one in seen.messages)
              for line in machine.logged("error")]
    for message in seen.messages + logged:
        if message.check not in ADVICE:
            remedies = [Remedy(cluster, message, match, act) for pattern, act in ACTS
                        for match in re.finditer(pattern, message.text, re.IGNORECASE)]
            yield from sorted(remedies, key=lambda remedy: remedy.match.start())


def run_first(remedies: list[Remedy], seen: Observation, done: list[str]) -> bool:
    for remedy in remedies:
        cluster, message = remedy.cluster, remedy.message
        name = "[%s] %s" % (message.check or message.node, remedy.match[0])
        if done.count(name) < RUNS_MAX and remedy.act(remedy):
            cluster.site.log("  remedy " + name)
            if remedy.act in (mount_disks, bring_back):  # a flag applies to other disks now
                done[:] = ["" if "--accept-loss" in earlier else earlier for earlier in done]
            done.append(name)
            if trim := TRIM.search(remedy.match[0]):
                cluster.ledger.note_trim("%s-%s" % (trim[1], trim[2]), int(trim[3]))
            if remedy.failure and done.count(name) == RUNS_MAX:
                raise Violation("rule 2, a printed command fails", remedy.failure)
            if remedy.act is recover_voters:
                return True  # it gives up no records
            if "drop-strays" in name and any("start a new node" in earlier for earlier in done):
                return True  # it excuses no record that those nodes had to read
            for reason in message.text.split(". Also, ") if remedy.is_lossy() else ():
                if not KEEPS_RECORDS.search(reason):
                    cluster.ledger.note_flag(replace(message, text=reason), seen)
            return True
    return False


def follow(cluster: Cluster, gives_up: bool = False) -> None:
    """Runs remedies until the cluster is cured, or raises a Violation. A remedy that loses records
    has its turn when no other one has been left for a while; with `gives_up` it comes first."""
    patience = cluster.site.options.patience
    done: list[str] = []
    acted_at, n_looks = time.monotonic(), 0
    cluster.probed.clear()
    while True:
        idle = time.monotonic() - acted_at
        seen = cluster.observe()
        n_looks += 1
        violation = (check_records(cluster.ledger, seen) or check_health(seen) or
                     check_cure(cluster.ledger, seen))
        is_down = not any(machine.alive() for machine in cluster.machines)
        may_lose = violation and (gives_up or is_down or (idle > patience / 6 and n_looks > 2))
        remedies = [one for one in printed(cluster, seen) if may_lose or not one.is_lossy()]
        if idle < patience * 2 / 3 or n_looks < LOOKS_MIN - 2:  # it deletes, and cures nothing
            remedies = [one for one in remedies if "drop-strays" not in one.match[0]]
        remedies.sort(key=lambda one: (not one.is_prerequisite(), one.is_lossy() != gives_up))
        if len(done) < REMEDIES_MAX and run_first(remedies, seen, done):
            if cluster.is_blank():
                return
            cluster.start()
            cluster.probed.clear()
            acted_at, n_looks = time.monotonic(), 0
        elif violation is None:
            cluster.ledger.note_cure(seen)
            return
        elif is_down or (idle > patience and n_looks >= LOOKS_MIN):
            raise violation
        time.sleep(min(0.3 * 2 ** n_looks, 2))
