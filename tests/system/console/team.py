"""Three secure nodes with a registry, and two users with different ACLs: alice may do anything
with the topic orders, and bob may only read the topic payroll."""

from __future__ import annotations

import json
import ssl
import subprocess
from typing import Any

from page import Page
import registry
from broker import wait_until
from certificates import Authority
from cluster import BUSY_MACHINE
from sites import Fixture, json_rows
from tokens import Issuer

# The console must not expand or unescape a password.
PASSWORDS = {"admin": "admin-secret", "alice": "alice-secret", "bob": "bob-secret",
             "carol": '${env:HOME} "\\n:'}


def schema(*fields: dict[str, Any]) -> str:
    return json.dumps({"type": "record", "name": "Order",
                       "fields": [{"name": "city", "type": "string"}, *fields]})


class Team(Fixture):
    def __init__(self, options: Any) -> None:
        super().__init__(options)
        self.program = options.ctl
        self.authority, self.issuer = Authority(options.work, "ca"), Issuer(options.work)
        self.certificate = self.authority.certify("console")
        self.cluster = self.add_cluster(overrides={
            **BUSY_MACHINE, "offsets.topic.num.partitions": 3,
            "chronik.secure": "true", "super.users": "User:admin",
            "chronik.first.user": "SCRAM-SHA-512=[name=admin,password=admin-secret]",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER",
            "sasl.oauthbearer.jwks.endpoint.url": "file://" + self.issuer.keys,
            "sasl.oauthbearer.expected.audience": "kafka",
            "sasl.oauthbearer.expected.issuer": self.issuer.name,
            "delegation.token.secret.key": "the key of all delegation tokens",
            "ssl.keystore.location": self.authority.certify("broker"),
            "ssl.principal.mapping.rules": "RULE:CN=(.*)/$1/",
            "listener.name.registry.ssl.client.auth": "requested",
            "listener.name.registry.ssl.truststore.location": self.authority.certificate})
        self.nodes = list(self.cluster.nodes.values())
        for node in self.nodes:
            registry.enable(node, "https")
        self.registry_urls = ",".join(node.registry_url for node in self.nodes)
        self.profile = ("security.protocol=SASL_SSL\n"
                        f"ssl.ca.location={self.authority.certificate}\n"
                        f"schema.registry.url={self.registry_urls}\n"
                        "basic.auth.credentials.source=SASL_INHERIT\n")

    def configure(self, settings: dict[str, Any]) -> None:
        """The settings apply from the next start of each node."""
        for node in self.nodes:
            node.overrides.update(settings)

    def start(self) -> None:
        self.cluster.start()
        wait_until(lambda: self.ctl("admin", "topic", "list").returncode == 0, 60, "admin logs in")
        for user in ("alice", "bob", "carol"):
            self.must("user", "create", user, "--password-file",
                      self.write("password", PASSWORDS[user]))
        self.must("acl", "allow", "alice", "all", "topic", "orders")
        self.must("acl", "allow", "bob", "read", "topic", "payroll")
        self.must("topic", "create", "orders", "payroll", "-p", "1")
        for topic in ("orders", "payroll"):
            self.must("produce", topic, stdin=f"a record of {topic}\n")
            self.must("schema", "create", topic + "-value", self.write("a.avsc", schema()))
        # This console's profile has every kind of the administrator's credentials.
        keystore = self.authority.certify("admin")
        self.page = self.console(more=self.login("admin") + (
            f"basic.auth.user.info=admin:admin-secret\nssl.keystore.location={keystore}\n"
            f"bearer.auth.token={self.issuer.token('admin', 'kafka')}\n"
            f"schema.registry.ssl.keystore.location={keystore}\n"
            f"schema.registry.ssl.truststore.location={self.authority.certificate}\n"))

    def write(self, name: str, text: str) -> str:
        (self.work / name).write_text(text)
        return str(self.work / name)

    def login(self, user: str) -> str:
        return f"sasl.mechanism=SCRAM-SHA-512\nsasl.username={user}\nsasl.password={user}-secret\n"

    def ctl(self, user: str, *words: str, stdin: str = "",
            more: str = "") -> subprocess.CompletedProcess[str]:
        profile = self.write(user + ".properties", self.profile + self.login(user) + more)
        done = self.tool.run(self.cluster, "-b", self.cluster.bootstrap, "--command-config",
                             profile, "--timeout", "60s", *words, code=None, stdin=stdin)
        self.await_metadata()
        return done

    def await_metadata(self) -> None:
        """The next client may ask any node about a new user, ACL or topic."""
        def indexes() -> list[float]:
            return [node.metrics()["chronikd_raft_applied_index"]
                    for node in self.nodes if node.alive()]
        newest = max(indexes())
        wait_until(lambda: min(indexes()) >= newest, 60, "all nodes have the change")

    def must(self, *words: str, stdin: str = "") -> str:
        done = self.ctl("admin", *words, stdin=stdin)
        assert done.returncode == 0, done
        return done.stdout

    def rows(self, *words: str) -> list[Any]:
        return json_rows(self.must("--json", *words))

    def console(self, *flags: str, more: str = "", port: int = 0) -> Page:
        with open(self.work / "console.log", "a") as log:
            page = Page(self.program, self.cluster, "--listen", f"127.0.0.1:{port}",
                        "--timeout", "5m",
                        "--command-config", self.write("console.properties", self.profile + more),
                        "--tls-cert", self.certificate, *flags, log=log,
                        tls=ssl.create_default_context(cafile=self.authority.certificate))
        self.callback(page.close)
        return page

    def visitor(self, user: str, page: Page | None = None) -> Page:
        return (page or self.page).log_in("SCRAM-SHA-512", user, PASSWORDS[user])

    def log(self) -> str:
        return (self.work / "console.log").read_text()


def run_with_team(cases: list[Any], options: Any) -> None:
    with Team(options) as team:
        team.start()
        for case in cases:
            print(case.__name__, flush=True)
            case(team)
