"""SeaweedFS and MinIO as object stores of a test, if their programs are on PATH.

They listen on loopback only, and neither report usage nor look for updates."""

import glob
import json
import os
import shutil
import subprocess

from broker import Broker, Failed, Skipped, free_ports, wait_until

ACCESS_KEY, SECRET_KEY = "AKIDTEST", "the/secret+of=a-test"
BUCKET = "records"


class Store(Broker):
    """Started, stopped and killed as a broker is. It has one bucket."""

    start_seconds = 60
    program = ""

    def __init__(self, work):
        super().__init__(os.path.join(work, self.name), work)
        for program in (self.program, "curl"):
            if shutil.which(program) is None:
                raise Skipped("there is no program %s on PATH" % program)
        os.makedirs(self.directory, exist_ok=True)
        self.port, *self.other_ports = free_ports(8)
        self.url = "http://127.0.0.1:%d/%s" % (self.port, BUCKET)

    def request(self, method, path, body=""):
        """Returns the status of a request that curl signs."""
        return subprocess.run(
            ["curl", "-s", "--noproxy", "*", "-m", "20", "-o", os.devnull, "-w", "%{http_code}",
             "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", ACCESS_KEY + ":" + SECRET_KEY,
             "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-X", method, "--data-binary", body,
             self.url + path], capture_output=True, text=True, check=False).stdout

    def start(self):
        super().start()
        wait_until(lambda: self.request("PUT", "") in ("200", "409"), 30, "a bucket", 0.2)
        wait_until(lambda: self.request("PUT", "/ready", "x") == "200", 30, "a first write", 0.2)
        if self.request("DELETE", "/ready") != "204":
            raise Failed("%s deletes nothing" % self.name)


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
        return ["env", "MINIO_ROOT_USER=" + ACCESS_KEY, "MINIO_ROOT_PASSWORD=" + SECRET_KEY,
                "MINIO_UPDATE=off", "MINIO_CALLHOME_ENABLE=off", "MINIO_BROWSER=off",
                "HOME=" + self.work, "minio", "server", "--quiet",
                "--address", "127.0.0.1:%d" % self.port,
                "--console-address", "127.0.0.1:%d" % self.other_ports[0], self.directory]
