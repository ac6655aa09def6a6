"""The tables of the manual, generated from the saved results.

A page encloses each table in two comments. The first comment says what the table contains:

    <!-- results: sustained volume:keyed/mb_s,written -->     some figures; by default the first
    <!-- all results: production main -->                     all figures of workloads and sets
    <!-- results: scale/busy/mb_s disk/64k@java -->           workloads of suites
    <!-- paired results: loop/three-15k -->                   beside the other build
    <!-- all results: mirror scale/million -->                whole suites, too
    <!-- pause results: pauses -->                            a column for each fault
    <!-- end of results -->
"""
import collections
import functools
import pathlib
import re
import statistics

from comparison import catalog, pause_report, report
from comparison.results import Results

ROOT = pathlib.Path(__file__).resolve().parents[3]
RESULTS = ROOT / "docs" / "develop" / "results.jsonl"
PAUSES = ROOT / "docs" / "develop" / "pauses.svg"
TABLE = re.compile(r"(<!-- (\w+ )?results: ([^>]*) -->\n).*?(<!-- end of results -->)", re.DOTALL)
EXHAUSTED = 0.9  # of the cores' time


def locate(word):
    """Returns the disk and the full name of each workload that a word stands for."""
    suite_name, name, parameters = catalog.split(word)
    suite = catalog.suite(suite_name)
    return [catalog.locate(suite_name, member, parameters)
            for member in catalog.members(suite, name) or suite.workloads]


def sound(results):
    """Returns the results without the figures whose runs differ twofold, and without the latencies
    that were measured on exhausted cores."""
    turns = collections.defaultdict(list)
    for r in results:
        turns[r["disk"], r["workload"], r["broker"]].append(r["figures"])

    def is_sound(runs, key, figure):
        values = [run[key] for run in runs if key in run]
        busy = statistics.median(run.get("cores_busy", 0) for run in runs)
        return max(values) <= 2 * min(values) and (figure.unit != "ms" or busy < EXHAUSTED)

    return [{**r, "figures": {
        key: r["figures"][key] for key, figure in report.figures_of(r["workload"]).items()
        if key in r["figures"] and
        is_sound(turns[r["disk"], r["workload"], r["broker"]], key, figure)}} for r in results]


def summary_cell(results, key, figure):
    values = [r["figures"][key] * figure.factor for r in results if key in r["figures"]]
    return report.cell(values, figure.unit, False)


def summary(results, words, brokers=("chronikd", "kafka", "synced")):
    """Empty columns are left out. A suite chooses its own disks, so its rows name no disk."""
    lines = [["workload", "disk", "measurement", *map(report.BROKERS.get, brokers)]]
    for word in words:
        parts = word.split("/")
        n_parts = 2 if parts[0] in catalog.SUITES else 1  # of the workload's name
        disk, name = locate("/".join(parts[:n_parts]))[0]
        figures = report.figures_of(name)
        found = [[r for r in results if (r["disk"], r["workload"], r["broker"]) == (disk, name, b)]
                 for b in brokers]
        disk_title = "" if parts[0] in catalog.SUITES else report.DISKS[disk]
        if not found[0]:
            raise RuntimeError(f"{RESULTS} has no result of {word}")
        for i, key in enumerate(parts[-1].split(",") if parts[n_parts:] else list(figures)[:1]):
            cells = ["", ""] if i else [catalog.find(name).title, disk_title]
            lines.append([*cells, figures[key].title,
                          *(summary_cell(one, key, figures[key]) for one in found)])
    return report.markdown(*zip(*(column for column in zip(*lines) if any(column[1:]))))


def details(results, words):
    chosen = {member for word in words for member in locate(word)}
    if missing := chosen - {(r["disk"], r["workload"]) for r in results}:
        raise RuntimeError(f"{RESULTS} has no result of {sorted(missing)}")
    return report.tables([r for r in results if (r["disk"], r["workload"]) in chosen], False)


def pauses(results, words):
    return pause_report.table(results, [name for word in words for _, name in locate(word)])


FORMS = {None: summary, "all ": details, "pause ": pauses,
         "paired ": functools.partial(summary, brokers=("chronikd", "old"))}


def generated():
    """Yields each file that depends on the saved results, with the text that it should have."""
    results = Results(RESULTS)

    def table(match):
        shown = results if match[2] == "pause " else sound(results)
        lines = FORMS[match[2]](shown, match[3].split())
        return match[1] + "\n".join(lines).strip() + "\n" + match[4]

    yield PAUSES, pause_report.chart(results, [name for _, name in locate("pauses")])
    for page in (ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))):
        yield page, TABLE.sub(table, page.read_text("utf-8"))


def update(only_check):
    for path, text in generated():
        if path.read_text("utf-8") == text:
            continue
        if only_check:
            raise RuntimeError(f"{path} differs from the saved results; "
                               "run tests/bench/compare --publish")
        path.write_text(text, "utf-8")
