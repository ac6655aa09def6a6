"""Measures the longest pauses of real clients while one node of three has a fault.

Each turn is a run of chaos/run --sick, which docs/develop/chaos-sick.md describes. The brokers and
the clients have their default settings. The suite requires root, Java, Maven, Go and pip. If
chronikd misses a target of the chaos test, the turn's figures are saved, and its files are kept."""
import json
import signal
import subprocess
from functools import partial

from broker import ROOT, Failed
from comparison.bench import flags
from comparison.declarations import Suite, Workload, at_most

# name: (title, seconds). A fault outlasts the timeouts that can end its pauses. The restarts take
# as long as the broker needs.
FAULTS = {
    "kill": ("kill -9", 25),
    "rolling-restart": ("rolling restart", 10),
    "slow-disk": ("slow disk", 30),
    "hung-disk": ("hanging disk", 40),
    "cut-off": ("cut off from peers", 40),
    "silent": ("silent node", 70),
}
LIBRARIES = {"java": "Java", "librdkafka": "librdkafka", "franz-go": "franz-go"}
KINDS = {"producer": "plain producer", "idempotent": "idempotent producer", "consumer": "consumer",
         "group": "group", "group*": r"group\*", "transaction": "transaction",
         "transaction*": r"transaction\*", "healthy": "healthy partitions"}
CLIENTS = {f"{library}.{kind}": f"{LIBRARIES[library]} {KINDS[kind]}"
           for library in LIBRARIES for kind in KINDS
           if kind != "producer" or library == "librdkafka"}


def figures_of(result, is_kafka):
    """A missed target must not discard a turn, or a resumed command would keep only good turns."""
    if errors := [text for text in result["failures"]
                  if not text.startswith(("pause:", "latency:", "set aside:"))]:
        raise Failed("\n".join(errors))
    return {**{f"{library}.{kind}": seconds for library, pauses in result["pauses_s"].items()
               for kind, seconds in pauses.items()},
            "fault_s": result["lasted_s"], "missed": None if is_kafka else len(result["failures"])}


def measure(fault, seconds, bench):
    o, saved = bench.o, bench.work / "result.json"
    process = bench.spawn(
        f"{ROOT}/chaos/run", *(f"--client={name}" for name in LIBRARIES),
        *(["--kafka"] if bench.is_kafka else [f"--set={k}={v}" for k, v in bench.settings.items()]),
        *flags(sick=fault, target=o.target, seconds=o.seconds or seconds, save=saved,
               work=bench.work / "chaos", binary=bench.program,
               load=bench.tools.path("chaos_load"), ctl=bench.tools.path("chronikctl")),
        stderr=subprocess.STDOUT, start_new_session=True)
    bench.callback(process.wait)
    bench.callback(process.send_signal, signal.SIGINT)  # It has to thaw and unmount its disks.
    output = process.communicate()[0]
    if o.raw:
        print(*process.args, "\n" + output, file=o.raw, flush=True)
    if not saved.exists():
        raise Failed(output)
    figures = figures_of(json.loads(saved.read_text("utf-8"))[0], bench.is_kafka)
    bench.has_failed = bool(figures["missed"])
    return figures


FIGURES = [*((key, title, "s") for key, title in CLIENTS.items()),
           ("missed", "misses in the chaos test", "targets", at_most(0, in_each_run=True))]
SUITE = Suite(
    __doc__, {name: Workload(title, partial(measure, name, seconds), FIGURES, nodes=3)
              for name, (title, seconds) in FAULTS.items()},
    ("chronikctl", "chaos_load", "chaos_check"), runs=1, with_kafka=True, quick={"seconds": 5},
    parameters={"target": ("other", "the node that has the fault", "other", "controller"),
                "seconds": (0, "the length of every fault; 0 gives each fault its own length")})
