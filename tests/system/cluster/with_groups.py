"""Scenarios of a cluster with groups: what their coordinators have promised outlives them. Each is
a function of a test (tests/system/cluster/run)."""

import concurrent.futures
import time

import groups
from broker import Failed, wait_until

GROUPS = 12


class Groups:
    """Groups with a member each, which commits rising offsets."""

    def __init__(self, test):
        self.cluster = test.cluster
        self.asked = {name: groups.Coordinator(test.cluster, name)
                      for name in ("group-%d" % i for i in range(GROUPS))}
        self.me = {name: c.become_member() for name, c in self.asked.items()}
        self.at = dict.fromkeys(self.asked, 0)

    def commit(self, name, n=1):
        for _ in range(n):
            error = self.asked[name].ask(groups.commit, "topic", 0, self.at[name] + 1,
                                         self.me[name])
            if error != groups.NONE:
                raise Failed("commit of %s: error %d" % (name, error))
            self.at[name] += 1

    def commit_all(self, n=1):
        for name in self.asked:
            self.commit(name, n)

    def check(self):
        """Every group has its member, its generation and its offset."""
        for name, coordinator in self.asked.items():
            error, offset = coordinator.ask(groups.committed, "topic", 0)
            if (error, offset) != (groups.NONE, self.at[name]):
                raise Failed("%s: committed %d, found %d, error %d"
                             % (name, self.at[name], offset, error))
            error = coordinator.ask(groups.heartbeat, self.me[name])
            if error != groups.NONE:
                raise Failed("heartbeat in %s: error %d" % (name, error))

    def of_node(self, node):
        return [name for name, c in self.asked.items() if c.look() and c.node == node]

    def close(self):
        for coordinator in self.asked.values():
            coordinator.close()


def groups_outlive_their_coordinator(test):
    cluster = test.cluster
    test.begin()
    all_groups = Groups(test)
    gaps = []
    for _ in range(test.rounds(3)):
        cluster.wait_for_isr("__consumer_offsets", 3)
        all_groups.commit_all(3)
        victim = max(cluster.nodes, key=lambda n: len(all_groups.of_node(n)))
        led = all_groups.of_node(victim)
        cluster[victim].kill()
        begin = time.monotonic()
        for name in led:
            all_groups.commit(name)
            gaps.append((time.monotonic() - begin) * 1000)
        all_groups.check()
        cluster.start([victim])
    all_groups.check()
    all_groups.close()
    gaps.sort()
    test.note("%d groups commit again %.0f ms (median), %.0f ms (the last) after a kill",
              len(gaps), gaps[len(gaps) // 2], gaps[-1])
    test.settle()


def ask_paused_coordinator(test, coordinator, meanwhile, what, *arguments):
    """Pauses the node that coordinates a group; does `meanwhile` when another one does; then sends
    a request that the first node finds when it goes on, before it can know. Its answer."""
    cluster, victim = test.cluster, coordinator.node
    controller = cluster.wait_for_controller()
    with cluster.connect(victim) as connection, concurrent.futures.ThreadPoolExecutor() as pool:
        cluster.pause(victim)
        try:
            wait_until(lambda: coordinator.look_at(controller) and coordinator.node != victim,
                       20, "another node coordinates")
            meanwhile()
            queued = pool.submit(what, connection, coordinator.group, *arguments)
            time.sleep(0.2)
        finally:
            cluster.resume(victim)
        return queued.result()


def a_paused_coordinator_does_not_tell_old_offsets(test):
    cluster = test.cluster
    test.begin()
    all_groups = Groups(test)
    for _ in range(test.rounds(2)):
        cluster.wait_for_isr("__consumer_offsets", 3)
        all_groups.commit_all()
        controller = cluster.wait_for_controller()
        victim = max((n for n in cluster.nodes if n != controller),
                     key=lambda n: len(all_groups.of_node(n)))
        name = all_groups.of_node(victim)[0]
        error, offset = ask_paused_coordinator(
            test, all_groups.asked[name], lambda: all_groups.commit(name, 3),
            groups.committed, "topic", 0)
        if error not in groups.TRY_AGAIN and offset != all_groups.at[name]:
            raise Failed("error %d, offset %d, committed %d" % (error, offset, all_groups.at[name]))
        test.note("error %d", error)
    all_groups.close()
    test.settle()


def a_paused_coordinator_does_not_deny_new_groups(test):
    cluster = test.cluster
    test.begin()
    controller = cluster.wait_for_controller()
    for i in range(100):
        new = groups.Coordinator(cluster, "new-%d" % i)
        wait_until(new.look, 20, "a coordinator")
        if new.node != controller:
            break
        new.close()
    cluster.wait_for_isr("__consumer_offsets", 3)
    error = ask_paused_coordinator(test, new, lambda: new.ask(groups.commit, "topic", 0, 7),
                                   groups.delete)
    if error not in groups.TRY_AGAIN:
        raise Failed("deleting a group of which it has not heard: error %d" % error)
    if new.ask(groups.committed, "topic", 0) != (groups.NONE, 7):
        raise Failed("the group is gone")
    new.close()
    test.settle()


def a_coordinator_is_sure_again_soon_after_the_others_came_back(test):
    """It may have been replaced meanwhile, until a controller says that it was not."""
    session = 5
    cluster = test.cluster
    for broker in cluster.nodes.values():
        broker.overrides["broker.session.timeout.ms"] = 1000 * session
    test.begin()
    all_groups = Groups(test)
    cluster.wait_for_isr("__consumer_offsets", 3)
    all_groups.commit_all()
    kept, *others = cluster.nodes
    cluster.kill_all(others)
    wait_until(lambda: "no contact with the controller" in cluster[kept].output(), 20,
               "node %d misses the others" % kept)
    cluster.start(others)
    begin = time.monotonic()
    all_groups.check()
    took = time.monotonic() - begin
    if took > session:
        raise Failed("groups were answered %.1f s after the others came back" % took)
    test.note("all groups are answered %.0f ms after the others came back", took * 1000)
    all_groups.close()
    test.settle()


def groups_outlive_all_nodes(test):
    cluster = test.cluster
    test.begin()
    all_groups = Groups(test)
    for _ in range(test.rounds(2)):
        all_groups.commit_all(2)
        cluster.kill_all()
        cluster.start()
        all_groups.check()
    all_groups.close()
    test.settle()


ALL = [
    groups_outlive_their_coordinator,
    groups_outlive_all_nodes,
    a_paused_coordinator_does_not_tell_old_offsets,
    a_paused_coordinator_does_not_deny_new_groups,
    a_coordinator_is_sure_again_soon_after_the_others_came_back,
]
