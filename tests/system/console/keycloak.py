"""The real Keycloak on loopback. Maven fetches it once, and it is built in the tests' cache."""

import json
import os
import pathlib
import subprocess
import tempfile
import urllib.request

from proxies import start_server
import kafka_jars
from broker import free_ports

VERSION = "26.7.3"
HOST = "login.test"  # only the forward proxy and the browser resolve this name
JVM = "-Xmx1g -XX:TieredStopAtLevel=1 -XX:+UseSerialGC"


def install():
    home = pathlib.Path(kafka_jars.cache_dir(), "keycloak-" + VERSION)
    if not home.exists():
        with tempfile.TemporaryDirectory(dir=home.parent) as work:
            for command in (["mvn", "-q", "-B", "dependency:copy", "-DoutputDirectory=.",
                             f"-Dartifact=org.keycloak:keycloak-quarkus-dist:{VERSION}:tar.gz"],
                            ["tar", "xf", f"keycloak-quarkus-dist-{VERSION}.tar.gz"],
                            [home.name + "/bin/kc.sh", "build", "--db=dev-file"]):
                subprocess.run(command, cwd=work, env={**os.environ, "JAVA_OPTS": JVM}, check=True)
            os.rename(os.path.join(work, home.name), home)
    return home


class Keycloak:
    """Users reach it at `url`. The administrator uses a second port, without TLS."""

    def __init__(self, team):
        home, (port, admin_port) = install(), free_ports(2)
        self.url, self.admin_url = f"https://{HOST}:{port}", f"http://127.0.0.1:{admin_port}"
        self.env = {**os.environ, "PATH": f"{home}/bin:{os.environ['PATH']}", "JAVA_OPTS": JVM,
                    "KC_OPTS": f"{JVM} -Duser.home={team.work}"}
        pem = team.authority.certify("keycloak", "DNS:" + HOST)
        self.process = start_server(team, [
            "kc.sh", "start", "--optimized", "--cache=local", "--hostname=" + self.url,
            f"--db-url=jdbc:h2:file:{team.work}/keycloak;NON_KEYWORDS=VALUE",
            "--http-host=127.0.0.1", "--http-enabled=true", f"--http-port={admin_port}",
            f"--https-port={port}", "--https-certificate-file=" + pem,
            "--https-certificate-key-file=" + pem, "--bootstrap-admin-username=admin",
            "--bootstrap-admin-password=secret"], admin_port, 200, env=self.env)

    def shell(self, commands):
        login = (f"kcadm.sh config credentials --server {self.admin_url} --realm master "
                 "--user admin --password secret\n")
        subprocess.run(["bash", "-ec", login + commands], env=self.env, check=True)

    def admin(self, method, path, document=None):
        """Calls the REST API, which is much faster than kcadm.sh."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        form = b"grant_type=password&client_id=admin-cli&username=admin&password=secret"
        with opener.open(self.admin_url + "/realms/master/protocol/openid-connect/token",
                         form) as response:
            token = json.load(response)["access_token"]
        with opener.open(urllib.request.Request(
                self.admin_url + "/admin/realms" + path, document and json.dumps(document).encode(),
                {"Authorization": "Bearer " + token, "Content-Type": "application/json"},
                method=method)) as response:
            return json.loads(response.read() or "null")
