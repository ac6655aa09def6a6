"""The tables of the manual, generated from the saved results.

A page encloses each table in two comments. The first comment says what the table contains:

    <!-- results: sustained volume:keyed/mb_s,written -->     some figures; by default the first
    <!-- all results: production main -->                     all figures of workloads and sets
    <!-- end of results -->
"""
import json
import pathlib
import re
import statistics

from comparison import report
from comparison.workloads import SETS, WORKLOADS

ROOT = pathlib.Path(__file__).resolve().parents[3]
RESULTS = ROOT / "docs" / "develop" / "results.jsonl"
PLOT = ROOT / "docs" / "develop" / "latency.svg"
TABLE = re.compile(r"(<!-- (all )?results: ([^>]*) -->\n).*?(<!-- end of results -->)", re.DOTALL)
EXHAUSTED = 0.9  # of the cores' time


def locate(word):
    """Returns the disk and the name of a workload."""
    name = word.removeprefix("volume:")
    return "local" if name == word else "volume", name


def summary_cell(results, key):
    """A dagger marks a latency that was measured on exhausted cores."""
    _, unit, factor, _ = report.FIGURES[key]
    text = report.cell([result["figures"][key] * factor for result in results], unit, False)
    busy = [result["figures"].get("cores_busy", 0) for result in results]
    return text + " †" * (bool(results) and unit == "ms" and statistics.median(busy) >= EXHAUSTED)


def summary(results, words):
    yield "| workload | disk | measurement | chronikd | Kafka 4.4 |"
    yield "|---|---|---|---|---|"
    for word in words:
        workload, _, keys = word.partition("/")
        disk, name = locate(workload)
        found = [[r for r in results if (r["disk"], r["workload"], r["broker"]) == (disk, name, b)]
                 for b in ("chronikd", "kafka")]
        if not found[0]:
            raise RuntimeError(f"{RESULTS} has no result of {workload}")
        for i, key in enumerate(keys.split(",") if keys else WORKLOADS[name].figures[:1]):
            cells = ["", ""] if i else [WORKLOADS[name].title, report.DISKS[disk]]
            cells += [report.FIGURES[key][0], *(summary_cell(one, key) for one in found)]
            yield "| " + " | ".join(cells) + " |"


def details(results, words):
    chosen = {locate(member) for word in words for member in SETS.get(word, word).split()}
    if missing := chosen - {(r["disk"], r["workload"]) for r in results}:
        raise RuntimeError(f"{RESULTS} has no result of {sorted(missing)}")
    return report.tables([r for r in results if (r["disk"], r["workload"]) in chosen], False)


def generated():
    """Yields each file that depends on the saved results, with the text that it should have."""
    results = [json.loads(line) for line in RESULTS.read_text("ascii").splitlines()]

    def table(match):
        lines = (details if match[2] else summary)(results, match[3].split())
        return match[1] + "\n".join(lines).strip() + "\n" + match[4]

    yield PLOT, report.plot(results)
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
