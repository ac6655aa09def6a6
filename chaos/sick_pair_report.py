"""The results of --second: the comparison of a run with its control, and the table."""

import os
from collections.abc import Iterator, Sequence

import sick_report
from sick_pair_faults import FLOODED
from sick_report import Result
from steady import ROLES

MARGIN_S = 5
FIRST = "first"  # the role for the longest pause of any client before the second event
COLUMNS = ((FIRST,), ROLES, ("quiet",), ("internal",))
LEGEND = "first / busy / quiet / internal"


def count_departures(result: Result) -> int:
    """Returns how often an overloaded node has left the same ISR."""
    return max(result.departures.values(), default=0)


def missed_targets(result: Result, control: Result) -> Iterator[str]:
    """An overloaded node may leave an ISR once for each of the events."""
    yield from ("control: " + failure for failure in control.failures)
    for client, pauses in result.pauses_s.items():
        for role, pause in pauses.items():
            usual = control.pauses_s.get(client, {}).get(role)
            if usual is not None and pause > usual + MARGIN_S:
                yield "pause: %s (%s) waited for %.1f s, and for %.1f s without the rule" % (
                    client, role, pause, usual)
    if count_departures(result) > count_departures(control) + 1 + (result.second != "none"):
        yield "flapping: the overloaded node left an ISR %d times, against %d without the rule" % (
            count_departures(result), count_departures(control))


def figures(result: Result) -> str:
    def longest(roles: Sequence[str]) -> str:
        found = [by_role[role] for by_role in result.pauses_s.values() for role in roles
                 if role in by_role]
        return "%.1f" % max(found) if found else "-"
    return " / ".join(map(longest, COLUMNS)) + (
        " (%d)" % count_departures(result) if {result.fault, result.second} & set(FLOODED) else "")


def describe(result: Result, control: Result) -> Iterator[str]:
    yield "%s: the longest pauses in seconds, %s" % (result.name, LEGEND)
    for title, run in (("with the rule", result), ("without it", control)):
        yield "  %-15s%s" % (title, figures(run))
        details = (*run.longest.values(), *run.notes, run.records)
        yield from ("    " + text for text in details if text)
    yield from ("  FAILED " + text for text in result.failures)


def markdown(paths: Sequence[str]) -> Iterator[str]:
    """Each file with pairs has a table of its own."""
    for path in paths:
        results = [result for result in sick_report.read(path) if result.second]
        controls = {result.name: result for result in results if result.is_control}
        if results:
            yield from ("The longest pauses of %s in seconds, %s, and an overloaded node's "
                        "departures from an ISR:" % (os.path.basename(path).removesuffix(".json"),
                                                     LEGEND), "",
                        "| faults | set aside first | with the rule | without it | failures |",
                        "|---|---|---|---|---|")
            for result in results:
                if not result.is_control:
                    failures = dict.fromkeys(text.split(":")[0] for text in result.failures)
                    yield "| %s |" % " | ".join((
                        result.name, "yes" if result.set_aside else "no", figures(result),
                        figures(controls[result.name]), ", ".join(failures) or "-"))
            yield ""
