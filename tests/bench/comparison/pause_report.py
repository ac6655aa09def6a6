"""The table and the chart of clients' pauses, from the saved results of tests/bench/pauses."""
import statistics

from comparison import catalog
from comparison.report import BROKERS, STROKES, label, markdown, picture
from suites.pauses import CLIENTS

PAIR = ("chronikd", "kafka")
PANELS = {"java.idempotent": ("Java", "producer"), "java.consumer": ("Java", "consumer"),
          "librdkafka.producer": ("librdkafka", "plain producer"),
          "librdkafka.idempotent": ("librdkafka", "idempotent producer")}
LEFT, TOP, PANEL_WIDTH, BAR_WIDTH_MAX, BAR_HEIGHT, ROW_HEIGHT = 140, 70, 155, 115, 12, 32
WHOLE = 0.95  # of a fault's length, because a fault needs a moment to take effect


def pause(results, workload, broker, client):
    """Returns the median and its text, in which "+" marks a pause that lasted the whole fault."""
    runs = [r["figures"] for r in results if (r["workload"], r["broker"]) == (workload, broker)]
    if not runs:
        raise RuntimeError(f"there is no result of {workload} with {broker}")
    if client not in runs[0]:
        return 0, "–"
    seconds, fault_s = (statistics.median(run[key] for run in runs) for key in (client, "fault_s"))
    return seconds, f"{seconds:.{int(seconds < 9.95)}f}" + "+" * (seconds >= WHOLE * fault_s)


def titles(workloads):
    return [catalog.find(name).title for name in workloads]


def table(results, workloads):
    return markdown(["client", *titles(workloads)], *(
        [title, *("/".join(pause(results, workload, broker, client)[1] for broker in PAIR)
                  for workload in workloads)] for client, title in CLIENTS.items()))


def box(x, y, width, height, colour):
    return f'<rect x="{x}" y="{y}" width="{width:.1f}" height="{height}" fill="{colour}"/>'


def chart(results, workloads):
    """Returns a picture with a panel for each client. All bars have the same linear scale."""
    width, bottom = LEFT + PANEL_WIDTH * len(PANELS), TOP + ROW_HEIGHT * len(workloads)
    title = "Longest pause in seconds (shorter is better)"
    parts = ['<g font-weight="bold">', label(12, 22, title, "start"), "</g>",
             label(12, bottom + 17, "+ The pause lasted for the whole fault.", "start")]
    for i, broker in enumerate(PAIR):
        x = width - 190 + 95 * i
        parts += [box(x, 12, 12, 12, STROKES[broker][0]),
                  label(x + 17, 22, BROKERS[broker], "start")]
    for row, text in enumerate(titles(workloads)):
        y = TOP + ROW_HEIGHT * row
        parts += [box(0, y, width, ROW_HEIGHT, "white" if row % 2 else "#f2f2f2"),
                  label(12, y + 20, text, "start")]
    bars = []
    for column, (client, lines) in enumerate(PANELS.items()):
        x = LEFT + PANEL_WIDTH * column
        parts += [label(x, TOP - 22 + 14 * i, text, "start") for i, text in enumerate(lines)]
        bars += [(*pause(results, workload, broker, client), x,
                  TOP + ROW_HEIGHT * row + 3 + (BAR_HEIGHT + 2) * i, STROKES[broker][0])
                 for row, workload in enumerate(workloads) for i, broker in enumerate(PAIR)]
    for seconds, text, x, y, colour in bars:
        length = max(1, BAR_WIDTH_MAX * seconds / max(bars)[0])
        parts += [box(x, y, length, BAR_HEIGHT, colour),
                  label(x + length + 4, y + 10, text, "start")]
    return picture(title, width, bottom + 26, parts)
