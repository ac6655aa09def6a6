"""The scenarios that measure pauses. The chart, nodes and clients have default timeouts."""

import base64
import io
import json
import re
import tarfile
import time

import runner
from broker import Failed, Skipped, wait_until
from checks import expect_in, same as expect
from commands import run
from release import CLUSTER

SPARE = "4"
AUTHORITY = "/var/lib/chronikd/authority.pem"
REFUSAL = "would stop a second node, because chronikd-0 does not answer"


def install(release):
    release.step("install")
    release.deploy("install")
    release.add_topic_and_user()


def restart(release):
    with release.one_pod_at_a_time():
        release.kubectl("rollout", "restart", "statefulset/chronikd")
        release.wait()
    release.wait_for_leaders()


# ---- installation --------------------------------------------------------------------------------

def curl(release, authority, url, *flags):
    return ["curl", "-fsS", "--retry", "5", "--cacert", authority, "--user",
            "admin:" + release.secret()["password"], *flags, url]


def list_topics(release, host, fails=False):
    return release.ctl("topic", "list", "-b", host + ":9092", "--command-config",
                       "/run/chronikd/chronikctl/admin.properties", fails=fails)


def check_names(release):
    """In a pod, whose search path completes the short names."""
    namespace = release.namespace
    for suffix in ("", "." + namespace, ".%s.svc" % namespace, ".%s.svc.cluster.local" % namespace):
        for host in ("chronikd" + suffix, "chronikd-1.chronikd" + suffix):
            expect_in("orders", list_topics(release, host))
            release.exec("chronikd-0", *curl(release, AUTHORITY, "https://%s:8081/subjects" % host))
    address = release.pods()["chronikd-1"]["status"]["podIP"]
    expect_in("mismatch", list_topics(release, address, fails=True))


def installation(release):
    host = release.machine_address()
    release.values |= {"registry": {"enabled": True}, "external": {
        "enabled": True, "type": "NodePort", "firstNodePort": 30110, "bootstrapHost": host}}
    install(release)
    if release.owns_machines:
        expect(len({node["rack"] for node in release.rows("node", "list")}), 3, "zones")
    expect(release.get("pdb", "chronikd")["status"]["disruptionsAllowed"], 1, "the budget")
    run("kcat", "-b", release.domain, "-L", "-m", "2", fails=True)

    with release.load() as load, load.phase("no disturbance"):
        release.step("every spelling of the names works for brokers and the registry")
        check_names(release)
        settings = (release.work / "Java").read_text()
        expect_in("bootstrap.servers=%s:9092\n" % release.domain, settings)
        expect_in("https://%s:8081" % release.domain, settings)

        release.step("a bundle goes to standard output")
        bundle = release.exec("chronikd-1", "bash", "-o", "pipefail", "-c",
                              "chronikctl bundle - | base64")
        with tarfile.open(fileobj=io.BytesIO(base64.b64decode(bundle))) as archive:
            expect_in("status", " ".join(archive.getnames()))

    release.step("the administrator and the registry, from outside")
    path = release.client_file("external", "--librdkafka", "--listener=EXTERNAL", user=None)
    expect_in("bootstrap.servers=%s:30109\n" % host, path.read_text())
    release.read_back(path)
    url = "https://%s:30108/subjects" % host
    release.outside(*curl(release, "%s.pem" % path, url + "/orders-value/versions", "--json",
                          json.dumps({"schema": '"string"'})))
    expect_in("orders-value", release.outside(*curl(release, "%s.pem" % path, url)))


# ---- upgrade -------------------------------------------------------------------------------------

def upgrade(release):
    """From the chart and image of the previous release, and back."""
    new_chart, release.chart = release.chart, release.setup["old_chart"]
    release.values["registry"] = {"enabled": True}
    install(release)
    old_image = release.pods()["chronikd-0"]["spec"]["containers"][0]["image"]
    release.chart = new_chart

    with release.load() as load:
        release.step("upgrade")
        with load.phase("from the previous release"), release.one_pod_at_a_time():
            release.deploy("upgrade", "--reuse-values")
            release.wait_for_leaders()
        check_names(release)

        release.step("roll back")
        with load.phase("rollback to that release"), release.one_pod_at_a_time():
            release.deploy("rollback")
            release.wait_for_leaders()
    expect({pod["spec"]["containers"][0]["image"] for pod in release.pods().values()}, {old_image},
           "the images")

    release.step("the new chart accepts values that name the old image")
    job, = release.render("--show-only=templates/preflight.yaml", "--set=fullnameOverride=pinned",
                          "--set-string=image.tag=" + old_image.rpartition(":")[2])
    has_succeeded, log = release.run_job(job)
    expect(has_succeeded, True, log)


def rollouts(release):
    """Rendered manifests, with a second change while the first change is being rolled out."""
    release.step("install as Argo CD does")
    release.create_secret("chronikd", cluster="c" * 32, password="that-of-admin")
    expect(release.sync(), None, "a hook's failure")
    release.wait()
    release.add_topic_and_user()
    with release.load() as load, load.phase("two changes, as by Argo CD"):
        with release.one_pod_at_a_time():
            release.step("the first change")
            uid = release.uids()["chronikd-1"]
            expect(release.sync("--set=config.num.partitions=2"), None, "a hook's failure")
            release.wait_for_successor("chronikd-1", uid)
            release.step("the second change waits")
            expect(release.sync("--set=config.num.partitions=3"), None, "a hook's failure")
            release.step("the second change is applied")
            release.wait()
        release.wait_for_leaders()
    expect_in("CHRONIKD_NUM_PARTITIONS=3", release.exec("chronikd-0", "env"))


# ---- evictions -----------------------------------------------------------------------------------

def evict(release, pod, fails=False):
    path = "/api/v1/namespaces/%s/pods/%s/eviction" % (release.namespace, pod)
    return release.kubectl("create", "--raw", path, "-f-", fails=fails, stdin=json.dumps(
        {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}))


def evictions(release):
    """A label takes the place of a cordon, which would disturb the other scenarios."""
    label = release.namespace
    release.values["external"] = {"enabled": True, "type": "NodePort", "firstNodePort": 30120}
    if release.owns_machines:
        release.values |= {"storage": {"className": "network"}, "nodeSelector": {label: "yes"}}
        release.kubectl("label", "nodes", "--all", label + "=yes")
    else:
        runner.report_skip("evictions", "only the test's own cluster moves pods to other machines")
    install(release)
    path = release.client_file("external", "--librdkafka", "--listener=EXTERNAL")

    with release.load() as load, load.phase("each pod"), release.one_pod_at_a_time():
        for name, pod in release.pods().items():
            release.step("evict " + name)
            machine = pod["spec"]["nodeName"]
            if release.owns_machines:
                release.kubectl("label", "node", machine, label + "-")
            evict(release, name)
            other = "chronikd-1" if name == "chronikd-0" else "chronikd-0"
            expect_in("disruption budget", evict(release, other, fails=True))
            release.wait_for_successor(name, pod["metadata"]["uid"])
            release.wait_for_pod(name)
            if release.owns_machines:
                expect(release.pods()[name]["spec"]["nodeName"] != machine, True, "the pod's move")
                release.kubectl("label", "node", machine, label + "=yes")
            release.kubectl("wait", "--for=jsonpath={.status.disruptionsAllowed}=1", "pdb/chronikd")
        release.wait_for_leaders()
    release.step("a file with the earlier machines' node ports still works")
    release.read_back(path)


# ---- a crashed machine ---------------------------------------------------------------------------

def refuse_rollouts(release):
    """The shorter DNS delay is the change, and also shortens the wait for the refusal."""
    uids = release.uids()
    release.step("helm upgrade and Argo CD stop no second node")
    expect_in(REFUSAL, release.helm("upgrade", "--set=dnsDelaySeconds=1", fails=True))
    expect_in(REFUSAL, release.sync("--set=dnsDelaySeconds=1") or "")
    release.step("a change that restarts no pod passes")
    release.helm("upgrade", "--set=prometheus.namespace=metrics")
    expect(release.uids(), uids, "the pods")


def hold_rollout(release):
    release.step("kubectl rollout restart replaces only the highest pod")
    uids = release.uids()
    release.kubectl("rollout", "restart", "statefulset/chronikd")
    wait_until(lambda: "chronikd-0 does not answer. This pod stays unready" in
               release.kubectl("events", "--for=pod/chronikd-2"), 60, "the held pod", 3)
    time.sleep(6)
    expect([name for name, uid in release.uids().items() if uid != uids[name]], ["chronikd-2"],
           "the replaced pods")


def crash(release):
    if not release.owns_machines:
        raise Skipped("only the test's own cluster has a machine to crash")
    release.values["tolerations"] = [{"key": "spare", "operator": "Exists"}]
    release.create_secret("chronikd", cluster="c" * 32, password="that-of-admin")
    release.create("PersistentVolumeClaim", "data-chronikd-0", {"app": "chronikd"}, spec={
        "storageClassName": "spare", "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "20Gi"}}})
    install(release)
    with release.load() as load:
        release.step("the machine of chronikd-0 crashes")
        with load.phase("the machine is lost", is_planned=False):
            release.kubectl("cordon", "m" + SPARE)  # or the hooks' pods could be placed there
            run(CLUSTER, "crash", SPARE)
            time.sleep(10)
        with load.phase("refused upgrades meanwhile"):
            refuse_rollouts(release)
        with load.phase("kubectl rollout restart meanwhile", is_planned=False):
            hold_rollout(release)
        with load.phase("a forced upgrade, and the return", is_planned=False):
            release.step("forceRollout continues")
            uid = release.uids()["chronikd-1"]
            release.helm("upgrade", "--set=forceRollout=true,dnsDelaySeconds=1")
            release.wait_for_successor("chronikd-1", uid)
            release.step("the machine returns")
            run(CLUSTER, "boot", SPARE)
            release.kubectl("uncordon", "m" + SPARE)
            release.wait()


# ---- a lost volume -------------------------------------------------------------------------------

def lost_volume(release):
    install(release)
    with release.load() as load:
        release.step("chronikd-1 loses its volume")
        with load.phase("the pod gets an empty volume"):
            release.lose_volumes("chronikd-1", "data")
            release.wait()
            release.wait_for_leaders()

        release.step("chronikd-2 loses a volume with an only copy")
        release.ctl("topic", "create", "single", "--partitions", "3", "--replicas", "1")
        with load.phase("an only copy, and recover", is_planned=False):
            release.lose_volumes("chronikd-2", "data")
            release.recover("chronikd-2", "consent")
            release.wait()


# ---- scaling -------------------------------------------------------------------------------------

def scaling(release):
    install(release)
    uids = release.uids()
    with release.load() as load:
        release.step("grow to five nodes")
        with load.phase("three to five nodes"):
            release.deploy("upgrade", "--set=replicas=5")
            release.ctl("balance", "--yes")
        expect([node["replicas"] > 0 for node in release.rows("node", "list")], [True] * 5,
               "nodes with replicas")

        release.step("shrink to three nodes, while the two others vote")
        with load.phase("five to three nodes"):
            release.ctl("voter", "prefer", "3", "4", "--wait")
            expect_in("shrink 3", release.helm("rollback", fails=True))
            release.helm("rollback")  # to the running revision: it ends pending-rollback
            refusal = release.helm("upgrade", fails=True)
            expect(len(release.pods()), 5, "pods after the refusals")
            release.follow(refusal)
            release.deploy("upgrade")
            release.kubectl("delete", "pvc", "data-chronikd-3", "data-chronikd-4")
        expect([node["id"] for node in release.rows("node", "list")], [0, 1, 2], "nodes")

        release.step("grow again")
        with load.phase("three to four nodes"):
            release.deploy("upgrade", "--set=replicas=4")
        expect([node["id"] for node in release.rows("node", "list")], [0, 1, 2, 5], "nodes")
    expect(release.uids().items() >= uids.items(), True, "the first pods have kept running")


# ---- secrets -------------------------------------------------------------------------------------

def secrets(release):
    def patch(**fields):
        release.kubectl("patch", "secret", "chronikd", "-p", json.dumps(fields))

    install(release)
    old = release.secret()
    path = release.client_file("admin", "--librdkafka", user=None)
    run("kcat", "-F", path, "-L")
    with release.load() as load:
        release.step("a new cluster secret and a new password")
        with load.phase("new secret and password"):
            patch(stringData={"previous": old["cluster"], "cluster": "r" * 32, "password": "new"})
            restart(release)
        release.step("the previous secret is removed")
        with load.phase("the previous secret is removed"):
            patch(data={"previous": None})
            restart(release)
    if old["cluster"] in release.exec("chronikd-0", "env"):
        raise Failed("a node still has the previous secret")
    for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
        refusal = run("kcat", "-F", path, "-Xsasl.mechanism=" + mechanism, "-L", "-m2", fails=True)
        expect(bool(re.search("(?i)authentication (error|failed)", refusal)), True, refusal)
    run("kcat", "-F", path, "-Xsasl.password=new", "-L")
