"""Ties the entries of the table of problems to the scenarios that carry out their remedies.

    @cures("node-offline")
    def a_node_returns(case):
        cluster[1].stop()
        recover.problem("node-offline")
        cluster.start([1])

Such a scenario fails unless chronikctl recover has reported each problem, and has later examined
the same cluster or node without finding it.

An entry of advice.def has the mark @follows("KEY"). Its scenario fails unless status, recover or
mirror status has printed the advice, and the same command has later left it out.

uncovered() names the entries without a scenario."""

import fnmatch
import functools
import json
import pathlib
import re
import shlex
import subprocess

from broker import ROOT, Failed, wait_until

TABLE = pathlib.Path(ROOT, "include/chronik/base/problems.def")
ADVICE = TABLE.with_name("advice.def")
MARKS = ("cures(", "follows(")

# By problem id, for the scenario that runs: None until the problem is reported, and then the
# Recover that has reported it. A problem that has ended is removed.
_pending = {}

# The same for advice, by its pattern: the commands that have printed it.
_advised = {}


def command_lines(row):
    """Returns the commands of a JSON object without the program's name."""
    return [line.removeprefix("chronikctl ") for line in row["commands"]]


def commands(row):
    """Like command_lines(), as lists of words."""
    return [shlex.split(line) for line in command_lines(row)]


def offered(messages):
    """Like commands(), for the standard error of a command with --json."""
    return commands({"commands": json.loads(messages.splitlines()[-1].removeprefix("commands: "))})


def observe(recover, problems):
    """Takes the ids that an examination has found."""
    is_partial = ("no-controller" if recover.is_cluster else "node-offline") in problems
    for problem, reporter in list(_pending.items()):
        if problem in problems:
            _pending[problem] = recover
        elif reporter and reporter.subject == recover.subject and not is_partial:
            del _pending[problem]


def confirm(recover, text):
    """Waits for recover to report the scenario's problems that a row of status or a log names."""
    for problem in re.findall(r"[a-z-]+", text or ""):
        if problem in _pending and getattr(_pending[problem], "subject", None) != recover.subject:
            recover.problem(problem)


def cures(*problems):
    def decorate(scenario):
        @functools.wraps(scenario)
        def run(*arguments, **keywords):
            _pending.update(dict.fromkeys(problems))
            try:
                scenario(*arguments, **keywords)
                if unseen := [problem for problem, reporter in _pending.items() if not reporter]:
                    raise Failed("chronikctl recover has not reported " + ", ".join(unseen))
                for problem, reporter in list(_pending.items()):
                    wait_until(lambda at=reporter, it=problem: at.examine() and it not in _pending,
                               30, problem + " ends", pause=0.2)
            finally:
                _pending.clear()
        return run
    return decorate


def notice(command, output):
    """Takes what a command has printed."""
    output = " ".join(output.split())
    for pattern, advisers in list(_advised.items()):
        if re.search(pattern, output, re.I):
            advisers.append(command)
        elif command in advisers and output:
            del _advised[pattern]


def _communicate(process, *arguments, original=subprocess.Popen.communicate, **keywords):
    out, said = original(process, *arguments, **keywords)
    command = [word for word in process.args if word in ("mirror", "status", "--local", "recover")]
    if out and command[-1:] != ["mirror"] and command:
        notice(command, out if isinstance(out, str) else out.decode())
    return out, said


def follows(*keys):
    def decorate(scenario):
        @functools.wraps(scenario)
        def run(*arguments, **keywords):
            patterns = {".*".join(re.escape(part.strip()) for part in re.split(r"{\w+}", text)): key
                        for key, text in advice().items() if key in keys}
            _advised.update((pattern, []) for pattern in patterns)
            original, subprocess.Popen.communicate = subprocess.Popen.communicate, _communicate
            try:
                scenario(*arguments, **keywords)
                for pattern, advisers in _advised.items():
                    raise Failed("the advice %s has %s" % (
                        patterns[pattern], "not ended" if advisers else "not been printed"))
            finally:
                subprocess.Popen.communicate = original
                _advised.clear()
        return run
    return decorate


def advice():
    """Returns the texts by their keys."""
    entries = re.findall(r'^ADVICE\((\w+),((?:\s*".*")+)\)', ADVICE.read_text(), re.M)
    return {key: "".join(re.findall(r'"(.*)"', text)).replace("`", "") for key, text in entries}


def table():
    return re.findall(r'^PROBLEM\(\w+, "(.*?)"', TABLE.read_text(), re.M)


def marked_scenarios():
    """Yields the ids or keys of each marked scenario that is registered, and that CI runs."""
    import ast  # slow, and only one test needs it
    selection = pathlib.Path(ROOT, "tests/selection.txt").read_text()
    excluded = [line for group in selection.split("\n\n") if re.match(r"\[(optional|inst)", group)
                for line in group.splitlines()[1:]]
    for path in pathlib.Path(ROOT, "tests/system").glob("*/*"):
        is_python = path.suffix == ".py" or path.name.endswith("_test")
        text = path.read_text() if is_python and path.is_file() else ""
        for function in ast.parse(text).body if re.search("@cures|@follows", text) else ():
            for mark in getattr(function, "decorator_list", ()):
                is_listed = text.count(function.name) > 1 or not all(
                    ast.unparse(other).startswith(MARKS) for other in function.decorator_list)
                name = "%s/%s" % (path.parent.name, function.name)
                if (ast.unparse(mark).startswith(MARKS) and is_listed and
                        not any(fnmatch.fnmatch(name, pattern) for pattern in excluded)):
                    yield [argument.value for argument in mark.args]


def uncovered():
    """Also returns the marked ids that the table lacks."""
    return sorted({*table(), *advice()} ^ {key for keys in marked_scenarios() for key in keys})
