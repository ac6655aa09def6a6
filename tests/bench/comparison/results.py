"""The saved results, which are one line of JSON for each turn, and the turns that they lack."""
import json
import sys
import time

from comparison import catalog, report
from comparison.declarations import KAFKAS

STARTED = time.monotonic()


def progress(text):
    print(f"{time.monotonic() - STARTED:6.1f} s  {text}", file=sys.stderr, flush=True)


class Results(list):
    def __init__(self, file):
        lines = file.read_text("ascii").splitlines() if file and file.exists() else []
        super().__init__(map(json.loads, lines))
        self.file = file

    def missing_turns(self, o, disk):
        """Yields (run, workload, broker). The order of the brokers rotates from run to run."""
        done = {(r["run"], r["workload"], r["broker"]) for r in self if r["disk"] == disk}
        workloads = {name: catalog.find(name) for place, name in o.chosen if place == disk}
        runs = {name: o.runs or workload.runs for name, workload in workloads.items()}
        for run in range(1, max(runs.values(), default=0) + 1):
            first = (run - 1) % len(o.brokers)
            for name in (name for name in workloads if run <= runs[name]):
                for broker in o.brokers[first:] + o.brokers[:first]:
                    if (run, name, broker) not in done and \
                            (workloads[name].with_kafka or broker not in KAFKAS) and \
                            o.suite.takes_part(o, catalog.split(name)[1], broker):
                        yield run, name, broker

    def add(self, disk, turn, figures, **circumstances):
        run, workload, broker = turn
        figures = {k: v for k, v in figures.items() if isinstance(v, (int, float))}
        self.append({"disk": disk, "workload": workload, "broker": broker, "run": run,
                     **circumstances, "time": int(time.time()),
                     "figures": {k: float(f"{v:.4g}") for k, v in figures.items()}})
        if self.file:
            with open(self.file, "a", encoding="ascii") as file:
                print(json.dumps(self[-1]), file=file)
        progress(f"run {run}, {workload}, {broker}: " +
                 " ".join(f"{key}={report.show_number(figures[key])}"
                          for key in report.figures_of(workload) if key in figures))
