"""The results of --sick: the figures, the targets that they miss, and the tables."""

import bisect
import json
import math
import os
import statistics
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass, field

from relays import RELEASES
from sick_faults import FAULTS, asks_unlisted_nodes, rerouted
from steady import KINDS

MAX_PAUSE_S = 5
MAX_LOOKUPS_S = 10  # for a group that keeps asking its former coordinator for the successor
TARGETS = ("controller", "other")
ADAPT_S = 20  # after this time of a slow fault, the latency has to be near its earlier value


@dataclass
class Result:
    """One fault on one target. The dictionaries are by library, and times count from the fault's
    beginning."""

    fault: str
    target: str
    seconds: int
    second: str = ""  # the second event of a pair
    is_control: bool = False  # of a pair
    run: int = 0  # of --runs
    node: int = 0
    lasted_s: float = 0  # a rolling restart can take longer than `seconds`
    releases: dict[str, str] = field(default_factory=dict)  # as each relay names its library
    pauses_s: dict[str, dict[str, float]] = field(default_factory=dict)  # then by kind or role
    longest: dict[str, str] = field(default_factory=dict)  # describes the longest pause
    p99_before_ms: dict[str, float | None] = field(default_factory=dict)
    p99_during_ms: dict[str, float | None] = field(default_factory=dict)
    errors: dict[str, dict[str, int]] = field(default_factory=dict)  # that the application saw
    leader_changes: int = 0  # of the partition that had the most
    departures: dict[str, int] = field(default_factory=dict)  # the most from one ISR, by node
    moves: list[str] = field(default_factory=list)  # the changes of leaders and ISRs
    set_aside: int = 0
    status: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    records: str = ""  # the judge's summary; empty unless it has passed the history
    failures: list[str] = field(default_factory=list)

    @property
    def name(self) -> str:
        return "%s (%s)" % (" + ".join(filter(None, (self.fault, self.second))), self.target)


def longest_pause(times: Sequence[float], begin: float, end: float) -> tuple[float, float]:
    """Returns the length and start of the longest part of [begin, end] without any of the times."""
    points = [begin, *times[bisect.bisect(times, begin):bisect.bisect(times, end)], end]
    return max((b - a, a) for a, b in zip(points, points[1:]))


def p99_ms(latencies: Iterable[tuple[float, float]], begin: float, end: float) -> float | None:
    """Of the records that were sent between the two times; None if there are none."""
    found = sorted(seconds for sent, seconds in latencies if begin <= sent < end)
    return round(found[math.ceil(0.99 * len(found)) - 1] * 1000, 1) if found else None


def missed_targets(result: Result, max_pause_s: float, margin_s: float,
                   moves_all_clients: bool = False) -> Iterator[str]:
    kind = FAULTS[result.fault]
    for library, pauses in result.pauses_s.items():
        if kind.is_silence and not moves_all_clients:
            pauses = {client: pauses[client] for client in rerouted(result.releases[library])}
        if kind.sends_away and asks_unlisted_nodes(result.releases.get(library, "")):
            pauses = {client: pause for client, pause in pauses.items()
                      if client != "group*" or pause > MAX_LOOKUPS_S}
        limit, why = max_pause_s, ""
        name, seconds = next((timeout for family, timeout in kind.timeouts.items()
                              if library.endswith(family)), ("", 0))
        if name and seconds + margin_s > limit:
            limit, why = seconds + margin_s, " (%s plus %g s)" % (name, margin_s)
        if kind.has_pause_target and max(pauses.values(), default=0) > limit:
            yield "pause: %s waited for %.1f s, and the target is %g s%s" % (
                library, max(pauses.values()), limit, why)
        before, during = result.p99_before_ms.get(library), result.p99_during_ms.get(library)
        if before is not None and during is not None and during > 3 * before + 10:
            yield "latency: the p99 of %s rose from %.0f ms to %.0f ms" % (library, before, during)
    if kind.max_leader_changes is not None and result.leader_changes > kind.max_leader_changes:
        yield "leaders: a partition had %d leader changes, and the target is %d" % (
            result.leader_changes, kind.max_leader_changes)
    if kind.moves_nothing and result.moves:
        yield "moves: leaders or ISRs changed %d times" % len(result.moves)
    if kind.sets_none_aside and result.set_aside:
        yield "set aside: a node was set aside %d times" % result.set_aside


def figure(ms: float | None) -> str:
    return "-" if ms is None else "%.0f" % ms


def describe(result: Result) -> Iterator[str]:
    yield "%s, node %d, %d s: %s" % (result.name, result.node, result.seconds,
                                     FAULTS[result.fault].what)
    if result.pauses_s:
        yield "  %-18s%s%s" % ("longest pause, s", "".join("%13s" % name for name in KINDS),
                               "   p99 before, from %d s on" % ADAPT_S * bool(result.p99_before_ms))
    for library, pauses in result.pauses_s.items():
        line = "  %-18s%s" % (library, "".join("%13.1f" % pauses[name] if name in pauses else
                                               "%13s" % "-" for name in KINDS))
        if result.p99_before_ms:
            line += "%10s ms, %s ms" % (figure(result.p99_before_ms[library]),
                                        figure(result.p99_during_ms[library]))
        yield line
    yield from ("  longest: " + text for text in result.longest.values())
    for library, errors in result.errors.items():
        yield from ("  errors: %s, %s (%d times)" % (library, *pair) for pair in errors.items())
    yield "  most leader changes of a partition: %d; nodes set aside: %d" % (result.leader_changes,
                                                                             result.set_aside)
    yield from ("  status " + text for text in result.status)
    yield from ("  " + text for text in (*result.notes, result.records) if text)
    yield from ("  FAILED " + text for text in result.failures)


def save(path: str, results: Iterable[Result]) -> None:
    with open(path, "w") as file:
        print(json.dumps([asdict(result) for result in results], indent=1), file=file)


def read(path: str) -> list[Result]:
    with open(path) as file:
        return [Result(**fields) for fields in json.load(file)]


def silences(paths: Sequence[str], titles: Sequence[str]) -> Iterator[str]:
    """A row for each kind of client and each target, over all runs of the silent faults."""
    rows: dict[tuple[str, str], list[list[float]]] = {}
    for column, path in enumerate(paths):
        for result in read(path):
            if not result.second and FAULTS[result.fault].is_silence:
                for library, pauses in result.pauses_s.items():
                    for kind, seconds in pauses.items():
                        cells = rows.setdefault((library, kind), [[] for _ in 2 * list(paths)])
                        cells[2 * column + (result.target != "controller")].append(seconds)

    def cell(found: Sequence[float]) -> str:
        if len(found) <= 1:
            return "%.1f" % found[0] if found else "-"
        return "%.1f (%d of %d)" % (statistics.median(found),
                                    sum(seconds <= MAX_PAUSE_S for seconds in found), len(found))
    if rows:
        heads = ["%s, %s" % (title, target) for title in titles for target in TARGETS]
        yield from ("The median pause in seconds beside a silent node, and the runs within %d "
                    "seconds:" % MAX_PAUSE_S, "", "| library | client | %s |" % " | ".join(heads),
                    "|---" * (len(heads) + 2) + "|")
        for (library, kind), cells in rows.items():
            yield "| %s | %s | %s |" % (library, kind, " | ".join(map(cell, cells)))
        yield ""


def releases(paths: Sequence[str], titles: Sequence[str]) -> Iterator[str]:
    """A row for each release, over all silent faults that ran with --releases."""
    columns = [[result for result in read(path) if not result.second and
                FAULTS[result.fault].is_silence and RELEASES.keys() & result.releases.keys()]
               for path in paths]
    libraries = dict.fromkeys(library for column in columns for result in column
                              for library in result.pauses_s)

    def pause(column: Sequence[Result], library: str, kind: str) -> str:
        found = [result.pauses_s.get(library, {}).get(kind, 0) for result in column]
        return "%.0f" % max(found) if any(found) else "-"

    def errors(column: Sequence[Result], library: str) -> str:
        return str(sum(sum(result.errors.get(library, {}).values()) for result in column))
    if libraries:
        yield from ("The longest pause in seconds beside a silent node, and the number of errors, "
                    "of %s:" % "/".join(titles), "",
                    "| release | %s | errors |" % " | ".join(KINDS),
                    "|---" * (len(KINDS) + 2) + "|")
        for library in libraries:
            cells = ["/".join(pause(column, library, kind) for column in columns) for kind in KINDS]
            yield "| %s | %s | %s |" % (library, " | ".join(cells),
                                        "/".join(errors(column, library) for column in columns))
        yield ""


def markdown(paths: Sequence[str]) -> Iterator[str]:
    """Each file is a column, with the file's name as its title."""
    columns = [{r.name: r for r in read(path) if not r.second} for path in paths]
    titles = [os.path.basename(path).removesuffix(".json") for path in paths]
    results = [result for column in columns for result in column.values()]
    libraries = list(dict.fromkeys(library for result in results for library in result.pauses_s))

    def table(caption: str, rows: Iterable[Result], cell: Callable[[Result], str]) -> Iterator[str]:
        names = dict.fromkeys(result.name for result in rows)
        if names:
            yield from (caption, "", "| fault | %s |" % " | ".join(titles),
                        "|---" * (len(titles) + 1) + "|")
            for name in names:
                cells = (cell(column[name]) if name in column else "-" for column in columns)
                yield "| %s | %s |" % (name, " | ".join(cells))
            yield ""

    def pauses(result: Result) -> str:
        return " / ".join("%.1f" % max(result.pauses_s[name].values())
                          if name in result.pauses_s else "-" for name in libraries) + (
            "" if result.records else " (records not verified)")

    def latencies(result: Result) -> str:
        return " / ".join("%s → %s" % (figure(result.p99_before_ms.get(name)),
                                       figure(result.p99_during_ms.get(name)))
                          for name in libraries)

    order = " / ".join(libraries)
    yield from table("The longest pause in seconds, of %s:" % order, results, pauses)
    yield from silences(paths, titles)
    yield from releases(paths, titles)
    yield from table("The p99 of acknowledgements in ms, before the fault and from its %dth second "
                     "on, of %s:" % (ADAPT_S, order),
                     (result for result in results if FAULTS[result.fault].is_slow), latencies)
    yield from table("The most leader changes of a partition, and how often a node was set aside:",
                     (result for result in results if FAULTS[result.fault].sets_none_aside or
                      FAULTS[result.fault].max_leader_changes),
                     lambda result: "%d, %d" % (result.leader_changes, result.set_aside))
