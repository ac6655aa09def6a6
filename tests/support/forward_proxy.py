"""Tinyproxy, as a company's forward proxy with a login. Only the proxy can resolve OUTSIDE, which
stands for 127.0.0.1. Use it in a network namespace, where no lookup reaches a name server."""

import pathlib
import re
import subprocess

from broker import free_ports, wait_until

OUTSIDE = "outside.test"
PASSWORD = "proxy-password"


def outside(url):
    return url.replace("127.0.0.1", OUTSIDE)


class ForwardProxy:
    def __init__(self, work):
        work, port = pathlib.Path(work), free_ports(1)[0]
        self.log = work / "proxy.log"
        self.address = "http://127.0.0.1:%d" % port
        self.url = self.address.replace("//", "//staff:%s@" % PASSWORD)
        (work / "proxy.hosts").write_text("127.0.0.1 %s\n" % OUTSIDE)
        (work / "proxy.conf").write_text(
            "Port %d\nListen 127.0.0.1\nTimeout 600\nMaxClients 100\nLogLevel Info\n"
            "BasicAuth staff %s\n" % (port, PASSWORD))
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                ["unshare", "--mount", "sh", "-c",
                 "mount --bind proxy.hosts /etc/hosts && exec tinyproxy -d -c proxy.conf"],
                cwd=work, stdout=log)

    def __enter__(self):
        wait_until(lambda: "Accepting connections" in self.log.read_text(), 60, "the proxy listens")
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def requests(self):
        """Returns the method and the target of each request so far."""
        return re.findall(r"Request \(.*?\): (\S+ \S+)", self.log.read_text())
