"""The manual's other procedures, and the chart's refusals. Pauses are not measured here, so the
scenarios save time with dnsDelaySeconds=0."""

import pathlib
import re

from broker import Failed, wait_until
from certificates import Authority
from checks import expect_in, same as expect
from commands import run

ROOT = pathlib.Path(__file__).resolve().parents[3]
MANIFEST = "packaging/kubernetes/chronikd.yaml"
MANIFEST_RELEASE = "9123d603"


def install(release, *flags, settings=()):
    release.step("install")
    release.values["dnsDelaySeconds"] = 0
    release.deploy("install", *flags)
    release.add_topic_and_user(*settings)


# ---- values --------------------------------------------------------------------------------------

# hooks_test has the values that are wrong without a cluster.
WRONG_VALUES = {
    "bucket.url=s3://records,bucket.restore=take": "bucket.restore",
    "bucket.url=s3://records,bucket.credentialsSecret=absent": "bucket.credentialsSecret",
    "existingSecret=absent": "existingSecret",
    "existingSecret=short": "existingSecret: add the key password",
    "existingSecret=line-end": "existingSecret: its password",
    "config.num.partitions=many": "num.partitions",
}

OTHER_VALUES = {
    "dnsDelaySeconds": 0,
    "spread": {"zones": "required", "machines": "required"},
    "external": {"enabled": True, "type": "NodePort", "firstNodePort": 30130},
    "serviceAccount": {"create": True, "annotations": {"role": "broker"}},
    "config": {"log.retention.bytes": 50000000000, "log.cleanup.policy": ["compact", "delete"],
               "super.users": "User:$(POD)", "auto.create.topics.enable": False},
    "env": [{"name": "TZ", "value": "UTC"}],
    "volumes": [{"name": "tmp", "emptyDir": {}}],
    "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}],
    "networkPolicy": {"clients": [{"podSelector": {"matchLabels": {"role": "client"}}}]},
    "podLabels": {"team": "shop"},
    "podAnnotations": {"prometheus.io/scrape": "false"},
    "tolerations": [{"key": "brokers", "operator": "Exists"}],
}


def values(release):
    release.step("wrong values")
    release.create_secret("line-end", cluster="x", password="x\n")
    release.create_secret("short", cluster="x")
    for wrong, name in WRONG_VALUES.items():
        expect_in(name, release.helm("upgrade", "--install", "--set", wrong, fails=True))
    expect(release.pods(), {}, "pods")

    release.step("the values that no other scenario has")
    release.values |= OTHER_VALUES
    release.kubectl("create", "--dry-run=server", "--validate=strict", "-f-", stdin=release.helm(
        "template", "--set=fullnameOverride=other,storage.className=fast,nodeSelector.disk=ssd,"
        "image.pullSecrets={pull},external.type=LoadBalancer,external.host=k{index}.example,"
        "external.bootstrapHost=k.example,external.sourceRanges={192.0.2.0/24},"
        "registry.enabled=true,priorityClassName=high"))
    release.deploy("upgrade", "--install")
    settings = release.exec("chronikd-2", "cat", "/proc/1/environ")
    for value in ("=50000000000", "=compact,delete", "=User:admin;User:$(POD)", "ENABLE=false",
                  "EXTERNAL://%s:30132" % release.pods()["chronikd-2"]["status"]["hostIP"]):
        expect_in(value + "\0", settings)


# ---- refusals ------------------------------------------------------------------------------------

def rollback(release):
    install(release)
    release.step("a rollback replaces a pod that cannot start")
    uids = release.uids()
    release.helm("upgrade", "--set=resources.requests.cpu=9999")
    release.wait_for_successor("chronikd-2", uids["chronikd-2"])
    release.deploy("rollback")
    expect(release.uids()["chronikd-1"], uids["chronikd-1"], "the next pod")

    release.step("a rollback would remove the bucket")
    release.add_bucket()
    release.deploy("upgrade")
    refusal = release.helm("rollback", fails=True)
    expect_in("bucket.url: the cluster runs with", refusal)
    release.follow(refusal)
    release.helm("rollback", "1")
    expect(release.get("configmap", "chronikd-chronikd-values")["data"]["bucket.url"], "",
           "the running bucket")


def mistakes(release):
    release.add_bucket()
    install(release, "--set=replicas=4")
    release.step("values that are forgotten, or are not for a running cluster")
    release.create_secret("other", cluster="o" * 32, password="other")
    for value in ("fullnameOverride=kafka", "existingSecret=other", "secure=false",
                  "bucket.restore=take", "bucket.url=,bucket.credentialsSecret="):
        upgrade = ["upgrade", "--dry-run=server", "--set", value]
        refusal = release.helm(*upgrade, fails=True)
        expect_in(value.partition("=")[0] + ": ", refusal)
    release.follow(refusal)
    release.helm(*upgrade)

    with release.load("librdkafka"):
        release.step("fewer replicas, while the last pod is down")
        release.scale(3)
        refusal = release.helm("upgrade", fails=True)
        expect_in("the cluster has 4 nodes", refusal)
        release.scale(4)
        release.wait()
        release.follow(refusal)
        release.deploy("upgrade", "--force-conflicts")
        release.kubectl("delete", "pvc", "data-chronikd-3")

    release.step("the node of one of the first three pods is deleted")
    release.scale(2)
    release.kubectl("delete", "pvc", "data-chronikd-2")
    release.ctl("node", "delete", "2", "--yes")
    release.create("ConfigMap", "chronikd-flags",
                   data={"chronikd-2": "--join chronikd-0.%s:9093" % release.domain})
    release.scale(3)
    release.wait()
    release.kubectl("delete", "configmap", "chronikd-flags")
    release.replace_pod("chronikd-2")
    release.wait()
    expect([node["id"] for node in release.rows("node", "list")], [0, 1, 4], "nodes")
    release.read_back()


# ---- disks ---------------------------------------------------------------------------------------

def disks(release):
    host, authority = release.machine_address(), Authority(release.work, "external")
    key, mark, chain = pathlib.Path(authority.certify("nodes", "IP:" + host)).read_text().partition(
        "-----BEGIN CERT")
    release.create_secret("tls", **{"tls.key": key, "tls.crt": mark + chain})
    release.values |= {"replicas": 4, "registry": {"enabled": True}, "external": {
        "enabled": True, "type": "NodePort", "firstNodePort": 30140, "host": host,
        "tlsSecret": "tls"}}
    install(release)
    release.ctl("schema", "create", "orders-value", "/dev/stdin", "--schema-type=avro",
                stdin='"string"')
    secret = release.secret()

    with release.load("librdkafka"):
        release.step("add a disk")
        release.values["storage"] = {"disks": 2}
        release.follow(release.helm("upgrade", fails=True))
        release.helm("upgrade")
        for pod in sorted(release.pods()):
            release.replace_pod(pod)
            release.wait_for_pod(pod)
            release.exec(pod, "test", "-f", "/var/lib/chronikd1/meta.properties")
        for pod, *lost in (("chronikd-0", "data"), ("chronikd-1", "data1"),
                           ("chronikd-3", "data", "data1")):
            release.step("%s loses %s" % (pod, " and ".join(lost)))
            release.lose_volumes(pod, *lost)
            release.wait_for_pod(pod)

    release.step("reinstall")
    release.uninstall()
    expect_in("replicas: 3 leaves out", release.helm("install", "--set=replicas=3", fails=True))
    expect_in("storage.disks: 1", release.helm("install", "--set=storage.disks=1", fails=True))
    release.deploy("install")
    expect(release.secret(), secret, "the secret")
    expect_in(secret["id"], release.ctl("cluster", "id"))
    expect_in("orders-value", release.ctl("schema", "list"))
    release.step("the external listener, with a certificate from elsewhere")
    release.read_back(release.client_file("outside", "--librdkafka", "--listener=EXTERNAL"),
                      "-Xssl.ca.location=" + authority.certificate)


# ---- disasters -----------------------------------------------------------------------------------

def expect_explanation(release, pod, pattern, commands=("status", "recover")):
    """The commands say what the node waits for, although they cannot log in."""
    def explains(command):
        said = release.exec(pod, "sh", "-c", "chronikctl %s 2>&1 || true" % command)
        (release.work / "explanation").write_text(said)
        if re.search("ssl.truststore.location|firewall", said):
            raise Failed("%s in %s blames something else:\n%s" % (command, pod, said))
        return re.search(pattern, said)

    release.wait_for_log(pod, "listening for HTTP")
    for command in commands:
        wait_until(lambda: explains(command), 20, "%r from %s" % (pattern, command), 2)


def lost_quorum(release):
    install(release)
    with release.load("librdkafka"):
        pass

    release.step("a new pod cannot resolve the other pods' names")
    services = release.helm("template", "--show-only=templates/services.yaml")
    release.kubectl("delete", "service", "chronikd")
    release.scale(0)
    release.scale(1)
    expect_explanation(release, "chronikd-0", "the name does not resolve", ["status"])
    expect_explanation(release, "chronikd-0", "(?s)Plan start-node.*Plan consent", ["recover"])
    release.kubectl("create", "-f-", stdin=services)

    release.step("two pods are empty, and the pod with the data is missing")
    release.scale(0)
    release.kubectl("delete", "pvc", "data-chronikd-0", "data-chronikd-1")
    release.scale(2)
    expect_explanation(release, "chronikd-0", "waiting")

    release.step("that pod becomes the only voter")
    release.scale(3)
    # The empty pods may have formed a cluster meanwhile, and then abandon it with another message.
    release.wait_for_log("chronikd-1", "node asks to join")
    expect_explanation(release, "chronikd-1", "asking to join")
    release.recover("chronikd-2", "consent")
    release.recover("chronikd-2", "elect")
    release.wait()
    release.read_back()


def restore(release):
    release.add_bucket()
    release.values["external"] = {"enabled": True, "type": "NodePort", "firstNodePort": 30150}
    install(release, settings=["remote.storage.enable=true"])
    with release.load("librdkafka"):
        pass
    wait_until(lambda: release.rows("remote", "list", "orders")[0]["remote"] ==
               len(release.records), 60, "the copy in the bucket", 2)

    release.step("all volumes are lost")
    release.uninstall()
    release.kubectl("delete", "pvc", "--selector=app=chronikd")
    refusal = release.helm("install", fails=True)

    release.step("without lookup, empty nodes start and leave the bucket alone")
    rendered = release.helm("template", "--no-hooks")
    release.kubectl("apply", "-f-", stdin=rendered)
    wait_until(lambda: "another cluster" in release.kubectl(
        "logs", "-l=app=chronikd", "--tail=-1", "--ignore-errors"), 60,
        "a message about the bucket", 3)
    release.kubectl("delete", "-f-", stdin=rendered)
    release.kubectl("delete", "pvc", "--selector=app=chronikd")

    release.step("a drill leaves the bucket to the old cluster")
    release.follow(refusal)
    release.deploy("install", "--set=bucket.restore=copy,config.chronik.remote.backup.enable=false")
    release.read_back()
    expect([key for key in list(release.store.objects) if key.endswith("/owner")], [], "takeovers")
    release.uninstall()
    release.kubectl("delete", "pvc", "--selector=app=chronikd")

    release.step("restore, and remove bucket.restore")
    release.follow(release.helm("install", fails=True))
    release.deploy("install", "--set=bucket.restore=take")
    with release.load("librdkafka"):
        release.deploy("upgrade")


def lost_secret(release):
    install(release)
    with release.load("librdkafka"):
        pass
    release.step("the secret is lost")
    secret = release.secret()
    release.kubectl("delete", "secret", "chronikd")
    expect_in("The secret is lost", release.helm("upgrade", fails=True))
    expect_in("CHRONIKD_CLUSTER_SECRET=" + secret["cluster"], release.exec("chronikd-0", "env"))
    release.uninstall()
    expect_in("The secret is lost", release.helm("install", fails=True))
    release.create_secret("chronikd", cluster="n" * 32, password="another+/=")
    release.helm("install", "--set=config.chronik.authority.renewal=new")
    for index in range(3):
        release.wait_for_log("chronikd-%d" % index, "cannot issue itself a certificate")
    release.uninstall()
    release.deploy("install", "--set=config.chronik.authority.renewal=switch")
    release.write_client_files()
    release.read_back()


# ---- the manifest --------------------------------------------------------------------------------

def manifest(release):
    """The manifest of an earlier release, then today's manifest, then the chart."""
    def apply(text):
        """Today's image and modest requests take the place of the manifest's."""
        text = re.sub(r"image: .*", "image: " + image, text)
        text = re.sub(r"(cpu: )500m", r"\g<1>100m", text)
        text = re.sub(r'(initialDelaySeconds: |startup-probe, ")40', r"\g<1>3", text)
        release.kubectl("apply", "--validate=strict", "-f-", stdin=text)
        release.wait()

    statefulset, = release.render("--show-only=templates/statefulset.yaml")
    image = statefulset["spec"]["template"]["spec"]["containers"][0]["image"]
    release.values |= {"dnsDelaySeconds": 0, "secure": False}
    release.step("the manifest of " + MANIFEST_RELEASE)
    release.create_secret("chronikd", cluster="s" * 32)
    apply(run("git", "-C", ROOT, "show", MANIFEST_RELEASE + ":" + MANIFEST))
    release.add_topic_and_user()
    with release.load("librdkafka"):
        release.step("today's manifest")
        apply(release.ctl("generate", "manifests"))
        release.step("Helm takes over")
        flags = ["--take-ownership", "--force-conflicts"]
        expect_in("secure: ", release.helm("install", *flags, "--set=secure=true", fails=True))
        release.deploy("install", *flags)
        release.step("kubectl scale adds a node, and Helm removes it")
        release.scale(4)
        release.wait()
        release.follow(release.helm("upgrade", fails=True))
        release.deploy("upgrade", "--force-conflicts")
