"""Two faults on different nodes, with a control: the same run with chronik.slow.node.ms=0.

The first fault begins, the second event follows, and both last until the end. Pauses count only
until then, because a client's backoff after a long outage varies by more than the target."""

import argparse
import functools
import multiprocessing
import os
import shutil
import time
from concurrent.futures import Future, ThreadPoolExecutor

import relays
import rounds
import sick
import sick_pair_report
import sick_quiet
import sick_report
from broker import Failed, Skipped, wait_until
from fault import Fault
from sick_faults import is_whole
from sick_pair_faults import FLOOD_TOPIC, FLOODED, PAIRED, Flood
from sick_quiet import QuietWrites
from sick_report import Result
from stage import Stage
from steady import ROLES, Steady

SECONDS = 24  # of both faults together
SET_ASIDE_S = 12  # a slow node has been set aside by then
STEADY_S = 120  # of an overload without a second event
# The controller may overlook another slowness if the machine delays all nodes.
SURELY_SET_ASIDE = ("full-disk", "limited-disk")
DISK_MEBIBYTES = 4096  # for the flood; the images are sparse


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument_group("two faults").add_argument(
        "--second", nargs="*", metavar="FAULT",
        help="with --sick: add these events on another node (default: all; --list names them), and "
             "compare each pair with a run that has chronik.slow.node.ms=0; both faults last for "
             "--seconds (default: %d)" % SECONDS)


def complete(parser: argparse.ArgumentParser, options: argparse.Namespace) -> None:
    if options.second is None:
        return
    if options.sick is None or options.kafka:
        parser.error("--second is for --sick, and not for --kafka")
    if options.runs is not None or options.set:
        parser.error("--second has no --runs or --set")
    if options.max_pause is not None or options.timeout_margin is not None:
        parser.error("--second takes its target from the control, and has no --max-pause or "
                     "--timeout-margin")
    options.second = list(dict.fromkeys(options.second or PAIRED))
    for name in [*options.sick, *options.second]:
        if name not in PAIRED:
            parser.error("no fault %s; see --sick --second --list" % name)
    if not list_pairs(options):
        parser.error("a pair needs two different faults, and one of them must make a node slow")
    options.seconds = SECONDS if options.seconds is None else options.seconds


def list_pairs(options: argparse.Namespace) -> list[tuple[str, str]]:
    """The control differs only for slowness. The simulator has the other pairs, too."""
    return [(first, second) for first in options.sick or PAIRED for second in options.second
            if first not in (second, "none") and (PAIRED[first].is_slow or PAIRED[second].is_slow)]


# ---- one run ------------------------------------------------------------------------------------


def make_faults(stage: Stage, result: Result) -> list[Fault]:
    """The second event hits the controller unless the first fault does."""
    controller = stage.cluster.wait_for_controller()
    nodes = [result.node, controller if controller != result.node else result.node % 3 + 1]
    result.notes.append("The faults hit nodes %d and %d, and node %d was the controller." % (
        *nodes, controller))
    third = next(node for node in stage.nodes if node not in nodes)
    return [PAIRED[name].fault(stage, [node, third] if name == "rolling-restart" else [node])
            for name, node in zip((result.fault, result.second), nodes)]


def measure(load: Steady, result: Result, begin: float, second: float, end: float) -> None:
    for library in load.libraries:
        streams = {stream: times for stream, times in load.served.items()
                   if stream.library == library}
        pauses = {stream: sick_report.longest_pause(times, second, end)
                  for stream, times in streams.items()}
        result.pauses_s[library] = {role: round(max(
            pause[0] for stream, pause in pauses.items() if stream.role == role), 2)
            for role in ROLES}
        result.pauses_s[library][sick_pair_report.FIRST] = round(max(
            sick_report.longest_pause(times, begin, second)[0] for times in streams.values()), 2)
        worst = max(pauses, key=pauses.__getitem__)
        result.longest[library] = "The longest pause was that of %s, from %.1f s on." % (
            worst, pauses[worst][1] - begin)
        result.errors[library] = dict(load.failures[library])


def endure_first_fault(stage: Stage, result: Result, seconds: int, inflicted: Future[None]) -> None:
    """A busy machine delays the controller's verdict. The second event then waits for it, and for
    the backlog that an overloaded node may build up afterwards."""
    def is_set_aside() -> bool:
        if inflicted.done():
            inflicted.result()
        return any("this node is set aside" in broker.output()
                   for broker in stage.cluster.nodes.values())
    end = time.monotonic() + seconds
    if result.fault in SURELY_SET_ASIDE and not result.is_control:
        wait_until(is_set_aside, 90, "effect: the first fault gets a node set aside", 0.5)
        end = max(end, time.monotonic() + SET_ASIDE_S * (result.fault in FLOODED))
    time.sleep(max(0, end - time.monotonic()))
    result.set_aside = is_set_aside()


def suffer(stage: Stage, load: Steady, result: Result) -> None:
    names = (result.fault, result.second)
    sick.create_topic(stage, sick_quiet.TOPIC, sick_quiet.LATE.stop, {})
    sick.create_topic(stage, FLOOD_TOPIC, 3, {})
    wait_until(lambda: is_whole(stage.cluster), 60, "all replicas are in sync", 0.2)
    sick.check_placement(stage, load, result)
    faults, flood, quiet = make_faults(stage, result), Flood(stage), QuietWrites(stage)
    alone_s = (SET_ASIDE_S if result.fault not in FLOODED else
               STEADY_S if result.second == "none" else result.seconds)
    faults[0].seconds, faults[1].seconds = alone_s + result.seconds, result.seconds
    begin = time.monotonic()
    with sick.following_leaders(stage, FLOOD_TOPIC, result, begin), ThreadPoolExecutor() as threads:
        inflicted = [threads.submit(faults[0].inflict)]
        if result.fault in FLOODED:
            flood.begin()
        endure_first_fault(stage, result, alone_s, inflicted[0])
        second, end = time.monotonic(), time.monotonic() + result.seconds
        inflicted.append(threads.submit(faults[1].inflict))
        if result.second in FLOODED:
            flood.begin()
        quiet.write_topic(sick_quiet.EARLY)
        time.sleep(result.seconds / 2)
        quiet.write_topic(sick_quiet.LATE)
        quiet.write_internal_topics()
        time.sleep(max(0, end - time.monotonic()))
    measure(load, result, begin, second, end)
    result.pauses_s["a first write"] = quiet.longest_waits_s(end)
    for future in inflicted:
        future.result()
    flood.check_running()
    flood.abandon()
    sick.recover(stage, load, result, faults)
    wait_until(quiet.are_done, rounds.SETTLE_S, "every quiet partition takes a write", 0.2)
    result.departures = {str(fault.nodes[0]): result.departures.get(str(fault.nodes[0]), 0)
                         for name, fault in zip(names, faults) if name in FLOODED}
    if flood.clients:
        megabytes = flood.count_megabytes()
        result.notes.append("The flood wrote about %.0f MB." % megabytes)
        if megabytes <= 0:
            raise Failed("the flood wrote nothing")


def directory_of(work: str, result: Result) -> str:
    return os.path.join(work, "%s+%s.%s%s" % (result.fault, result.second, result.target,
                                              ".control" * result.is_control))


def run_once(options: argparse.Namespace, result: Result) -> Result:
    options.work = directory_of(options.work, result)
    stage = Stage(options)
    stage.settings = {"chronik.slow.node.ms": 0} if result.is_control else {}
    stage.disk_mebibytes = DISK_MEBIBYTES
    sick.run_on_stage(stage, result, [PAIRED[result.fault], PAIRED[result.second]], suffer)
    return result


# ---- all pairs ----------------------------------------------------------------------------------


def run(options: argparse.Namespace, _: object) -> str:
    """A run and its control follow each other, so that an even number of jobs runs them at the same
    time, under the same load of the machine. Only a pair that fails keeps its data."""
    if os.geteuid() != 0:
        raise Skipped("the faults need network namespaces and loop devices: run as root")
    options.client = list(relays.prepare(options))
    cases = [Result(first, target, options.seconds, second, is_control)
             for first, second in list_pairs(options)
             for target in ([options.target] if options.target else sick_report.TARGETS)
             for is_control in (False, True)]
    results: list[Result] = []
    with multiprocessing.get_context("fork").Pool(options.jobs, maxtasksperchild=1) as pool:
        runs = pool.imap(functools.partial(run_once, options), cases)
        for result, control in zip(runs, runs):
            result.failures += sick_pair_report.missed_targets(result, control)
            results += [result, control]
            print("\n".join(sick_pair_report.describe(result, control)), end="\n\n", flush=True)
            for one in (result, control):
                if result.failures:
                    sick_report.save(os.path.join(directory_of(options.work, one), "result.json"),
                                     [one])
                else:
                    shutil.rmtree(directory_of(options.work, one))
            if options.save:
                sick_report.save(options.save, results)
        pool.close()  # a worker that is just starting can miss the signal of terminate()
        pool.join()
    failed = [result.name for result in results[::2] if result.failures]
    if failed:
        raise Failed("%d of %d pairs: %s" % (len(failed), len(cases) // 2, ", ".join(failed)))
    return "%d pairs with %s" % (len(cases) // 2, ", ".join(options.client))
