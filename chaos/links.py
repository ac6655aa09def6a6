"""The faults of --realistic, on the links between a node and its peers or its clients.

Packets are dropped or held at the receiver, so the sender's TCP learns nothing of it. A fault makes
all its draws when it is created, and counts once the kernel's counters show that it hit packets."""

import contextlib
import re
import struct
import subprocess
import time
from collections.abc import Sequence

import overload
import wire
from broker import Failed, wait_until
from fault import Fault
from network import NEAR
from packets import Holder
from stage import Stage

Link = tuple[int, int]  # the sender and the receiver
LISTENERS = ("--dport", "9092:9093")
EFFECT_S = 30
FETCH = 1


def execute(*command: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode != 0:
        raise Failed("%s: %s" % (" ".join(command), done.stderr.strip()))
    return done.stdout


def restore_leaders(stage: Stage) -> None:
    """Requests preferred leader elections until every partition has its preferred leader."""
    def are_preferred() -> bool:
        with stage.cluster.connect(stage.cluster.wait_for_controller()) as connection:
            partitions = wire.metadata(connection, [stage.topic])["topics"][stage.topic]
            if all(p["leader"] == p["replicas"][0] for p in partitions.values()):
                return True
            wire.elect_preferred(connection)
            return False
    wait_until(are_preferred, 30, "the preferred replicas lead", 0.3)


class LinkFault(Fault):
    needs = "network"
    sides: Sequence[str] = ("peer", "peers", "clients")
    allows_restart = True  # the node may be restarted while the fault lasts

    def __init__(self, stage: Stage, nodes: Sequence[int]) -> None:
        super().__init__(stage, nodes)
        self.node = nodes[0]
        self.seconds = stage.random.uniform(3, 20)
        self.side = stage.random.choice(self.sides)
        controller = stage.cluster.wait_for_controller()
        self.peers = sorted(set(stage.nodes) - {self.node}, key=lambda node: node != controller)
        self.others = {"peer": self.peers[:1], "peers": self.peers, "clients": [NEAR],
                       "all": [*self.peers, NEAR]}[self.side]
        self.links, self.arrow = self.both_ways(self.others), "<>"
        self.undo = stage.healing
        self.detail = self.draw()

    def draw(self) -> str:
        """Draws the parameters of the fault, and returns their description."""
        raise NotImplementedError

    def where(self) -> str:
        side = self.others[0] if self.side == "peer" else self.side
        return ("%d %s %s, %s" % (self.node, self.arrow, side, self.detail)).rstrip(", ")

    def cuts_clients(self) -> bool:
        return NEAR in self.others

    def heal(self) -> None:
        self.undo.close()

    def both_ways(self, others: Sequence[int]) -> list[Link]:
        return [link for other in others for link in ((self.node, other), (other, self.node))]

    def keep_direction(self, is_outgoing: bool) -> None:
        self.links = [link for link in self.links if (link[0] == self.node) == is_outgoing]
        self.arrow = ">" if is_outgoing else "<"

    def iptables(self, host: int, *arguments: str) -> str:
        return execute(*self.stage.network.inside(host), "iptables-legacy", "-w", *arguments)

    def add_rule(self, undo: contextlib.ExitStack, links: Sequence[Link], *words: str) -> None:
        for sender, receiver in links:
            rule = ("INPUT", "-p", "tcp", "-s", self.stage.network.address(sender), *words)
            self.iptables(receiver, "-A", *rule)
            undo.callback(self.iptables, receiver, "-D", *rule)

    def filter(self, *words: str) -> None:
        self.add_rule(self.undo, self.links, *words)
        wait_until(lambda: any(re.search(r"^-A .* -c [1-9]", self.iptables(host, "-S", "-v"), re.M)
                               for _, host in self.links), EFFECT_S, "a packet is hit", 0.2)

    def delay(self, seconds: float) -> None:
        """Delays all packets of the links. Healing releases the packets that are still held."""
        holder = Holder({self.stage.network.space(host) for _, host in self.links}, lambda: seconds)
        self.undo.callback(holder.close)
        self.filter("-j", "NFQUEUE", "--queue-num", "0")


class Delay(LinkFault):
    name = "delay"

    def draw(self) -> str:
        self.ms = self.stage.random.choice((20, 80, 250))
        return "%d ms" % self.ms

    def inflict(self) -> None:
        self.delay(self.ms / 1000)


class Loss(LinkFault):
    name = "loss"

    def draw(self) -> str:
        self.percent = self.stage.random.choice((2, 5, 15))
        return "%d %%" % self.percent

    def inflict(self) -> None:
        self.filter("-m", "statistic", "--mode", "random", "--probability", str(self.percent / 100),
                    "-j", "DROP")


class OneWayPackets(LinkFault):
    name = "one-way-packets"

    def draw(self) -> str:
        self.keep_direction(self.stage.random.random() < 0.5)
        return ""

    def inflict(self) -> None:
        self.filter("-j", "DROP")


class OneWayConnections(LinkFault):
    name = "one-way-connections"

    def draw(self) -> str:
        self.keep_direction(self.stage.random.random() < 0.5 and self.side != "clients")
        return ""

    def inflict(self) -> None:
        self.filter(*LISTENERS, "-j", "DROP")


class Refuse(OneWayConnections):
    name = "refuse"

    def inflict(self) -> None:
        self.filter(*LISTENERS, "-j", "REJECT", "--reject-with", "tcp-reset")


class LateData(LinkFault):
    """The node loses its peers, and a moment later its clients. The clients' packets arrive some
    seconds after the node has become a leader again, as they do after TCP's backoff."""

    name = "late-data"
    sides = ("clients",)
    allows_restart = False

    def draw(self) -> str:
        self.seconds = self.stage.random.uniform(2, 8)
        self.lag_s = self.stage.random.uniform(0.1, 0.8)
        self.late_s = self.stage.random.uniform(0, 6)
        return "%.1f s late" % self.late_s

    def inflict(self) -> None:
        self.outage = self.undo.enter_context(contextlib.ExitStack())
        self.add_rule(self.outage, self.both_ways(self.peers), "-j", "DROP")
        time.sleep(self.lag_s)
        self.delay(float("inf"))

    def heal(self) -> None:
        self.outage.close()
        restore_leaders(self.stage)
        time.sleep(self.late_s)
        super().heal()


class LatePeerData(LinkFault):
    name = "late-peer-data"
    sides = ("peer", "peers")

    def draw(self) -> str:
        return ""

    def inflict(self) -> None:
        self.delay(float("inf"))


class Bandwidth(LinkFault):
    """Limits both directions of the clients' cable, or of the node's cable."""

    name = "bandwidth"
    sides: Sequence[str] = ("clients", "all")
    rates_mbit: Sequence[int] = (5, 10, 50)
    n_producers, n_records = 3, 1

    def draw(self) -> str:
        self.mbit = self.stage.random.choice(self.rates_mbit)
        return "%d Mbit/s" % self.mbit

    def inflict(self) -> None:
        network, host = self.stage.network, NEAR if self.side == "clients" else self.node
        ends = [(["tc"], network.port(host)), ([*network.inside(host), "tc"], "eth0")]
        for tc, device in ends:
            execute(*tc, "qdisc", "add", "dev", device, "root", "tbf", "rate", "%dmbit" % self.mbit,
                    "burst", "128kb", "latency", "100ms")
            self.undo.callback(execute, *tc, "qdisc", "delete", "dev", device, "root")
        self.partition = next(index for index, p in
                              self.stage.cluster.partitions(self.stage.topic).items()
                              if p["replicas"][0] == self.node)
        self.producers = self.stage.applications.add_bulk(self.n_producers, self.n_records,
                                                          self.partition)
        wait_until(lambda: any(re.search("overlimits [1-9]",
                                         execute(*tc, "-s", "qdisc", "show", "dev", device))
                               for tc, device in ends), EFFECT_S, "the limit is reached", 0.2)


class Burst(Bandwidth):
    """Many producers send large records to one node through a limited link. Then many connections
    fetch such a record, and do not read the response."""

    name = "burst"
    sides = ("clients",)
    allows_restart = False
    rates_mbit = (100, 200)
    n_producers, n_records, n_fetchers = 72, 3, 400
    stall_s = 30  # the slower link carries all the records in 16 s

    def draw(self) -> str:
        self.seconds = 3
        return super().draw()

    def inflict(self) -> None:
        super().inflict()
        wait_until(lambda: not any(producer.n_left for producer in self.producers), EFFECT_S,
                   "the producers take their records", 0.1)
        self.stage.applications.wait_for_reports(self.stall_s, self.producers)
        head = struct.pack(">iiiibi", -1, 500, 1, 50 << 20, 0, 1) + wire.string(self.stage.topic)
        for i in range(self.n_fetchers):
            offset = max(self.producers[i % self.n_producers].last_offset, 0)
            connection = self.undo.enter_context(self.stage.cluster.connect(self.node))
            position = struct.pack(">iiqi", 1, self.partition, offset, 1 << 20)
            connection.sendall(overload.frame(FETCH, 4, head + position))


FAULTS: dict[type[LinkFault], str] = {
    Bandwidth: "the link of a node, or of the clients, is slow",
    Burst: "many producers and consumers of large records use one node at once",
    Delay: "all packets of a link are delayed",
    Loss: "a link loses some packets",
    OneWayPackets: "a link loses all packets of one direction",
    OneWayConnections: "a firewall drops the connections that one side opens",
    Refuse: "a firewall resets the connections that one side opens",
    LateData: "the clients' requests arrive long after an outage",
    LatePeerData: "the data between nodes arrives at the end of an outage",
}
BY_NAME = {kind.name: kind for kind in FAULTS}
