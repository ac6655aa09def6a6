"""What a module of scale_rows/ uses: the declaration of a row, and the brokers that it measures."""
import contextlib
import shutil
import typing

import brokers
from cluster import Cluster

SMALLER = "the smaller size"
KAFKA = "Kafka's"


class Mark(typing.NamedTuple):
    """A limit of a figure at the larger size. With `of`, SMALLER or KAFKA, it limits the ratio to
    that figure."""
    limit: float
    more_is_better: bool
    of: typing.Optional[str]


def at_most(limit, of=None):
    return Mark(limit, False, of)


def at_least(limit, of=None):
    return Mark(limit, True, of)


class Row(typing.NamedTuple):
    name: str                 # on the command line
    title: str
    measure: typing.Callable  # (rig, size) -> {key: number}; a key may be left out
    unit: str                 # of the sizes
    sizes: tuple              # the smaller and the larger
    small_sizes: tuple        # with --small
    figures: list             # (key, label, marks...)
    with_kafka: bool = False  # measure() works with Apache Kafka as rig.broker()


class ClockedCluster(Cluster):
    """A cluster whose nodes measure their turns."""

    def __init__(self, tools, folder, program, **options):
        super().__init__(str(folder), str(program), **options)
        self.clocks = {node: brokers.TurnClock(tools, folder / f"turn.{node}")
                       for node in self.nodes}
        for node, broker in self.nodes.items():
            broker.inside = broker.inside + self.clocks[node].prefix

    def longest_turn_ms(self):
        """The CPU time of the longest turn of any node since the last call."""
        return max(clock.take_ms() for clock in self.clocks.values())


class Rig(contextlib.ExitStack):
    """One measurement. At its end the brokers are killed. Only a failure keeps the folder."""

    def __init__(self, o, folder, is_kafka):
        super().__init__()
        self.build, self.program, self.small = o.build, o.broker, o.small
        self.tools = brokers.Tools(o.build, False, o.raw)
        self.folder, self.is_kafka = folder, is_kafka
        folder.mkdir()
        self.push(lambda failure, *_: None if failure else shutil.rmtree(folder))

    def broker(self, settings=None, turn_clock=False):
        """One node that runs: a brokers.Chronikd, or a brokers.Kafka."""
        if self.is_kafka:
            broker = brokers.Kafka(self.tools, self.folder, brokers.Kafka.class_path(self.build))
        else:
            broker = brokers.Chronikd(self.tools, self.folder, self.program)
        broker.settings = "".join(f"{key}={value}\n" for key, value in (settings or {}).items())
        broker.with_turn_clock = turn_clock
        self.callback(broker.remove)
        broker.start()
        return broker

    def cluster(self, nodes=3, settings=None, **options):
        """Nodes 1 to `nodes` of chronikd, not started yet. `options` are those of Cluster."""
        cluster = ClockedCluster(self.tools, self.folder, self.program, ids=range(1, nodes + 1),
                                 overrides=settings, **options)
        self.callback(cluster.kill_all)
        return cluster
