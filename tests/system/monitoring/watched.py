"""A cluster that a real Prometheus watches with the generated alerts and dashboards.

The rules are those of chronikctl, with shorter times: each `for` other than 0 is FOR_S seconds,
each range is RANGE_S seconds, and AGES replaces the thresholds on an age."""

import concurrent.futures
import contextlib
import json
import math
import re
import resource
import subprocess
import threading
import time
import urllib.error
import urllib.parse
import urllib.request

import queries
import runner
from broker import Failed, free_ports, wait_until
from cluster import BUSY_MACHINE
from status_case import Case, expect

PREFIX = "Chronikd"
FOR_S, RANGE_S, AGE_S = 2, 4, 3
START_S = 20  # a node starts and is scraped within this time
CREDENTIALS_S = 8  # their alert can end when they expire
AGES = {"UncleanElection": (900, START_S), "RemoteObjectsMissing": (900, START_S),
        "TransactionHangs": (120, AGE_S), "RemoteCredentialsExpire": (120, CREDENTIALS_S),
        "RemoteCopyLags": (3600, AGE_S), "RemoteBackupLags": (600, AGE_S),
        "MirrorLags": (300, AGE_S)}

LARGE_FILES = 1 << 20
LARGE_MACHINE = {"chronik.memory.bytes": 64 << 30, "chronik.network.offload": "always",
                 "num.network.threads": 2}

SETTINGS = "global: {scrape_interval: 1s, evaluation_interval: 1s}\nrule_files: [alerts.yml]\n"
DISCOVERY = "scrape_configs: [{job_name: chronikd, file_sd_configs: [{files: [targets.json]}]}]\n"


def shorten(rules):
    head, *alerts = rules.split("  - alert: " + PREFIX)
    for i, alert in enumerate(alerts):
        name = alert.partition("\n")[0]
        alert = re.sub(r"for: [1-9]\w+", "for: %ds" % FOR_S, alert)
        alerts[i] = re.sub(r"\[\d+m\]", "[%ds]" % RANGE_S, alert)
        if name in AGES:
            alerts[i], n = re.subn(r"\b%d\b" % AGES[name][0], str(AGES[name][1]), alerts[i])
            expect(n > 0, name + " has another threshold")
    return ("  - alert: " + PREFIX).join([head, *alerts])


class Watched(Case):
    """Alerts are named without their prefix."""

    def __init__(self, options):
        super().__init__(options)
        self.rules = self.generate("alerts")
        self.generate("dashboards", str(self.work / "grafana"))
        self.panels = queries.of_boards(self.work / "grafana")
        self.address = "127.0.0.1:%d" % free_ports(1)[0]
        self.firing, self.ended = set(), set()

    def generate(self, *words):
        return self.tool.run(None, "generate", *words, seconds=None).stdout

    def make(self, n, **settings):
        """A node raises its limit on open files to the hard limit, which it inherits."""
        with contextlib.suppress(ValueError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (1024, LARGE_FILES))
        print("the limit on open files is %d" % resource.getrlimit(resource.RLIMIT_NOFILE)[1])
        return super().make(n, **{**LARGE_MACHINE, **BUSY_MACHINE, **settings})

    @contextlib.contextmanager
    def repeating(self, action, pause=0.1):
        """Calls the action again and again, in another thread."""
        is_over = threading.Event()

        def repeat():
            while not is_over.wait(pause):
                action()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            result = pool.submit(repeat)
            try:
                yield
            finally:
                is_over.set()
                result.result()

    # ---- Prometheus ------------------------------------------------------------------------------

    def discover(self, nodes):
        """Makes these nodes the targets."""
        targets = ["%s:%d" % (self.cluster[n].host, self.cluster[n].admin_port) for n in nodes]
        (self.work / "targets.new").write_text(json.dumps([{"targets": targets}]))
        (self.work / "targets.new").rename(self.work / "targets.json")

    def watch(self, jobs=DISCOVERY):
        self.discover(self.cluster.nodes)
        (self.work / "alerts.yml").write_text(shorten(self.rules))
        (self.work / "prometheus.yml").write_text(SETTINGS + jobs)
        with open(self.work / "prometheus.out", "wb") as out:
            process = subprocess.Popen(
                ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
                 "--web.listen-address=" + self.address,
                 "--scrape.discovery-reload-interval=100ms"],
                stdout=out, stderr=out, cwd=self.work)
        self.callback(process.wait)
        self.callback(process.kill)

        def has_scraped():
            expect(process.poll() is None, (self.work / "prometheus.out").read_text())
            return len(self.ask("rate(process_cpu_seconds_total[10s])")) == len(self.cluster.nodes)
        wait_until(has_scraped, 60, "Prometheus has scraped all nodes twice", pause=0.3)

    def get(self, path, **arguments):
        url = "http://%s/api/v1/%s?%s" % (self.address, path, urllib.parse.urlencode(arguments))
        try:
            with urllib.request.urlopen(url, timeout=60) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as error:
            expect(error.code == 503, "%s: %s" % (arguments, error.read().decode()))
        except urllib.error.URLError:
            pass
        return {}  # Prometheus is starting

    def ask(self, query):
        """Returns the value of each series."""
        return [float(one["value"][1]) for one in self.get("query", query=query).get("result", [])]

    def expect_alerts(self, *names, maybe=(), for_s=0):
        """Waits until these alerts fire, and no other alert fires or is pending, for so long.
        An alert counts as tested when a later call finds it absent."""
        states, since = {}, [math.inf]

        def is_so():
            states.clear()
            for alert in self.get("alerts")["alerts"]:
                name = alert["labels"]["alertname"].removeprefix(PREFIX)
                states.setdefault(name, []).append(alert)
            matches = set(states) <= {*names, *maybe} and all(
                any(alert["state"] == "firing" for alert in states.get(name, ())) for name in names)
            since[0] = min(since[0], time.monotonic()) if matches else math.inf
            return time.monotonic() >= since[0] + for_s
        try:
            wait_until(is_so, 20, "the alerts are %s" % sorted(names), pause=0.25)
        except Failed as reason:
            found = {name: [(alert["state"], alert["annotations"]["summary"]) for alert in alerts]
                     for name, alerts in states.items()}
            raise Failed("%s; they are %s" % (reason, found)) from None
        for name in sorted(set(names) - self.firing):
            self.check_text(states[name][0])
        self.ended |= self.firing - set(states)
        self.firing = self.firing & set(states) | set(names)

    def check_text(self, alert):
        """The text uses only labels that the alert has."""
        name, summary = alert["labels"]["alertname"], alert["annotations"]["summary"]
        print("%s %s (%s): %s" % (time.strftime("%T"), name, alert["labels"]["severity"], summary))
        rule = self.rules.split("alert: %s\n" % name)[1].partition("- alert: ")[0]
        expect(set(re.findall(r"\$labels\.(\w+)", rule)) <= set(alert["labels"]), alert)
        expect("<error" not in str(alert["annotations"]), alert)

    def expect_critical(self, name):
        query = 'ALERTS{alertname="%s%s",severity="critical"}' % (PREFIX, name)
        wait_until(lambda: self.ask(query), 20, name + " is critical", pause=0.25)

    def expect_panel(self, title, low, high=math.inf, query=0):
        """Waits until the largest value of the panel's query is within the bounds."""
        text = [panel.text for panel in self.panels if panel.where == title][query]
        values = []

        def shows():
            values[:] = self.ask(text)
            return values and low <= max(values) <= high
        try:
            wait_until(shows, 20, "%s shows %s to %s" % (title, low, high), pause=0.25)
        except Failed as reason:
            raise Failed("%s; it shows %s" % (reason, values)) from None

    def check_rules_and_panels(self):
        """No rule has failed, and every query can be evaluated over the whole run."""
        now = time.time()
        expect(not re.search("Evaluating rule failed|Expanding alert template failed",
                             (self.work / "prometheus.out").read_text()), "see prometheus.out")
        for panel in self.panels:
            self.get("query_range", query=panel.text, start=now - 300, end=now, step=3)


def causes(names):
    """Declares the alerts that a case sees fire and end."""
    def declare(test):
        test.alerts = set(names.split())
        return test
    return declare


def run(test, options):
    runner.require_programs("prometheus", "promtool")
    with Watched(options) as case:
        test(case)
        if hasattr(test, "alerts"):
            expect(test.alerts <= case.ended, "not caused: %s" % (test.alerts - case.ended))
            case.check_rules_and_panels()
