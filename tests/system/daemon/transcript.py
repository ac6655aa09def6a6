"""Types the `console` blocks of a Markdown page into one shell, and compares their output.

A command begins with "$ " and continues on indented lines. The lines after it are its output."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess

from broker import ROOT, Failed, wait_until

END = "-- exit code "
UNHEALTHY = 3
# Messages of kcat and chronikctl about a dead or slow node, and of the shell about a killed job.
NOISE = re.compile(r"%\d\||% ERROR: Local: Broker transport|waiting for |bash: .* Killed ")
# The digits in these places differ between runs.
VARYING = re.compile(r"""(node|partition|offline:|chronik\.version)\ \d+ | localhost:\d+
                       | \d+(\.\d)?\ (%|ms|s\b)
                       | \d\ \d,\d,\d\ [\d,]+    # a partition's leader, replicas and ISR
                       | (?<=,\d\ \d\ \d\ )\d+$  # its size, which depends on the client's batches
                      """, re.VERBOSE)


def stable_lines(text):
    lines = [" ".join(line.split()) for line in text.splitlines() if not NOISE.match(line)]
    lines = [re.sub(r" /.*/build/", " build/", line) for line in lines if line]
    lines = [re.sub(r"; release \S+$", "; release R", line) for line in lines]
    return [VARYING.sub(lambda part: re.sub(r"\d+", "N", part[0]), line) for line in lines]


def matches(command, expected, output):
    expected, output = stable_lines(expected), stable_lines(output)
    if not command.startswith("chronikctl status"):
        return output == expected
    # A busy or full machine adds warnings, and changes the rows about the machine itself.
    rest = iter(output)
    return all(wanted in rest for wanted in expected if not wanted.startswith(("disks ", "load ")))


def read_steps(page):
    blocks = re.findall(r"(?ms)^```console\n(.*?)^```", pathlib.Path(ROOT, page).read_text())
    steps = re.findall(r"(?m)^\$ (.*\n(?: .*\n)*)((?:(?!\$ ).*\n)*)", "".join(blocks))
    assert steps, page + " has no transcript"
    return steps


def check_step(shell, command, expected):
    def attempt():
        print("$ " + command, end="")
        print("{ %s} < /dev/null; echo %s$?" % (command, END), file=shell.stdin, flush=True)
        output = ""
        while END not in output:
            line = shell.stdout.readline()
            assert line, "the shell has exited"
            print(line, end="")
            output += line
        output, code = output.split(END)
        return (int(code) == (UNHEALTHY if "Not healthy" in expected else 0) and
                matches(command, expected, output))

    # The node that answers may not have the newest metadata yet. No other command is repeated.
    if command.startswith(("chronikctl topic describe", "chronikctl status\n")):
        wait_until(attempt, 10, "the output is\n" + expected, pause=0.5)
    elif not attempt():
        raise Failed("expected exit code 0 and this output:\n" + expected)


def follow(page, machine):
    with machine.spawn("exec env PATH=%s bash -o pipefail" % os.defpath, start_new_session=True,
                       stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                       stderr=subprocess.STDOUT) as shell:
        try:
            for command, expected in read_steps(page):
                check_step(shell, command, expected)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
