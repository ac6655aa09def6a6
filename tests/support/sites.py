"""Clusters of a test in one directory, and an operator who types chronikctl's commands there."""

import contextlib
import json
import os
import pathlib
import re
import shlex
import subprocess

import groups
import runner
import wire
from broker import ROOT, Chronikd, Failed, free_ports, wait_until
from certificates import Authority
from cluster import Cluster

FAILED, MISUSED, CHECK_FAILED, UNREACHED, DENIED, MISCONFIGURED = 1, 2, 3, 69, 77, 78
NOT_ENOUGH_REPLICAS, TOPIC_AUTHORIZATION_FAILED, POLICY_VIOLATION = 19, 29, 44
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
QUICK = "refresh.interval.ms=200"
JAVA = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp"]
MANUAL = pathlib.Path(ROOT, "docs/operate/mirroring.md")


def ask(broker, function, *arguments):
    with wire.connect(broker.bootstrap) as connection:
        return function(connection, *arguments)


def write_error(broker, topic, value=b"probe"):
    return ask(broker, wire.produce, topic, 0, wire.batch(value))[0]


def commit(broker, group, topic, offset):
    ask(broker, groups.find_coordinator, group)
    wait_until(lambda: ask(broker, groups.commit, group, topic, 0, offset) == 0, 10, "a commit")


class Site(contextlib.ExitStack):
    def __init__(self, options):
        super().__init__()
        self.chronikd, self.chronikctl = options.binary, options.ctl
        self.work = pathlib.Path(options.work)

    def node(self, name, overrides=None):
        """`overrides` may be a function of the broker."""
        broker = Chronikd(str(self.work / name), self.work, self.chronikd)
        broker.overrides = {"offsets.topic.num.partitions": 1,
                            "transaction.state.log.num.partitions": 1,
                            **(overrides(broker) if callable(overrides) else overrides or {})}
        broker.name = name
        self.callback(broker.kill)
        broker.start()
        return broker

    def cluster(self, overrides):
        cluster = Cluster(self.work, self.chronikd,
                          overrides={"offsets.topic.num.partitions": 3, **overrides})
        self.callback(cluster.kill_all)
        cluster.start()
        return cluster

    def secure(self, broker):
        """Settings for two more listeners: `broker.sasl` has logins, and `broker.ssl` demands
        certificates."""
        self.authority = Authority(self.work, "kafka-ca")
        broker.sasl, broker.ssl = ("127.0.0.1:%d" % port for port in free_ports(2))
        return {"listeners": "PLAINTEXT://%s,SASL_SSL://%s,SSL://%s" % (
                    broker.bootstrap, broker.sasl, broker.ssl),
                "ssl.keystore.location": self.authority.certify("broker"),
                "ssl.truststore.location": self.authority.certificate,
                "listener.name.ssl.ssl.client.auth": "required",
                "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN"}

    def login(self, file, user, mechanism="SCRAM-SHA-512"):
        """The manual's properties, for a user whose password is USER-secret."""
        lines = "\n".join(re.findall(r"^    ([a-z.]+=.*)", MANUAL.read_text(), re.M))
        (self.work / file).write_text(
            lines.replace("mirror", user).replace("SCRAM-SHA-512", mechanism))

    def add_user(self, broker, user):
        (self.work / "password").write_text(user + "-secret\n")
        self.run(broker, "user create %s --password-file password" % user)

    def begin(self, broker, line):
        process = subprocess.Popen(
            [self.chronikctl, *shlex.split(line)], cwd=self.work, text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            env={**os.environ, "CHRONIK_BROKERS": broker.bootstrap, "HOME": str(self.work)})
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def finish(self, process, code=0, stdin=""):
        """Standard output and standard error. `code` None: any."""
        try:
            out, said = process.communicate(stdin, timeout=90)
        except subprocess.TimeoutExpired:
            process.kill()
            out, said = process.communicate()
        print("$ chronikctl %s\n%s%s" % (shlex.join(process.args[1:])[:200], out[:2000], said))
        if code not in (None, process.returncode):
            raise Failed("exit code %d instead of %d" % (process.returncode, code))
        return out, said

    def run(self, broker, line, code=0, stdin=""):
        return "".join(self.finish(self.begin(broker, line), code, stdin))

    def rows(self, broker, line, code=0):
        out, _ = self.finish(self.begin(broker, line + " --json"), code)
        return [json.loads(row) for row in out.splitlines()]

    def write(self, broker, topic, values, partition=0):
        self.run(broker, "produce %s -P %d" % (topic, partition), stdin="\n".join(values) + "\n")

    def read(self, broker, topic, flags=""):
        """Lines of partition, offset and value."""
        line = "consume %s --offset start:end -f '%%p %%o %%v\\n' %s" % (topic, flags)
        return sorted(filter(None, self.finish(self.begin(broker, line))[0].splitlines()))

    def await_topic(self, broker, topic, **wanted):
        """The topic's row of `mirror status`, once it has these values."""
        def found():
            return [row for row in self.rows(broker, "mirror status", None)
                    if row.items() >= {"topic": topic, **wanted}.items()]
        return wait_until(found, 15, "%s has %s" % (topic, wanted), 0.2)[0]


def mirrored_pair(site, source=None):
    source, here = source or site.node("source"), site.node("here")
    site.write(source, "orders", "abc")
    site.run(here, "mirror start old --from %s %s" % (source.bootstrap, QUICK))
    site.run(here, "mirror status old --wait")
    return source, here


def await_words(site, broker, words):
    """The rest of the line of `mirror status` that has them."""
    return wait_until(lambda: re.search(words + "(.*)", site.run(broker, "mirror status", None)),
                      20, "status says " + words, 0.2)[1]


def main(scenarios):
    runner.main(scenarios, Site)
