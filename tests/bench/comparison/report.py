"""Markdown tables and an SVG plot, from the saved results of tests/bench/compare."""
import itertools
import math
import statistics
import typing

from comparison import catalog
from comparison.declarations import Mark
from comparison.workloads import WORKLOADS

DISKS = {"local": "local disk", "volume": "cloud volume"}
BROKERS = {"chronikd": "chronikd", "old": "other build", "kafka": "Kafka 4.4",
           "synced": "Kafka 4.4, synced", "smaller": "chronikd, smaller size",
           "tls": "chronikd, TLS", "offload": "offloading", "offload-tls": "offloading, TLS",
           "kafka-tls": "Kafka 4.4, TLS", "null": "null sink"}
RIVALS = ("old", "kafka", "null")  # Each gets a column for chronikd's advantage.
STROKES = {"chronikd": ("#0072b2", "none"), "old": ("#777777", "2 3"),
           "kafka": ("#d55e00", "8 3"), "synced": ("#009e73", "8 3 2 3")}
# key: (title, unit, factor, more is better)
FIGURES = {
    "mb_s": ("throughput", "MB/s", 1, True),
    "cpu_s_gb": ("CPU time", "CPU-s/GB", 1, False),
    "of_bare": ("relative to a bare durable append", "times", 1, True),
    "amplification": ("write amplification", "times", 1, False),
    "written": ("bytes written for each byte of a replica", "times", 1, False),
    "slowest_period": ("slowest minute, relative to the mean", "times", 1, True),
    "memory_growth": ("memory in the last minute, relative to the second", "times", 1, False),
    "new_epochs": ("changes of leaders", "partitions", 1, False),
    "restart_s": ("restart of a node, until it is in the ISR", "s", 1, False),
    "before_p99_us": ("latency before, p99", "ms", 1e-3, False),
    "neighbour_p50_us": ("latency of the small records, p50", "ms", 1e-3, False),
    "neighbour_p99_us": ("latency of the small records, p99", "ms", 1e-3, False),
    "live_p50_us": ("latency of the live records, p50", "ms", 1e-3, False),
    "live_p99_us": ("latency of the live records, p99", "ms", 1e-3, False),
    **{f"{name}_us": (f"latency, {name}", "ms", 1e-3, False)
       for name in ("mean", "p50", "p99", "p99.9", "max")},
}
PANEL_WIDTH, LEFT, RIGHT, TOP, BOTTOM, HEIGHT = 440, 60, 410, 40, 260, 340


class Figure(typing.NamedTuple):
    title: str
    unit: str
    factor: float
    more_is_better: bool
    marks: list


def figures_of(workload):
    """Returns the figures that a workload declares, by their keys. Of those with their own title,
    rates and the figures with a lower limit are better when they are higher."""
    found = {}
    for entry in catalog.find(workload).figures:
        key, *rest = [entry] if isinstance(entry, str) else entry
        marks = [mark for mark in rest if isinstance(mark, Mark)]
        if len(marks) == len(rest):
            found[key] = Figure(*FIGURES[key], marks)
        else:
            title, unit = rest[:2]
            found[key] = Figure(title, unit, 1e-3 if key.endswith("_us") and unit == "ms" else 1,
                                unit.endswith(("/s", "/trip")) or
                                any(m.more_is_better for m in marks), marks)
    return found


def among(results, field, names):
    return [name for name in names if any(result[field] == name for result in results)]


def in_order(results, field, names):
    """Returns the values of a field: first those among `names`, and then the others."""
    return list(dict.fromkeys(among(results, field, names) + [r[field] for r in results]))


def rows(results, workload):
    """Yields each measured figure of a workload, with the values of each broker's runs."""
    for key, figure in figures_of(workload).items():
        found = {}
        for r in results:
            if r["workload"] == workload and key in r["figures"]:
                found.setdefault(r["broker"], []).append(r["figures"][key] * figure.factor)
        if found:
            yield figure, found


def show_number(value):
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"


def rounded(value):
    """A few runs support only two digits. Hundreds keep their third, so that 104 is not 100."""
    return show_number(round(value) if 100 <= value < 1000 else float(f"{value:.2g}"))


def cell(values, unit, with_range):
    if not values:
        return ""
    text = f"{rounded(statistics.median(values))} {unit}"
    if with_range and len(values) > 1:
        text += f" ({rounded(min(values))} to {rounded(max(values))})"
    return text


def advantage(figure, found, rival):
    """Returns how many times better chronikd's median is, or 0 if that is unknown."""
    ours, theirs = (statistics.median(found.get(name, [0])) for name in ("chronikd", rival))
    if min(ours, theirs) <= 0:
        return 0
    return ours / theirs if figure.more_is_better else theirs / ours


def verdicts(figure, found):
    """Yields a text for each mark that can be judged, and whether the mark is met."""
    for limit, more, of, in_each_run in figure.marks:
        if "chronikd" in found and (not of or of in found):
            worst = min if more else max
            value = (worst if in_each_run else statistics.median)(found["chronikd"])
            bound = limit * (statistics.median(found[of]) if of else 1)
            yield (f"at {'least' if more else 'most'} {show_number(limit)} " +
                   (f"times {BROKERS[of]}" if of else figure.unit) + " in each run" * in_each_run,
                   value >= bound if more else value <= bound)


def missed_marks(results):
    return [f"{workload} misses a mark: {figure.title}, {text}"
            for workload in in_order(results, "workload", [])
            for figure, found in rows(results, workload)
            for text, is_met in verdicts(figure, found) if not is_met]


def wins_of_kafka(results):
    """Yields a paragraph about the workloads whose first figure is better on Kafka."""
    times = {workload: advantage(*next(rows(results, workload)), "kafka")
             for workload in in_order(results, "workload", [])}
    if any(times.values()):
        wins = [f"`{name}`" for name in sorted(times, key=times.get) if 0 < times[name] < 1]
        yield f"Kafka is better in {', '.join(wins) or 'no workload'}.\n\n"


def table(results, with_range, with_marks):
    """Yields the cells of one suite on one disk. A "!" marks figures that others disturbed."""
    names = in_order(results, "broker", BROKERS)
    workloads = in_order(results, "workload", WORKLOADS)
    rivals = [name for name in names if name in RIVALS and "chronikd" in names]
    with_marks &= any(figure.marks for name in workloads for figure in figures_of(name).values())
    disturbed = {(r["workload"], r["broker"]) for r in results if r["figures"].get("disturbed")}
    place = "" if catalog.split(workloads[0])[0] else f" on the {DISKS[results[0]['disk']]}"
    yield [f"workload{place}", "runs", "measurement",
           *(BROKERS.get(name, name) for name in names),
           *(f"advantage over {BROKERS[name]}" for name in rivals), *["mark"] * with_marks]
    for workload in workloads:
        for i, (figure, found) in enumerate(rows(results, workload)):
            cells = ["", ""] if i else [f"`{workload}`: {catalog.find(workload).title}",
                                        " or ".join(map(str, sorted({*map(len, found.values())})))]
            cells += [figure.title, *(cell(found.get(name), figure.unit, with_range) +
                                      " !" * (name in found and (workload, name) in disturbed)
                                      for name in names)]
            advantages = [advantage(figure, found, name) for name in rivals]
            cells += [cell([times], "times", False) if times else "" for times in advantages]
            yield cells + ["; ".join(f"{text}: {'met' if is_met else 'MISSED'}"
                                     for text, is_met in verdicts(figure, found))] * with_marks


def markdown(heading, *lines):
    yield "| " + " | ".join(heading) + " |"
    yield "|---" * len(heading) + "|"
    yield from ("| " + " | ".join(cells) + " |" for cells in lines)


def tables(results, with_range, with_marks=False):
    """Yields the lines of one table for each suite and each disk."""
    for suite, disk in itertools.product(["", *catalog.SUITES], DISKS):
        if here := [r for r in results
                    if r["disk"] == disk and catalog.split(r["workload"])[0] == suite]:
            yield from markdown(*table(here, with_range, with_marks))
            yield ""


def label(x, y, text, anchor="middle"):
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{text}</text>'


def line(points, colour, dashes="none", width=2):
    path = " ".join(f"{x:.1f},{y:.1f}" for x, y in points)
    return (f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="{width}" '
            f'stroke-dasharray="{dashes}"/>')


def picture(title, width, height, parts):
    """The picture has its own background, so that it is also readable on a dark page."""
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
                      f'viewBox="0 0 {width} {height}"',
                      ' font-family="sans-serif" font-size="12">', f"<title>{title}</title>",
                      '<rect width="100%" height="100%" fill="white"/>', *parts, "</svg>\n"])


def panel(results, disk):
    """Yields one disk's elements. All panels have the same axes."""
    rates = {name: int(name.split("-")[1]) for name in among(results, "workload", WORKLOADS)}
    powers = [math.log10(result["figures"]["p99_us"] / 1000) for result in results]
    low, high, rate_max = math.floor(min(powers)), math.floor(max(powers)) + 1, max(rates.values())

    def place(rate, ms):
        return (LEFT + (RIGHT - LEFT) * rate / rate_max,
                BOTTOM - (BOTTOM - TOP) * (math.log10(ms) - low) / (high - low))

    yield label((LEFT + RIGHT) / 2, TOP - 18, f"p99 produce latency on the {DISKS[disk]}")
    yield label((LEFT + RIGHT) / 2, BOTTOM + 38, "thousands of 1 KiB records per second")
    for ms in [m * 10 ** power for power in range(low, high) for m in (1, 3)] + [10 ** high]:
        yield line([place(0, ms), place(rate_max, ms)], "#dddddd", width=1)
        tick = f"{ms:g} ms" if ms < 1000 else f"{ms / 1000:g} s"
        yield label(LEFT - 5, place(0, ms)[1] + 4, tick, "end")
    for rate in range(0, rate_max + 1, 10):
        yield label(place(rate, 1)[0], BOTTOM + 18, rate)
    for name in among(results, "broker", BROKERS):
        runs = {rate: [r["figures"]["p99_us"] / 1000 for r in results
                       if (r["disk"], r["workload"], r["broker"]) == (disk, workload, name)]
                for workload, rate in rates.items()}
        points = [place(rate, statistics.median(ms)) for rate, ms in runs.items() if ms]
        yield line(points, *STROKES[name])
        for x, y in points:
            yield f'<circle cx="{x:.1f}" cy="{y:.1f}" r="3" fill="{STROKES[name][0]}"/>'


def plot(results):
    """Returns a picture of the median p99 latency against the load."""
    results = [result for result in results if result["workload"].startswith("steady-")]
    if not results:
        raise RuntimeError("the plot needs results of the steady-N workloads")
    disks, names = among(results, "disk", DISKS), among(results, "broker", BROKERS)
    width = max(PANEL_WIDTH * len(disks), 2 * LEFT + 130 * len(names))
    parts = []
    for i, disk in enumerate(disks):
        parts += [f'<g transform="translate({i * PANEL_WIDTH})">', *panel(results, disk), "</g>"]
    for i, name in enumerate(names):
        x, y = LEFT + 130 * i, HEIGHT - 16
        parts += [line([(x, y), (x + 30, y)], *STROKES[name]),
                  label(x + 36, y + 4, BROKERS[name], "start")]
    return picture("Latency against load", width, HEIGHT, parts)
