"""Object stores as processes: the tests' own, and SeaweedFS and MinIO if they are on PATH.

They listen on loopback only, and neither report usage nor look for updates."""

import glob
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import urllib.parse

from broker import Broker, Failed, Skipped, free_ports, wait_until
from certificates import openssl

ACCESS_KEY, SECRET_KEY = "AKIDTEST", "the/secret+of=a-test"
BUCKET = "records"


class Store(Broker):
    """Started, stopped and killed as a broker is. It has one bucket. With an `authority`, as of
    certificates.py, it speaks TLS."""

    start_seconds = 60
    program = ""
    client_settings = {"chronik.remote.access.key": ACCESS_KEY,
                       "chronik.remote.secret.key": SECRET_KEY}

    def __init__(self, work, authority=None):
        super().__init__(os.path.join(work, self.name), work)
        for program in (self.program, "curl"):
            if shutil.which(program) is None:
                raise Skipped("there is no program %s on PATH" % program)
        os.makedirs(self.directory, exist_ok=True)
        self.port, *self.other_ports = free_ports(8)
        self.url = "%s://127.0.0.1:%d/%s" % ("https" if authority else "http", self.port, BUCKET)
        self.certificate = authority and authority.certify(self.name)
        self.trust = ["--cacert", authority.certificate] if authority else []

    def curl(self, method, path, body, *options):
        """The output of a request that curl signs."""
        payload = ("UNSIGNED-PAYLOAD" if self.trust and method == "PUT" else
                   hashlib.sha256(body.encode()).hexdigest())
        return subprocess.run(
            ["curl", "-s", "--noproxy", "*", "-m", "20", *self.trust,
             "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", ACCESS_KEY + ":" + SECRET_KEY,
             "-H", "x-amz-content-sha256: " + payload, "-X", method, "--data-binary", body,
             "-H", "Content-Type: application/octet-stream", *options, self.url + path],
            capture_output=True, text=True, check=False).stdout

    def request(self, method, path, body=""):
        """Returns the status."""
        return self.curl(method, path, body, "-o", os.devnull, "-w", "%{http_code}")

    def sizes(self):
        """Of all objects, by key."""
        found, token = {}, ""
        while True:
            page = self.curl("GET", "?%slist-type=2&prefix=" % token, "")
            if "<ListBucketResult" not in page:
                raise Failed("%s lists nothing: %s" % (self.name, page))
            for entry in re.findall("<Contents>(.*?)</Contents>", page, re.S):
                found[re.search("<Key>(.*)</Key>", entry)[1]] = int(
                    re.search("<Size>(.*)</Size>", entry)[1])
            more = re.search("<NextContinuationToken>(.+)</NextContinuationToken>", page)
            if not more:
                return found
            token = "continuation-token=%s&" % urllib.parse.quote(more[1], safe="")

    def make_bucket(self):
        wait_until(lambda: self.request("PUT", "") in ("200", "409"), 30, "a bucket", 0.2)

    def start(self):
        super().start()
        self.make_bucket()
        for _ in range(2):  # SeaweedFS holds the second one until it has made its volumes
            wait_until(lambda: self.request("PUT", "/ready", "x") == "200", 30, "a write", 0.2)
        if self.request("DELETE", "/ready") != "204":
            raise Failed("%s deletes nothing" % self.name)


class Builtin(Store):
    name = "builtin"
    program = sys.executable

    def command(self):
        return [self.program, os.path.join(os.path.dirname(os.path.abspath(__file__)),
                                           "s3_folder.py"),
                str(self.port), self.directory, ACCESS_KEY, SECRET_KEY,
                *([self.certificate] if self.certificate else [])]

    def make_bucket(self):
        pass


class SeaweedFS(Store):
    name = "seaweedfs"
    program = "weed"

    def command(self):
        identities = os.path.join(self.work, "identities.json")
        with open(identities, "w", encoding="ascii") as file:
            json.dump({"identities": [{
                "name": "test", "actions": ["Admin", "Read", "Write", "List"],
                "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}]}]}, file)
        names = ("master.port", "master.port.grpc", "volume.port", "volume.port.grpc",
                 "filer.port", "filer.port.grpc", "s3.port.grpc")
        return ["weed", "server", "-dir=" + self.directory, "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
                "-master.telemetry=false", "-master.volumeSizeLimitMB=1024", "-volume.max=100",
                "-volume.preStopSeconds=0", "-s3", "-s3.ip.bind=127.0.0.1", "-s3.port.iceberg=0",
                "-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock",
                "-s3.config=" + identities, "-s3.port=%d" % self.port,
                *("-s3.%s.file=%s" % (part, self.certificate) for part in ("cert", "key")
                  if self.certificate),
                *("-%s=%d" % pair for pair in zip(names, self.other_ports))]

    def kill(self):
        super().kill()
        for port in self.other_ports:  # no flag moves these sockets
            for path in glob.glob("/tmp/seaweedfs-*-grpc-%d.sock" % port):
                os.unlink(path)


class MinIO(Store):
    name = "minio"
    program = "minio"

    def command(self):
        certificates = os.path.join(self.work, "minio.certs")
        os.makedirs(certificates, exist_ok=True)
        if self.certificate:
            openssl("pkey", "-in", self.certificate, "-out", certificates + "/private.key")
            openssl("x509", "-in", self.certificate, "-out", certificates + "/public.crt")
        return ["env", "MINIO_ROOT_USER=" + ACCESS_KEY, "MINIO_ROOT_PASSWORD=" + SECRET_KEY,
                "MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_BROWSER=off",
                "HOME=" + self.work, "minio", "server", "--quiet", "--certs-dir", certificates,
                "--address", "127.0.0.1:%d" % self.port,
                "--console-address", "127.0.0.1:%d" % self.other_ports[0], self.directory]


STORES = {store.name: store for store in (Builtin, SeaweedFS, MinIO)}
