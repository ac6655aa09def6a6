"""How a module of tests/bench/suites declares its workloads, their figures and its options."""
import typing

THROUGHPUT = ("mb_s", "cpu_s_gb")
KAFKAS = ("kafka", "synced", "kafka-tls")  # the brokers that are Apache Kafka


class Mark(typing.NamedTuple):
    """A target for the median of a figure of chronikd."""
    limit: float
    more_is_better: bool
    of: str = ""  # another broker, whose median the limit multiplies
    in_each_run: bool = False  # The worst run counts instead of the median.


def at_most(limit, **options):
    return Mark(limit, False, **options)


def at_least(limit, **options):
    return Mark(limit, True, **options)


class Workload(typing.NamedTuple):
    """The function measures one turn, and returns a dictionary that may lack some of the figures.
    In a suite, it gets a Bench, and the result of `setup(bench)` if there is a setup. A broker
    keeps its bench for all turns that have the same setup. Other turns get a new bench.

    A figure is a key of report.FIGURES, a tuple of such a key and marks, or a tuple of a new key,
    a title, a unit and marks. A key that ends in "_us" may be shown in milliseconds."""
    title: str
    function: typing.Callable
    figures: tuple = THROUGHPUT
    needs_new_broker: bool = False  # With a setup, this repeats the setup in each run.
    restarts_broker: bool = False  # Such turns share no broker with other workloads.
    with_kafka: bool = True
    nodes: int = 1
    setup: typing.Callable = None
    runs: int = None  # the default in a suite that has none


class Suite(typing.NamedTuple):
    """Each parameter becomes an option. Saved results name the parameters that differ from their
    defaults, as in "beside/produce@clients=20@limit=100"."""
    description: str
    workloads: dict
    programs: tuple = ()  # that the build must have, besides chronikd
    runs: int = 3
    parameters: dict = {}  # name: (default, help), and optionally the choices
    quick: dict = {}  # the defaults of --quick, which does not enforce marks
    sets: dict = {}  # name: its workloads, separated by spaces
    with_kafka: bool = False  # adds the option --kafka
    enforces_marks: bool = True  # A missed mark causes the exit code 1.
    arguments: typing.Callable = lambda parser: None  # adds options that are not parameters
    prepare: typing.Callable = lambda parser, o: None  # checks the options; may change o.names
    brokers: typing.Callable = lambda o: [*o.builds, *["kafka"] * o.kafka]
    takes_part: typing.Callable = lambda o, workload_name, broker: True
    measure: typing.Callable = None  # replaces bench.measure()
