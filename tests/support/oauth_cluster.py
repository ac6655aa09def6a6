"""Three nodes that download an identity provider's keys, and that also accept passwords."""

import contextlib
import http.server
import pathlib
import ssl
import threading

import groups
import wire
from broker import free_ports, wait_until
from certificates import Authority
from cluster import BUSY_MACHINE
from sites import Fixture
from tokens import Issuer

URL = "sasl.oauthbearer.jwks.endpoint.url"
NO_KEYS = "OAuth tokens cannot be verified"


class KeyHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.responds.wait()
        body = pathlib.Path(self.server.issuer.keys).read_bytes()
        with contextlib.suppress(OSError):
            self.send_response(503 if self.server.is_down else 200 if self.path == "/keys" else 404)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    def log_message(self, *_):
        pass


class KeyServer(http.server.ThreadingHTTPServer):
    def __init__(self, issuer, keystore):
        super().__init__(("127.0.0.1", 0), KeyHandler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(keystore)
        self.socket = context.wrap_socket(self.socket, True, do_handshake_on_connect=False)
        self.url = "https://%s:%d/keys" % self.server_address
        self.issuer, self.is_down, self.responds = issuer, False, threading.Event()
        self.responds.set()
        threading.Thread(target=self.serve_forever, args=(0.1,), daemon=True).start()

    def __exit__(self, *_):
        self.responds.set()
        self.shutdown()
        self.server_close()


def log_in(connection, token):
    """Returns "accepted", "refused" or "closed"."""
    try:
        wire.request(connection, 17, 1, wire.string("OAUTHBEARER"))
        answer = wire.request(connection, 36, 1,
                              groups.data(f"n,,\1auth=Bearer {token}\1\1".encode()))
    except TimeoutError:
        raise
    except OSError:
        return "closed"
    return "accepted" if answer[:2] == b"\0\0" and b"invalid_token" not in answer else "refused"


class OAuthCluster(Fixture):
    """The nodes have not started. A node's `sasl` is the address of its listener with logins."""

    def __init__(self, options):
        super().__init__(options)
        self.authority, self.issuer = Authority(self.work, "ca"), Issuer(self.work)
        keystore = self.authority.certify("server")
        self.provider = self.enter_context(KeyServer(self.issuer, keystore))
        self.token = self.issuer.token("app", "kafka")
        self.tls = ssl.create_default_context(cafile=self.authority.certificate)
        self.cluster = self.add_cluster(overrides={
            **BUSY_MACHINE, "offsets.topic.num.partitions": 3, "ssl.keystore.location": keystore,
            "chronik.leader.rebalance.delay.ms": 1000, "group.initial.rebalance.delay.ms": 0,
            "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", URL: self.provider.url,
            "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": 500,
            "sasl.oauthbearer.expected.audience": "kafka",
            "sasl.oauthbearer.expected.issuer": self.issuer.name,
            "listener.name.sasl_ssl.plain.sasl.jaas.config":
                'PlainLoginModule required user_pay="pay";',
            "listener.name.sasl_ssl.oauthbearer.sasl.jaas.config":
                "OAuthBearerLoginModule required "
                f'ssl.truststore.location="{self.authority.certificate}";'})
        for node in self.cluster.nodes.values():
            node.sasl = "localhost:%d" % free_ports(1)[0]
            node.overrides["listeners"] = f"PLAINTEXT://{node.bootstrap},SASL_SSL://{node.sasl}"

    def connect(self, node):
        return self.enter_context(self.tls.wrap_socket(wire.connect(self.cluster[node].sasl),
                                                       server_hostname="localhost"))

    def log_in(self, node, token=None):
        with self.connect(node) as connection:
            return log_in(connection, token or self.token)

    def rotate_key(self, key_id):
        """Returns a token that is signed with the provider's new key."""
        self.issuer = Issuer(self.work, key_id)
        return self.issuer.token("app", "kafka")

    def saved_keys(self, node):
        return pathlib.Path(self.cluster[node].directory, "chronik-oauth-keys.SASL_SSL")

    def restart_with_wrong_url(self, node):
        self.cluster[node].stop()
        self.cluster[node].overrides[URL] = self.provider.url + "-mistyped"
        self.launch_without_keys(node)

    def launch_without_keys(self, node):
        broker = self.cluster[node]
        broker.launch()
        wait_until(lambda: not broker.alive() or broker.serves() or
                   NO_KEYS in broker.get("/readyz")[1], 60, "the node has started")
        assert broker.alive(), broker.output()

    def leaders(self, topic):
        return {partition["leader"] for partition in self.cluster.partitions(topic).values()}
