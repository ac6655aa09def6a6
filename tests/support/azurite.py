"""Azurite, Microsoft's emulator of Azure Storage. npm fetches it once into the tests' cache.

It listens on loopback only, and reports no usage."""

import email.utils
import fcntl
import http.client
import os
import shutil
import ssl
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from azure_server import ACCOUNT, ACCOUNT_KEY, VERSION, AzureServer, shared_key
from broker import Broker, Failed, Skipped, free_ports
from certificates import Authority
from kafka_jars import cache_dir
from s3_server import BUCKET

RELEASE = "3.38.0"


def install():
    """Returns the path of the program."""
    if not os.environ.get("CHRONIK_OPTIONAL") or shutil.which("npm") is None:
        raise Skipped("Azurite needs CHRONIK_OPTIONAL=1 and npm")
    place = os.path.join(cache_dir(), "azurite-" + RELEASE)
    with open(place + ".lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(place):
            subprocess.run(["npm", "install", "--prefix", place + ".new", "--ignore-scripts",
                            "--no-audit", "--no-fund", "azurite@" + RELEASE], check=True)
            os.rename(place + ".new", place)
    return os.path.join(place, "node_modules/.bin/azurite-blob")


class Azurite(Broker):
    """Started and stopped as a broker is. It has one container, and speaks TLS, without which it
    takes no bearer tokens. It saves its index only now and then, so a kill loses objects."""

    start_seconds = 60

    def __init__(self, work):
        super().__init__(os.path.join(work, "azurite"), work)
        self.program = install()
        os.makedirs(self.directory, exist_ok=True)
        self.port = free_ports(1)[0]
        self.url = "azure+https://127.0.0.1:%d/%s/%s" % (self.port, ACCOUNT, BUCKET)
        authority = Authority(self.directory, "authority")
        self.certificate = authority.certify("azurite")
        tls = ssl.create_default_context(cafile=authority.certificate)
        self.connection = http.client.HTTPSConnection("127.0.0.1", self.port, context=tls)
        self.lock, self.sent_at = threading.Lock(), 0
        self.client_settings = {"chronik.remote.truststore": authority.certificate}

    def command(self):
        return ["env", "AZURITE_ACCOUNTS=%s:%s" % (ACCOUNT, ACCOUNT_KEY), self.program,
                "--blobHost", "127.0.0.1", "--blobPort", str(self.port), "--disableTelemetry",
                "--silent", "--location", self.directory, "--oauth", "basic",
                "--cert", self.certificate, "--key", self.certificate]

    def send(self, method, target, headers, body):
        """Returns the status, the body and the headers."""
        with self.lock:
            if time.monotonic() > self.sent_at + 1:  # Azurite closes it after five idle seconds
                self.connection.close()
            self.sent_at = time.monotonic()
            self.connection.request(method, target, body or None, headers)
            response = self.connection.getresponse()
            return response.status, response.read(), dict(response.getheaders())

    def request(self, method, path, body=b"", more=None):
        """Sends a signed request for something in the container, which has to succeed."""
        target = "/%s/%s%s" % (ACCOUNT, BUCKET, path)
        headers = {"x-ms-date": email.utils.formatdate(usegmt=True), "x-ms-version": VERSION,
                   "Content-Length": str(len(body)), **(more or {})}
        headers["Authorization"] = shared_key(method, target, headers)
        status, text, _ = self.send(method, target, headers, body)
        if status >= 300 and b"ContainerAlreadyExists" not in text:
            raise Failed("Azurite refuses %s %s: %d %r" % (method, path, status, text))

    def start(self):
        super().start()
        self.connection.close()  # the next request connects anew
        self.request("PUT", "?restype=container")


class AzuriteProxy(AzureServer):
    """Passes requests on to Azurite, one at a time and as they were signed, so that scenarios can
    intercept them. What a scenario does to `objects` is done to the container before the next."""

    def __init__(self, work):
        self.azurite, self.stored = Azurite(work), {}
        try:
            self.azurite.start()
        except (Failed, OSError):
            self.azurite.kill()
            raise
        self.queue = ThreadPoolExecutor(1)
        super().__init__()

    def __exit__(self, *_):
        super().__exit__()
        self.azurite.kill()

    def answer_for_blobs(self, request):
        return self.queue.submit(self.forward, request).result()

    def forward(self, request):
        objects = self.objects
        before, self.stored = self.stored, objects.copy()
        for key in before.keys() - self.stored.keys():
            self.azurite.request("DELETE", "/" + key)
        for key, data in self.stored.items():
            if before.get(key) != data:
                self.azurite.request("PUT", "/" + key, data, {"x-ms-blob-type": "BlockBlob"})
        status, body, headers = self.azurite.send(request.command, request.path,
                                                  dict(request.headers), request.body)
        for view in (objects, self.stored):
            if status == 201:
                view[request.key] = request.body
            elif status == 202:
                view.pop(request.key, None)
        return status, body, {name: to for name, to in headers.items()
                              if name.lower().startswith(("x-ms-", "content-range"))}
