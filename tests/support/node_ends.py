"""Judges the end of every process of chronikd that a test starts as a node.

A case fails if a node ends in a way that the test has neither requested nor allowed, or if a node's
log has a `bug:` line or a sanitizer's report. The faults are recorded here until judged() reports
them, so a test cannot hide a fault by a restart, or by catching an exception. A program without
judged() gets the exit code 1 when it ends."""

import atexit
import contextlib
import os
import re
import signal
import subprocess
import sys
import threading

from outcomes import Failed

# Without the colon, the second mark would match the note that leaks cannot be checked under strace.
# daemon.c and the Kafka suite's Node.java have the same marks.
MARKS = re.compile(rb"chronikd: bug: |Sanitizer:|: runtime error: ")
REQUESTED = {signal.SIGTERM: 0, signal.SIGINT: 0, signal.SIGKILL: -signal.SIGKILL}
EXCERPT = 3000
# strace exits with code 1 if the node is killed while strace handles the preceding SIGSTOP.
TRACER_LOST_NODE = re.compile(rb"strace: ptrace\(PTRACE_LISTEN,.*: Input/output error\n\Z")

_unreported = []  # the processes that have not been judged yet, and those with a fault
_lock = threading.RLock()


class BadEnd(Failed):
    """The message has a paragraph for each process."""


def find_report(text):
    """Returns a log's bytes from the line with its first report, or None."""
    mark = MARKS.search(text)
    return mark and text[text.rfind(b"\n", 0, mark.start()) + 1:][:EXCERPT]


def judge_log(path):
    """For a node that a shell or another program has started, so that only its log is known."""
    with open(path, "rb") as log:
        if report := find_report(log.read()):
            raise BadEnd("a node reported a bug; from %s:\n%s"
                         % (path, report.decode(errors="replace")))


def describe(code):
    """`code` is an exit code or a negated signal, as in Popen.returncode."""
    return "exit code %d" % code if code >= 0 else "signal %d (%s)" % (-code,
                                                                       signal.strsignal(-code))


class NodeProcess(subprocess.Popen):
    """One start of a node, in a session of its own. Its output goes to the file `log`."""

    def __init__(self, command, log, **more):
        with open(log, "wb") as output:
            super().__init__(command, **{"stdin": subprocess.DEVNULL, "stdout": output,
                                         "stderr": output, "start_new_session": True, **more})
        self.log = os.path.realpath(log)
        self.allowed = set()  # values of `returncode`
        self.fault = None
        self._reader = open(log, "rb")  # the test may remove the file before the judgement
        with _lock:
            _unreported.append(self)

    def request(self, number):
        """Allows the end that this signal causes. The caller then sends the signal."""
        if number in REQUESTED and self.poll() is None:
            self.allowed.add(REQUESTED[number])

    def send_signal(self, sig):
        self.request(sig)
        super().send_signal(sig)

    def judge(self):
        """Returns the fault of a process that has ended, or None."""
        with _lock:
            if not self._reader.closed:
                with self._reader:
                    self.fault = self._find_fault(self._reader.read())
                if not self.fault:
                    _unreported.remove(self)
        return self.fault

    def _find_fault(self, text):
        if report := find_report(text):
            what, excerpt = "reported a bug", report
        elif -signal.SIGKILL in self.allowed and TRACER_LOST_NODE.search(text):
            return None
        elif self.returncode not in self.allowed:
            what, excerpt = "ended unexpectedly", text[-EXCERPT:]
        else:
            return None
        return "a node %s, with %s; from %s:\n%s" % (what, describe(self.returncode), self.log,
                                                     excerpt.decode(errors="replace"))


def end_all(folder):
    """Kills the nodes that still run with a log in `folder`. Returns the unreported processes."""
    prefix = os.path.join(os.path.realpath(folder), "")
    with _lock:
        processes = [process for process in _unreported if process.log.startswith(prefix)]
    running = [process for process in processes if process.poll() is None]
    for number in (signal.SIGSTOP, signal.SIGKILL):  # so that no node sees another node die
        for process in running:
            process.request(number)
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, number)  # the node may be the child of a tracer
    for process in running:
        process.wait()
    return processes


def take_faults(folder):
    """Ends the nodes whose logs are in `folder`, and returns their faults as a text."""
    faulty = [process for process in end_all(folder) if process.judge()]
    with _lock:
        for process in faulty:
            _unreported.remove(process)
    return "\n".join(process.fault for process in faulty)


@contextlib.contextmanager
def judged(folder):
    """Ends the nodes whose logs are in `folder` with the block, and raises BadEnd for their faults.
    The folder tells apart the cases that run in parallel threads."""
    try:
        yield
    finally:
        if faults := take_faults(folder):
            raise BadEnd(faults)


@atexit.register
def _judge_the_rest():
    if faults := take_faults("/"):
        sys.stdout.flush()
        print("FAILED: " + faults, file=sys.stderr, flush=True)
        os._exit(1)


os.register_at_fork(after_in_child=_unreported.clear)  # a child cannot wait for its siblings
