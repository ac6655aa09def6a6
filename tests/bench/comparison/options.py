"""The command line of tests/bench/compare: the common options, and those of the chosen suite."""
import argparse
import os
import pathlib
import tempfile

from comparison import catalog

RELEASE = pathlib.Path(__file__).resolve().parents[3] / "build" / "release"
# These options replace a program of the build, in the suites that need the program.
PROGRAM_OPTIONS = {"chronikctl": "--ctl", "loadgen": "--loadgen", "pulse": "--pulse",
                   "groups": "--program", "crash_load": "--load", "chaos_load": "--load"}


def path(text):
    return pathlib.Path(text).resolve()


def common_parser(**options):
    p = argparse.ArgumentParser(formatter_class=argparse.RawDescriptionHelpFormatter, **options)
    p.add_argument("--workloads", "--rows", "--cases", dest="listed", default=[],
                   type=lambda text: text.split(","), metavar="NAME,...")
    p.add_argument("--list", action="store_true", help="only describe the workloads")
    p.add_argument("--build", type=path, help="default: build/release")
    p.add_argument("--broker", "--binary", type=path, action="append", metavar="PROGRAM",
                   help="default: chronikd of --build; a suite compares several")
    p.add_argument("--old", type=path, metavar="PROGRAM", help="another build of chronikd")
    p.add_argument("--brokers", metavar="NAME,...",
                   help="some of the brokers, such as chronikd,old,kafka,synced; default: all")
    p.add_argument("--set", action="append", default=[], metavar="NAME=VALUE",
                   help="a setting for chronikd, but not for --old")
    p.add_argument("--runs", "--repeats", "--rounds", "--turns", type=int, metavar="N",
                   help="default: %(default)s")
    p.add_argument("--dir", "--work", type=path, help="the disk (not tmpfs); default: --build")
    p.add_argument("--raw", type=argparse.FileType("w"), metavar="FILE",
                   help="receives the commands and the output of a suite's load generators")
    p.add_argument("--results", type=path, metavar="FILE",
                   help="receives a line of JSON after each turn; turns in the file are skipped")
    p.add_argument("--report", action="store_true", help="only print the saved results")
    p.add_argument("--ranges", action="store_true",
                   help="also print each minimum and maximum, as a suite always does")
    p.add_argument("--plot", type=path, metavar="SVG", help="draw latency against load")
    p.add_argument("--publish", nargs="?", const="write", choices=("write", "check"),
                   help="only generate the manual's tables from docs/develop/results.jsonl")
    return p


def listing(suite):
    width = max(map(len, suite.workloads)) + 2
    sets = [f"  {name:{width}}{text}" for name, text in suite.sets.items() if not name.isdigit()]
    return "\n".join(["workloads:",
                      *(f"  {name:{width}}{w.title}" for name, w in suite.workloads.items()),
                      *["", "sets:"] * bool(sets), *sets])


def suite_parser(suite, description):
    p = common_parser(description=description, epilog=listing(suite))
    p.add_argument("workloads", nargs="*", help="workloads or sets")
    p.set_defaults(suite=suite, runs=suite.runs, quick=False, pin=False, kafka=False)
    for program in filter(PROGRAM_OPTIONS.get, suite.programs):
        p.add_argument(PROGRAM_OPTIONS[program], dest=f"{program}_path", type=path,
                       metavar="PROGRAM", help=f"default: {program} of --build")
    if suite.with_kafka:
        p.add_argument("--kafka", action="store_true",
                       help="also measure Apache Kafka 4.4; requires Java and Maven")
    if suite.quick:
        p.add_argument("--quick", "--small", action="store_true",
                       help="one run with small sizes, to try the workloads")
    for name, (default, text, *choices) in suite.parameters.items():
        kind = {"action": "store_true", "help": text} if default is False else \
            {"type": type(default), "choices": choices or None, "help": f"{text} ({default})"}
        p.add_argument("--" + name.replace("_", "-"), default=default, **kind)
    suite.arguments(p)
    return p


def changed_parameters(p, o):
    """Returns the part of a full name that follows the workload's own name."""
    words = ["quick"] * o.quick
    for name in sorted(o.suite.parameters):
        value = getattr(o, name)
        if value != p.get_default(name):
            text = "" if value is True else f"={value}".removesuffix(".0")
            words.append(name.replace("_", "-") + text)
    return "".join("@" + word for word in words)


def find_programs(o):
    """Without --build, a suite honours $CHRONIKD and $CHRONIKCTL, as the tests do."""
    def given(name):
        variable = o.suite_name and not o.build and os.environ.get(name.upper())
        return getattr(o, f"{name}_path", None) or variable and path(variable)

    o.paths = {name: given(name) for name in o.suite.programs if given(name)}
    o.broker, *others = o.broker or [given("chronikd")]
    o.build = o.build or RELEASE
    o.broker = o.broker or o.build / "src" / "chronikd" / "chronikd"
    o.builds = {"chronikd": o.broker, **({"old": o.old} if o.old else {}),
                **{f"build-{n}": other for n, other in enumerate(others, 2) if o.suite_name}}
    o.dir = o.dir or (o.build if o.build.exists() else path(tempfile.gettempdir()))


def choose(p, o):
    """Sets o.chosen, which lists pairs of a disk and a full name, and o.brokers."""
    if o.suite_name in o.workloads:
        o.workloads.remove(o.suite_name)
    words = [word.removeprefix(o.suite_name + "/") for word in o.workloads + o.listed]
    words = words or (o.suite.workloads if o.suite_name else [] if o.report else ["main"])
    o.names = [name for word in words for name in catalog.members(o.suite, word)]
    for name in o.names:
        if (name if o.suite_name else name.removeprefix("volume:")) not in o.suite.workloads:
            p.error(f"there is no workload {name}; --list shows the workloads")
    if not o.report:
        o.suite.prepare(p, o)
    o.chosen = list(dict.fromkeys(catalog.locate(o.suite_name, name, changed_parameters(p, o))
                                  for name in o.names))
    known = o.suite.brokers(o)
    o.brokers = o.brokers.split(",") if o.brokers else None if o.report else known
    if not o.report and not set(o.brokers) <= set(known):
        p.error(f"with these options, --brokers takes {', '.join(known)}")


def parse(description):
    """The first word that names a suite decides which further options there are."""
    words = common_parser(add_help=False, allow_abbrev=False).parse_known_args()[1]
    name = next((first for word in words if (first := word.split("/")[0]) in catalog.SUITES), "")
    suite = catalog.suite(name)
    p = suite_parser(suite, suite.description if name else
                     f"{description}\n{suite.description}\n\nsuites: {' '.join(catalog.SUITES)}")
    if p.parse_intermixed_args().quick:
        p.set_defaults(**suite.quick)
    o = p.parse_intermixed_args(namespace=argparse.Namespace(suite_name=name))
    if o.list:
        print(listing(suite))
        p.exit()
    if o.report and not (o.results and o.results.exists()):
        p.error("--report needs an existing file of --results")
    find_programs(o)
    choose(p, o)
    return o
