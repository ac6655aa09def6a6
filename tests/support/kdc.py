"""MIT's KDC on loopback. Its krb5.conf turns the DNS off, and holds for this process's children."""

import os
import pathlib
import shutil
import socket
import subprocess

from broker import Skipped, free_ports, wait_until

REALM = "EXAMPLE.TEST"
CONFIG = """[libdefaults]
default_realm = {realm}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_uri_lookup = false
dns_canonicalize_hostname = false
rdns = false
qualify_shortname = ""
udp_preference_limit = 1
[realms]
{realm} = {{
  kdc = 127.0.0.1:{port}
  kdc_listen = 127.0.0.1:{port}
  kdc_tcp_listen = 127.0.0.1:{port}
  database_name = {work}/principals
  key_stash_file = {work}/stash
}}
[logging]
default = FILE:{work}/kdc.log
"""


def program(name):
    path = shutil.which(name) or shutil.which(name, path="/usr/sbin")
    if path is None:
        raise Skipped("no %s: apt install krb5-kdc krb5-admin-server krb5-user" % name)
    return path


class Kdc:
    def __init__(self, work):
        self.work = pathlib.Path(work)
        self.port, = free_ports(1)
        self.config = self.work / "krb5.conf"
        self.config.write_text(CONFIG.format(realm=REALM, port=self.port, work=work))
        os.environ.update(KRB5_CONFIG=str(self.config), KRB5_KDC_PROFILE=str(self.config),
                          KRB5CCNAME="FILE:%s/tickets" % work)
        self.run("kdb5_util", "create", "-s", "-P", "master password")
        self.start()

    def run(self, name, *arguments):
        subprocess.run([program(name), *arguments], cwd=self.work, check=True,
                       stdout=subprocess.DEVNULL)

    def start(self):
        def listens():
            with socket.socket() as s:
                return s.connect_ex(("127.0.0.1", self.port)) == 0
        self.process = subprocess.Popen([program("krb5kdc"), "-n"])
        wait_until(listens, 10, "the KDC listens")

    def kill(self):
        self.process.kill()
        self.process.wait()

    def add(self, principal, keytab, *options):
        self.run("kadmin.local", "addprinc", "-randkey", "+requires_preauth", *options, principal)
        self.rotate(principal, keytab)

    def rotate(self, principal, keytab):
        """Makes new keys, and appends them to the keytab."""
        self.run("kadmin.local", "ktadd", "-k", keytab, principal)
