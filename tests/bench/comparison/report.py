"""Markdown tables and an SVG plot, from the saved results of tests/bench/compare."""
import math
import statistics

from comparison.workloads import WORKLOADS
from figures import ratios, show_number

DISKS = {"local": "local disk", "volume": "cloud volume"}
BROKERS = {"chronikd": "chronikd", "old": "other build", "kafka": "Kafka 4.4",
           "synced": "Kafka 4.4, synced"}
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
    "live_p99_us": ("latency of the live records, p99", "ms", 1e-3, False),
    **{f"{name}_us": (f"latency, {name}", "ms", 1e-3, False)
       for name in ("mean", "p50", "p99", "p99.9", "max")},
}
PANEL_WIDTH, LEFT, RIGHT, TOP, BOTTOM, HEIGHT = 440, 60, 410, 40, 260, 340


def among(results, field, names):
    return [name for name in names if any(result[field] == name for result in results)]


def series(results, disk, workload, broker, key):
    """Returns a figure's value in each run."""
    return {r["run"]: r["figures"][key] * FIGURES[key][2] for r in results
            if (r["disk"], r["workload"], r["broker"]) == (disk, workload, broker)}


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


def tables(results, with_range):
    """Yields the lines of one table for each disk."""
    for disk in among(results, "disk", DISKS):
        here = [result for result in results if result["disk"] == disk]
        names = among(here, "broker", BROKERS)
        rivals = [name for name in names if name in ("old", "kafka") and "chronikd" in names]
        heading = [f"workload on the {DISKS[disk]}", "runs", "measurement",
                   *map(BROKERS.get, names), *(f"advantage over {BROKERS[n]}" for n in rivals)]
        yield "| " + " | ".join(heading) + " |"
        yield "|---" * len(heading) + "|"
        for workload in among(here, "workload", WORKLOADS):
            for i, key in enumerate(WORKLOADS[workload].figures):
                title, unit, _, more = FIGURES[key]
                found = {name: series(here, disk, workload, name, key) for name in names}
                counts = sorted({len(runs) for runs in found.values() if runs})
                cells = ["", ""] if i else [f"`{workload}`: {WORKLOADS[workload].title}",
                                            " or ".join(map(str, counts))]
                cells += [title, *(cell(found[n].values(), unit, with_range) for n in names)]
                for name in rivals:
                    ours, theirs = ([statistics.median(found[n].values() or [0])]
                                    for n in ("chronikd", name))
                    cells.append(cell(ratios(ours, theirs, more), "times", False))
                yield "| " + " | ".join(cells) + " |"
        yield ""


def label(x, y, text, anchor="middle"):
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{text}</text>'


def line(points, colour, dashes="none", width=2):
    path = " ".join(f"{x:.1f},{y:.1f}" for x, y in points)
    return (f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="{width}" '
            f'stroke-dasharray="{dashes}"/>')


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
        points = [place(rate, statistics.median(runs.values())) for workload, rate in rates.items()
                  if (runs := series(results, disk, workload, name, "p99_us"))]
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
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{HEIGHT}" '
             f'viewBox="0 0 {width} {HEIGHT}"', ' font-family="sans-serif" font-size="12">',
             "<title>Latency against load</title>",
             '<rect width="100%" height="100%" fill="white"/>']
    for i, disk in enumerate(disks):
        parts += [f'<g transform="translate({i * PANEL_WIDTH})">', *panel(results, disk), "</g>"]
    for i, name in enumerate(names):
        x, y = LEFT + 130 * i, HEIGHT - 16
        parts += [line([(x, y), (x + 30, y)], *STROKES[name]),
                  label(x + 36, y + 4, BROKERS[name], "start")]
    return "\n".join([*parts, "</svg>\n"])
