"""An operator who follows the plans of `chronikctl recover`, and reads no sentence."""

import collections
import time

from . import acts
from .judge import BUCKET, Observation, Violation, check_cure, check_health, check_records
from .reports import Plan, Problem
from .sequence import Layout
from .site import LOOKS_MIN, Cluster, values_in

EXIT_STALE = 3  # of --apply: the facts have changed, and nothing was done
RUNS_MAX = 2  # of one plan
REMEDIES_MAX = 60
LOSE_METADATA = ("metadata-missing", "metadata-older", "directory-foreign")


def read_backup(cluster: Cluster, step: Problem) -> bool:
    """A backup has one history. The cluster still owes the records that the new node lacks."""
    store = cluster.site.store
    assert store and step.path
    values = {value for value, places in cluster.observe().copies.items() if BUCKET in places}
    if not values:
        return False
    reader = Cluster(cluster.site, "reader", Layout(), {})
    reader.machines[0].once = ["--restore", store.url, "--restore-cluster", step.path]
    if step.path in store.other:  # the cluster has accepted that bucket
        store.misled.add(reader.machines[0].name)
    reader.start()
    follow(reader)
    for value in values & reader.ledger.read_from.keys():  # also before a trim of the copy
        del cluster.ledger.partitions[value]
    reader.scrap()
    return True


def meets_precondition(cluster: Cluster, plan: Plan, seen: Observation) -> bool:
    """Returns false if the manual forbids the plan, for a reason that only an operator knows."""
    voters = cluster.voters()
    lack_metadata = {problem.node for problem in seen.problems if problem.id == "metadata-missing"}
    if plan.solves("voters-lost"):
        survivors = [machine.node_id for machine in voters if machine.node_id not in lack_metadata
                     and machine.metadata_disk() is machine.served_from and
                     cluster.id in map(machine.cluster_id, machine.log_dirs)]
        return (not seen.is_serving and all(machine.is_writable() for machine in voters) and
                2 * len(survivors) < len(voters) and plan.steps[0].node in survivors)
    if plan.solves("metadata-missing"):
        return not seen.is_serving and all(
            machine.node_id in lack_metadata or not machine.sees_metadata() for machine in voters)
    if plan.solves("voter-rolled-back"):
        return all(machine.is_writable() and not machine.is_switched_off for machine in voters)
    if plan.solves("voter-outdated"):
        return seen.is_serving
    if plan.action == "add-replicas":  # single replicas are deliberate
        return any(one.id == "too-few-replicas" and one.state == "bad" for one in seen.problems)
    return plan.action not in ("remove-node", "lower-min-isr")  # no step takes a machine for good


def check_trim(cluster: Cluster, plan: Plan, seen: Observation) -> None:
    """A trim is needless if a running replica has the last record that it would delete."""
    for loss in plan.loses:
        pattern = "%s-%s/*.log" % (loss.topic, loss.partition)
        for machine in cluster.serving():
            held = [value for slot in machine.log_dirs
                    for value in values_in(machine.data(slot), pattern) & seen.copies.keys()
                    if cluster.ledger.offsets[value] == loss.last]
            if held:
                raise Violation("rule 2, a plan gives up what a replica has",
                                "%s has %s" % (machine.name, cluster.ledger.describe(held)))


class Operator:
    """Remembers what it has tried during one recovery."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.runs: collections.Counter[str] = collections.Counter()
        self.failed: set[str] = set()

    def note(self, remedy: str) -> None:
        self.runs[remedy] += 1
        self.cluster.site.log("  remedy " + remedy)

    def work(self, plan: Plan) -> bool:
        usual = acts.BY_ACTION.get(plan.action, ())
        if plan.action == "read-backup":
            usual = (read_backup,)
        n_before = self.runs.total()
        for step in () if plan.gives_up else plan.steps:
            for act in acts.BY_PROBLEM.get(step.id, usual):
                name = "%s %s" % (act.__name__, step)
                if self.runs[name] < RUNS_MAX and act(self.cluster, step):
                    self.note(name)
                    break
        return self.runs.total() > n_before

    def apply(self, plan: Plan, seen: Observation) -> bool:
        cluster, name = self.cluster, str(plan)
        assert plan.id
        n_histories = len(cluster.machines) if plan.action == "restore-kept" else 1  # one in a run
        if self.runs[name] >= RUNS_MAX * n_histories:
            return False
        if plan.solves("metadata-missing") and acts.correct_bucket(cluster, plan.steps[0]):
            self.note("correct_bucket, which has to precede new metadata")
            return True
        done = cluster.ctl("recover", *plan.target, "--json", "--apply", plan.id)
        self.note(name)
        cluster.site.log("  exit code %d: %s; loses: %s" % (
            done.returncode, done.stderr.strip(),
            ", ".join(str(loss) for loss in plan.loses if loss.topic) or "no named records"))
        if done.returncode != 0:
            if name in self.failed:
                raise Violation("rule 2, a plan fails", "%s: %s" % (name, done.stderr))
            self.failed.add(name)
        if done.returncode != EXIT_STALE:  # a plan that fails may have run some of its steps
            cluster.ledger.note_plan(plan.loses, seen)
            if plan.solves(*LOSE_METADATA):
                cluster.ledger.note_lost_metadata(seen)
            if plan.solves("metadata-missing"):
                cluster.note_new_metadata()
        return True

    def supervise(self, seen: Observation) -> bool:
        """A node that has ended without a plan examines its disks at its next start."""
        examined = {target for plan in seen.plans for target in plan.target}
        for machine in self.cluster.switched_on():
            name = "start %s again" % machine.name
            if not machine.alive() and machine.file not in examined and self.runs[name] < RUNS_MAX:
                self.note(name)
                return True
        return False

    def run_first(self, plans: list[Plan], seen: Observation) -> bool:
        if self.runs.total() >= REMEDIES_MAX:
            return False
        for plan in plans:
            if plan.id is None:
                if self.work(plan):
                    return True
            elif meets_precondition(self.cluster, plan, seen):
                if plan.action == "trim":
                    check_trim(self.cluster, plan, seen)
                together = [plan]
                if plan.solves("metadata-missing"):  # all voters have to consent
                    together = [one for one in plans if one.id and one.solves("metadata-missing")]
                if sum(self.apply(one, seen) for one in together):
                    return True
        return self.supervise(seen)


def is_last_resort(plan: Plan) -> bool:
    return plan.action == "drop-strays" or (plan.gives_up and plan.solves("nodes-missing"))


def follow(cluster: Cluster, gives_up: bool = False) -> None:
    """Follows plans until the cluster is cured, or raises a Violation. A plan that gives something
    up has its turn when no other plan has been left for a while; with `gives_up` it comes first."""
    patience = cluster.site.options.patience
    operator = Operator(cluster)
    acted_at, n_looks = time.monotonic(), 0
    cluster.probed.clear()
    while True:
        idle = time.monotonic() - acted_at
        is_down = not any(machine.alive() for machine in cluster.machines)
        seen = cluster.observe()
        n_looks += 1
        violation = (check_records(cluster.ledger, seen) or check_health(seen) or
                     check_cure(cluster.ledger, seen))
        may_lose = violation and (gives_up or is_down or (idle > patience / 6 and n_looks > 2))
        plans = [plan for plan in seen.plans if may_lose or not plan.gives_up]
        if idle < patience * 2 / 3 or n_looks < LOOKS_MIN - 2:
            plans = [plan for plan in plans if not is_last_resort(plan)]
        plans.sort(key=lambda plan: (plan.action != "free-space", plan.gives_up != gives_up))
        if operator.run_first(plans, seen):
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
