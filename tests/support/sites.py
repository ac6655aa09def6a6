"""The fixture of the Python system tests: nodes that end with the case, and chronikctl's commands.

Every command gets an explicit address and a private home directory, so that it can reach neither
chronikctl's default address nor the profiles of the user who runs the tests."""

import contextlib
import functools
import io
import json
import os
import pathlib
import re
import shlex
import subprocess
import tempfile

import groups
import runner
import wire
from broker import ROOT, Chronikd, Failed, free_ports, wait_until
from certificates import Authority
from checks import expect
from cluster import BUSY_MACHINE, Cluster

FAILED, MISUSED, CHECK_FAILED, UNREACHED, DENIED, MISCONFIGURED = 1, 2, 3, 69, 77, 78
NOT_ENOUGH_REPLICAS, TOPIC_AUTHORIZATION_FAILED, POLICY_VIOLATION = 19, 29, 44
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
QUICK = "refresh.interval.ms=200"
JAVA = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp"]
MANUAL = pathlib.Path(ROOT, "docs/operate/mirroring.md")
COMMAND_SECONDS = 300  # only ends a command that hangs

# With these variables, chronikctl would find the user's profiles, or a node of this machine.
USERS_VARIABLES = ("CHRONIK_PROFILE", "CHRONIKD_", "XDG_CONFIG_HOME", "XDG_CACHE_HOME")


def ask(broker, function, *arguments):
    with wire.connect(broker.bootstrap) as connection:
        return function(connection, *arguments)


def write_error(broker, topic, value=b"probe"):
    return ask(broker, wire.produce, topic, 0, wire.batch(value))[0]


def commit(broker, group, topic, offset):
    ask(broker, groups.find_coordinator, group)
    wait_until(lambda: ask(broker, groups.commit, group, topic, 0, offset) == 0, 10, "a commit")


# ---- commands ------------------------------------------------------------------------------------


@functools.cache
def closed_address():
    """A port of this process at which nothing listens."""
    return "127.0.0.1:%d" % free_ports(1)[0]


@functools.cache
def spare_home():
    return tempfile.TemporaryDirectory(prefix="chronikctl.")


def json_rows(text):
    """Only a line feed ends a row: splitlines() would also split at characters in a string."""
    return [json.loads(line) for line in io.StringIO(text)]


def finish(process, code=0, stdin=None, seconds=COMMAND_SECONDS):
    """Waits for a command, and returns a CompletedProcess. `code` None allows any exit code, but no
    signal. The mark @follows observes the output through communicate()."""
    try:
        out, said = process.communicate(stdin, timeout=seconds)
    except subprocess.TimeoutExpired as late:
        raise Failed("%s:\n%s\n%s" % (late, late.stdout, late.stderr)) from None
    finally:
        process.kill()
        process.wait()
    expect(process.returncode >= 0 if code is None else process.returncode == code,
           "%.1000s ended with %d instead of %s:\n%s%s", shlex.join(map(str, process.args)),
           process.returncode, "an exit code" if code is None else code, out or "", said or "")
    return subprocess.CompletedProcess(process.args, process.returncode, out, said)


class Chronikctl:
    """Runs `program` with `home` as its home and working directory. Unless it `inherits` the test's
    variables, it gets only the options of the sanitizers and the emulator.

    `at` is a node, a cluster, or their addresses. It is None for a command that needs no broker, or
    has to find the brokers in a file. `env` adds variables, or removes them with the value None."""

    def __init__(self, program, home=None, inherits=True):
        self.program, self.inherits = os.path.abspath(program), inherits
        self.home = os.path.abspath(home or spare_home().name)

    def environment(self, at, env=None):
        """Also for a shell or a script that starts chronikctl."""
        address = closed_address() if at is None else getattr(at, "bootstrap", at)
        expect(address, "an empty address would select the default address")
        inherited = {name: value for name, value in os.environ.items()
                     if "SAN_OPTIONS" in name or name.startswith("QEMU_") or
                     (self.inherits and not name.startswith(USERS_VARIABLES))}
        merged = {**inherited, "HOME": self.home, **(env or {}), "CHRONIK_BROKERS": address}
        return {name: value for name, value in merged.items() if value is not None}

    def begin(self, at, *words, env=None, **streams):
        """`streams` are arguments of Popen. By default, all three streams are pipes of text."""
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        return subprocess.Popen([self.program, *words], env=self.environment(at, env),
                                **{"cwd": self.home, "encoding": "utf-8", **pipes, **streams})

    def run(self, at, *words, code=0, stdin=None, seconds=COMMAND_SECONDS, **more):
        """`stdin` is the command's input."""
        return finish(self.begin(at, *words, **more), code, stdin, seconds)

    def rows(self, at, *words, **more):
        return json_rows(self.run(at, *words, "--json", **more).stdout)


# ---- nodes ---------------------------------------------------------------------------------------


class Fixture(contextlib.ExitStack):
    """The nodes and commands of a case, in the directory `work`. They are killed at its end."""

    def __init__(self, options, work=None):
        super().__init__()
        self.options, self.work = options, pathlib.Path(work or options.work)
        self.binary, self.chronikctl = options.binary, options.ctl
        self.tool = Chronikctl(options.ctl, self.work)

    def add_node(self, name=None, overrides=None):
        """Returns a node that has not started. Without a name, it gets a folder of its own."""
        work = str(self.work) if name else tempfile.mkdtemp(dir=self.work)
        broker = Chronikd(os.path.join(work, name or "data"), work, self.binary, overrides)
        broker.name = name or broker.name
        self.callback(broker.kill)
        return broker

    def add_cluster(self, ids=(1, 2, 3), overrides=None, work=None, **more):
        """Returns a cluster that has not started."""
        cluster = Cluster(str(work or self.work), self.binary, ids, overrides, **more)
        self.callback(cluster.kill_all)
        return cluster

    def adopt(self, process):
        """Lets a process end with the case."""
        self.callback(process.wait)
        self.callback(process.kill)
        return process


class Site(Fixture):
    """Small nodes that start at once, and an operator who types command lines."""

    def __init__(self, options):
        super().__init__(options)
        self.chronikd = self.binary

    def node(self, name, overrides=None):
        """`overrides` may be a function of the broker."""
        broker = self.add_node(name)
        broker.overrides = {"offsets.topic.num.partitions": 1,
                            "transaction.state.log.num.partitions": 1,
                            **(overrides(broker) if callable(overrides) else overrides or {})}
        broker.start()
        return broker

    def cluster(self, overrides):
        cluster = self.add_cluster(overrides={**BUSY_MACHINE, "offsets.topic.num.partitions": 3,
                                              **overrides})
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
        return self.adopt(self.tool.begin(broker, *shlex.split(line)))

    def finish(self, process, code=0, stdin=""):
        """Returns standard output and standard error, and prints them."""
        done = finish(process, code, stdin)
        print("$ chronikctl %.200s\n%.2000s%s" % (shlex.join(done.args[1:]), done.stdout,
                                                  done.stderr))
        return done.stdout, done.stderr

    def run(self, broker, line, code=0, stdin=""):
        return "".join(self.finish(self.begin(broker, line), code, stdin))

    def rows(self, broker, line, code=0):
        return json_rows(self.finish(self.begin(broker, line + " --json"), code)[0])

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
