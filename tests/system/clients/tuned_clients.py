"""The clients of tuned_test. Each is one process for all draws, with a thread for each command.

A program's argument is the file of values. A record's value is the SIZE bytes at FROM in that
file, and its key is FROM. Each command is a line, in which NAME=VALUE is a setting of the library:

    ID produce TOPIC NAME=VALUE... STEP...    STEP: PARTITION:FROM:SIZE, begin, commit or abort
    ID consume TOPIC NAME=VALUE... LAST...    reads each partition from offset 0 to offset LAST

The answer is the line "ID error WHAT", or "ID ok" with a word for each record. That word is the
offset or the error of a produced record, and PARTITION:OFFSET:FROM:SIZE for a consumed record.
"""

import collections
import itertools
import os
import pathlib
import queue
import subprocess
import threading

import client_programs as programs
import kafka_jars
from broker import Failed

COMMAND_SECONDS = 300


def build_java(place, fresh):
    jars = programs.maven(kafka_jars.classpath)
    if not fresh:
        programs.run(["javac", "-cp", jars, "Tuned.java"], place)
    return [*programs.JVM, "-Xmx512m", "-cp", place + ":" + jars, "Tuned"]


def java(_):
    client = programs.Client("Java", "tuned_java", kafka_jars.VERSION, build_java)
    client.prepare()
    return client.command


def rdkafka(options):
    """The distribution's librdkafka."""
    return [options.rdkafka]


def current_rdkafka(options):
    """The same program, with the library that confluent-kafka-python contains."""
    client = next(client for client in programs.CLIENTS if client.folder == "confluent")
    client.prepare()
    library, = pathlib.Path(client.command[-1]).parent.glob("venv/**/librdkafka*.so*")
    return ["env", "LD_PRELOAD=%s" % library, options.rdkafka]


class Client:
    """A running program, which several threads may use at the same time."""

    def __init__(self, kind, options, values):
        self.name = kind.__name__
        self.log = os.path.join(options.work, self.name + ".log")
        with open(self.log, "w") as log:
            self.process = subprocess.Popen([*kind(options), values], stdin=subprocess.PIPE,
                                            stdout=subprocess.PIPE, stderr=log, text=True)
        self.ids = itertools.count()
        self.answers = collections.defaultdict(queue.SimpleQueue)
        self.lock = threading.Lock()
        threading.Thread(target=self._read, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def _read(self):
        for line in self.process.stdout:
            number, *words = line.split()
            self.answers[int(number)].put(words)
        self.process.wait()
        with self.lock:
            for answer in self.answers.values():
                answer.put(["error", "the client has ended; see", self.log])

    def ask(self, verb, topic, settings, items):
        """Returns the words for the records."""
        with self.lock:
            number = next(self.ids)
            answer = self.answers[number]
            print(number, verb, topic, *("%s=%s" % pair for pair in settings.items()), *items,
                  file=self.process.stdin, flush=True)
        try:
            status, *words = answer.get(timeout=COMMAND_SECONDS)
        except queue.Empty:
            status, words = "error", ["no answer within %d s" % COMMAND_SECONDS]
        if status != "ok":
            raise Failed("%s cannot %s %s: %s" % (self.name, verb, topic, " ".join(words)))
        return words
