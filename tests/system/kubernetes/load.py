"""Real clients that write and read the topic `orders`, and the judge of their records and pauses.

A client is a program of clients/ with the arguments SETTINGS_FILE TOPIC NAME. It has an idempotent
producer and a consumer in the group NAME, both with default timeouts. It sends 12 records every
240 ms, until a line arrives on its standard input. A record's value is NAME:NUMBER:TIME_MS. For
each event, the client prints

    sent|delivered|failed|read|stopped VALUE PARTITION OFFSET TIME_MS

A client's *pause* is the longest time from sending a record to its delivery or its reading."""

import collections
import contextlib
import itertools
import subprocess
import time

from broker import Failed, wait_until

TOPIC, PARTITIONS = "orders", 6
TARGET_S = 3  # for planned operations
LIMIT_S = 15  # fails a planned operation: beyond a busy machine's delays, and below DNS's 30 s
# Beside Helm, kubectl and the control plane, a JVM can take more than 10 s for a TLS handshake.
PRIORITY = ["nice", "-n", "-10"]

Event = collections.namedtuple("Event", "partition offset time_ms")
Pauses = collections.namedtuple("Pauses", "scenario phase is_planned seconds")
new_number = itertools.count().__next__


class Client:
    def __init__(self, library, command, settings, work):
        self.library = library
        name = "%s-%d" % (library, new_number())
        self.log, path = work / (name + ".log"), work / (name + ".events")
        with path.open("w") as output, self.log.open("w") as log:
            self.process = subprocess.Popen([*PRIORITY, *command, settings, TOPIC, name], bufsize=0,
                                            stdin=subprocess.PIPE, stdout=output, stderr=log)
        self.output, self.rest = path.open(), ""
        self.events = collections.defaultdict(dict)  # by kind and value

    def update(self):
        *lines, self.rest = (self.rest + self.output.read()).split("\n")
        for kind, value, *numbers in map(str.split, lines):
            if kind == "failed":
                raise Failed("%s was not delivered: see %s" % (value, self.log))
            event = Event(*map(int, numbers))
            if self.events[kind].setdefault(value, event)[:2] != event[:2]:
                raise Failed("%s was %s at two offsets" % (value, kind))
        if self.process.poll() is not None:
            raise Failed("the client has ended: see %s" % self.log)
        return self.events

    def complete(self, since_ms=0):
        """Waits until the records sent so far have arrived. Returns the values of those records."""
        wait_until(lambda: self.update()["sent"], 30, "the start of " + self.library, 0.5)
        values = [value for value, event in self.events["sent"].items()
                  if event.time_ms >= since_ms]
        for kind in ("delivered", "read"):
            wait_until(lambda: self.update()[kind].keys() >= set(values), 40,
                       "%s records of %s" % (kind, self.library), 0.5)
        return values

    def pause_s(self, kind, values):
        return max(self.events[kind][value].time_ms - self.events["sent"][value].time_ms
                   for value in values) / 1000

    def finish(self):
        """Returns the partition and offset of each record, by value."""
        self.process.stdin.write(b"\n")
        wait_until(lambda: self.update()["stopped"], 30, "the end of " + self.library, 0.2)
        values = self.complete()
        places = {value: self.events["read"][value][:2] for value in values}
        # librdkafka reports no offset if it infers an acknowledgement from that of a later batch.
        if any(event.offset >= 0 and event[:2] != places[value]
               for value, event in self.events["delivered"].items()):
            raise Failed("%s read records at other offsets than acknowledged" % self.library)
        if sorted(values, key=places.get) != sorted(values, key=lambda value: places[value][0]):
            raise Failed("the records of %s are out of order" % self.library)
        return places

    def close(self):
        self.process.kill()
        self.process.wait()
        self.output.close()


class Load:
    def __init__(self, scenario, clients, results):
        self.scenario, self.clients, self.results = scenario, clients, results
        for client in clients:
            client.complete()

    def count_refusals(self):
        """Only librdkafka logs the attempts that it repeats."""
        return sum(client.log.read_text().count("in-sync replicas") for client in self.clients)

    @contextlib.contextmanager
    def phase(self, name, is_planned=True):
        """Measures the pauses of the records that are sent during the phase."""
        begin_ms, n_refusals = time.time() * 1000, self.count_refusals()
        yield
        time.sleep(2)
        seconds = {}
        for client in self.clients:
            values = client.complete(begin_ms)
            if not values:
                raise Failed("%s sent nothing during %s" % (client.library, name))
            seconds[client.library + " producer"] = client.pause_s("delivered", values)
            seconds[client.library + " consumer"] = client.pause_s("read", values)
        self.results.append(Pauses(self.scenario, name, is_planned, seconds))
        if is_planned and max(seconds.values()) > LIMIT_S:
            raise Failed("the pauses during %s exceed %d s: %s" % (name, LIMIT_S, seconds))
        if is_planned and self.count_refusals() > n_refusals:
            raise Failed("writes were refused for lack of in-sync replicas during " + name)


def print_pauses(results):
    columns = sorted({column for result in results for column in result.seconds})
    print("%-50s %s" % ("longest pause in seconds", "  ".join(columns)))
    for result in sorted(results, key=lambda result: result.scenario):
        cells = ["%*.1f" % (len(column), result.seconds[column]) for column in columns]
        remark = ("unplanned" if not result.is_planned else
                  "ABOVE %d s" % TARGET_S if max(result.seconds.values()) > TARGET_S else "")
        print("%-50s %s  %s" % (result.scenario + ": " + result.phase, "  ".join(cells), remark))
