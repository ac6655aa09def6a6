"""The real control plane of Kubernetes: etcd, API server, controller manager and scheduler.

It uses fixed ports, so it needs a network namespace of its own."""

import json
import os
import secrets
import shutil
import ssl
import subprocess
import urllib.error
import urllib.request

from broker import Failed, Skipped, wait_until
from certificates import Authority
from kafka_jars import cache_dir

PROGRAMS = "helm kubectl etcd kube-apiserver kube-controller-manager kube-scheduler".split()
PACKAGES = ["kubernetes-helm=4", "kubernetes-client=1.34", "kubernetes-server=1.34", "etcd"]
CONTROLLERS = ("statefulset,job,disruption,garbagecollector,serviceaccount,persistentvolume-binder,"
               "pvc-protection")
SERVER = "https://127.0.0.1:6443"
NAMESPACE = "shop"
CORE = "/api/v1/namespaces/" + NAMESPACE


def run(*command, stdin="", fails=False):
    """Returns the standard output; of a command that has to fail, also the errors."""
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=600)
    if (done.returncode != 0) != fails:
        raise Failed("%s ended with %d:\n%s%s" % (" ".join(map(str, command)), done.returncode,
                                                  done.stdout[-3000:], done.stderr))
    return done.stdout + done.stderr if fails else done.stdout


def find_programs():
    """Takes them from PATH, or else installs those of conda-forge into the tests' cache."""
    prefix = os.path.join(cache_dir(), "kubernetes")
    os.environ["PATH"] += ":%s/bin" % prefix
    missing = [program for program in PROGRAMS if shutil.which(program) is None]
    if missing and shutil.which("micromamba") is None:
        raise Skipped("PATH has neither %s nor micromamba" % ", ".join(missing))
    if missing:
        run("micromamba", "create", "-y", "-p", prefix, "-c", "conda-forge", *PACKAGES)


class ControlPlane:
    """Afterwards helm and kubectl use it, in a namespace that admits only restricted pods. Its
    processes end with the test's PID namespace."""

    def __init__(self, work):
        self.work = work
        self.token = secrets.token_hex()
        self.authority = Authority(work, "kubernetes")
        self.key = self.authority.certify("apiserver")
        self.opener = urllib.request.build_opener(urllib.request.HTTPSHandler(
            context=ssl.create_default_context(cafile=self.authority.certificate)))
        config = self.write_kubeconfig()
        (work / "tokens").write_text(self.token + ",test,1,system:masters\n")
        self.spawn("etcd", "--data-dir=/run/etcd")
        self.spawn("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
                   "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
                   "--endpoint-reconciler-type=none", "--service-cluster-ip-range=198.51.100.0/24",
                   "--token-auth-file=%s/tokens" % work, "--service-account-issuer=" + SERVER,
                   "--disable-admission-plugins=TaintNodesByCondition",
                   *("--%s-file=%s" % (use, self.key) for use in (
                       "tls-cert", "tls-private-key", "service-account-key",
                       "service-account-signing-key")))
        wait_until(self.is_up, 60, "the API server", 0.5)
        flags = ["--kubeconfig", config, "--leader-elect=false", "--secure-port=0"]
        self.spawn("kube-controller-manager", *flags, "--controllers=" + CONTROLLERS,
                   "--pvclaimbinder-sync-period=2s")
        self.spawn("kube-scheduler", *flags)
        self.request("POST", "/api/v1/namespaces", {"metadata": {
            "name": NAMESPACE, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        wait_until(lambda: self.get(CORE + "/serviceaccounts/default"), 60, "the controllers", 0.5)

    def write_kubeconfig(self):
        path = self.work / "kubeconfig"
        path.touch(0o600)
        path.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": SERVER, "certificate-authority": self.authority.certificate}}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {
                "cluster": "test", "user": "test", "namespace": NAMESPACE}}]}))
        os.environ["KUBECONFIG"] = str(path)
        return path

    def spawn(self, *command):
        with open(self.work / (command[0] + ".log"), "w") as log:
            subprocess.Popen(command, stdout=log, stderr=log)

    def is_up(self):
        try:
            return self.get("/api/v1/namespaces/default")
        except (OSError, Failed):
            return False

    def request(self, method, path, body=None):
        """Returns None if the object does not exist, or on a conflict."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        request = urllib.request.Request(
            SERVER + path, body and json.dumps(body).encode(),
            {"Authorization": "Bearer " + self.token, "Content-Type": kind}, method=method)
        try:
            with self.opener.open(request, timeout=60) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            if error.code in (404, 409):
                return None
            raise Failed("%s %s: %s" % (method, path, error.read().decode())) from None

    def get(self, path):
        return self.request("GET", path)

    def list(self, kind):
        return self.get("%s/%s" % (CORE, kind))["items"]
