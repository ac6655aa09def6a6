"""A small server with the API of S3 on loopback, and the ways in which such servers differ or fail.

It keeps one bucket in memory, checks signatures, and issues temporary credentials as STS, a
container's endpoint and the instance metadata do. Attributes change its behaviour at any time."""

import base64
import calendar
import email.utils
import hashlib
import hmac
import http.server
import json
import re
import select
import ssl
import threading
import time
import urllib.parse

from broker import free_ports, wait_until
from wire import crc32c

ACCESS_KEY, SECRET_KEY = "AKIDTEST", "the/secret+of=a test"
BUCKET = "records"


class Refusal(Exception):
    def __init__(self, status, code, more=""):
        super().__init__(code)
        self.status, self.code = status, code
        self.body = ("<?xml version=\"1.0\"?>\n<Error><Code>%s</Code><Message>as the test says"
                     "</Message>%s</Error>" % (code, more)).encode()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    bucket = key = kind = ""  # set by the store

    def log_message(self, *_):
        pass

    def reply(self, status, body=b"", headers=None):
        self.send_response_only(status)
        self.send_header("Date", email.utils.formatdate(self.server.store.now(), usegmt=True))
        for name, value in {"Content-Length": len(body), **(headers or {})}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)

    def serve(self):
        store = self.server.store
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.plain_path, _, self.raw_query = self.path.partition("?")
        self.query = dict(urllib.parse.parse_qsl(self.raw_query, keep_blank_values=True))
        store.locate(self)
        store.requests.append((self.kind, self.key))
        try:
            if not (store.intercept and store.intercept(self)):
                self.reply(*store.answer(self))
        except Refusal as refusal:
            self.reply(*store.refuse(refusal))

    do_GET = do_PUT = do_POST = do_DELETE = serve


class Listener(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.connections, self.lock = set(), threading.Lock()

    def get_request(self):
        with self.lock:
            connection, address = super().get_request()
            self.connections.add(connection)
        return connection, address

    def shutdown_request(self, request):
        with self.lock:
            self.connections.discard(request)
        super().shutdown_request(request)

    def is_idle(self):
        """Every request of a process that has ended is served: no connection waits to be accepted,
        and none is readable, which such a connection is until its handler has finished."""
        with self.lock:
            sockets = select.poll()
            for one in self, *self.connections:
                sockets.register(one, select.POLLIN)
            return not sockets.poll(0)

    def handle_error(self, *_):
        pass  # clients may disconnect at any time


class S3Server:
    write_denial = "403 AccessDenied: allow s3:PutObject"
    throttling = "503 SlowDown"

    def __init__(self, certificate=None, port=None, objects=None):
        self.objects = {} if objects is None else objects
        self.requests = []     # (kind, key)
        self.intercept = None  # gets each request first; returns true if it has answered
        self.keys = {ACCESS_KEY: (SECRET_KEY, None, float("inf"))}  # secret, token, end
        self.lifetime_s = 3600
        self.region = "us-east-1"
        self.clock_offset_s = 0
        self.denied = set()    # kinds of requests
        self.is_public = False
        self.crc32c = "enforced"  # or "ignored", "refused"
        self.md5 = "enforced"     # or "ignored"
        self.range_status = 206   # None: ranges are ignored
        self.page = 1000
        self.lifecycle = self.versioning = ""
        self.lock = threading.Lock()
        self.port = port or free_ports(1)[0]
        self.tls = None
        if certificate:
            self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            self.tls.load_cert_chain(certificate)
        self.endpoint = "%s://127.0.0.1:%d" % ("https" if certificate else "http", self.port)
        self.url = "%s/%s" % (self.endpoint, BUCKET)
        self.listener = Listener(("127.0.0.1", self.port), Handler)
        self.listener.store = self
        if self.tls:
            self.listener.socket = self.tls.wrap_socket(self.listener.socket, server_side=True,
                                                        do_handshake_on_connect=False)
        threading.Thread(target=self.listener.serve_forever, args=(0.01,), daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.shutdown()
        self.listener.server_close()

    def now(self):
        return time.time() + self.clock_offset_s

    def count(self, kind):
        return sum(1 for other, _ in self.requests if other == kind)

    def drain(self):
        """Waits for the requests of killed nodes, which may still change the objects."""
        wait_until(self.listener.is_idle, 30, "the last requests are served")

    def locate(self, request):
        """Sets the request's bucket, key and kind."""
        request.bucket, _, request.key = request.plain_path[1:].partition("/")
        label, request.in_host, _ = request.headers["Host"].partition(".localhost")
        if request.in_host:
            request.bucket, request.key = label, request.plain_path[1:]
        request.kind = ("LIST" if "list-type" in request.query else
                        next(iter(request.query), request.command).upper())

    def refuse(self, refusal):
        return refusal.status, refusal.body

    # ---- temporary credentials ----

    def issue(self):
        with self.lock:
            access, end = "ASIA%d" % len(self.keys), self.now() + self.lifetime_s
            self.keys[access] = ("secret of " + access, "token+of/" + access, end)
        return {"AccessKeyId": access, "SecretAccessKey": self.keys[access][0],
                "Token": self.keys[access][1],
                "Expiration": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(end))}

    def answer_for_credentials(self, request):
        path, roles = request.plain_path, "/latest/meta-data/iam/security-credentials/"
        has_session = request.headers.get("x-aws-ec2-metadata-token") == "session"
        if path == "/sts" and request.command == "POST":
            form = dict(urllib.parse.parse_qsl(request.body.decode()))
            if (form["Action"], form["RoleArn"], form["WebIdentityToken"]) != (
                    "AssumeRoleWithWebIdentity", "arn:aws:iam::1:role/broker", "a.web+token"):
                raise Refusal(400, "InvalidIdentityToken")
            fields = "".join("<{0}>{1}</{0}>".format(name.replace("Token", "SessionToken"), value)
                             for name, value in self.issue().items())
            return 200, ("<Response><Credentials>%s</Credentials></Response>" % fields).encode()
        if path == "/container" and request.headers.get("Authorization") == "a.web+token":
            return 200, json.dumps(self.issue()).encode()
        if path == "/latest/api/token" and request.command == "PUT":
            return 200, b"session"
        if path == roles and has_session:
            return 200, b"broker\n"
        if path == roles + "broker" and has_session:
            return 200, json.dumps(self.issue()).encode()
        return 401, b""

    # ---- the bucket ----

    def authenticate(self, request):
        found = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=([^/]+)/([^,]+), ?SignedHeaders=([^,]+),"
                             r" ?Signature=(\w+)", request.headers.get("Authorization", ""))
        if not found:
            if not self.is_public:
                raise Refusal(403, "AccessDenied")
            return
        access, scope, names, signature = found.groups()
        when, payload = request.headers["x-amz-date"], request.headers["x-amz-content-sha256"]
        if scope.split("/")[1] != self.region:
            raise Refusal(400, "AuthorizationHeaderMalformed", "<Region>%s</Region>" % self.region)
        if abs(calendar.timegm(time.strptime(when, "%Y%m%dT%H%M%SZ")) - self.now()) > 900:
            raise Refusal(403, "RequestTimeTooSkewed")
        secret, token, end = self.keys.get(access, (None, None, 0))
        if secret is None or token != request.headers.get("x-amz-security-token"):
            raise Refusal(403, "InvalidAccessKeyId")
        if self.now() > end:
            raise Refusal(400, "ExpiredToken")
        query = "&".join("%s=%s" % (name, urllib.parse.quote(value, safe=""))
                         for name, value in sorted(request.query.items()))
        required = {name.lower() for name in request.headers if name.lower().startswith("x-amz-")}
        signed = sorted(required | {"host"} | set(names.split(";")))
        lines = "".join("%s:%s\n" % (name, request.headers[name].strip()) for name in signed)
        canonical = "\n".join((request.command, request.plain_path, query, lines, names, payload))
        key = ("AWS4" + secret).encode()
        for part in scope.split("/") + ["\n".join((
                "AWS4-HMAC-SHA256", when, scope, hashlib.sha256(canonical.encode()).hexdigest()))]:
            key = hmac.digest(key, part.encode(), "sha256")
        if key.hex() != signature:
            raise Refusal(403, "SignatureDoesNotMatch")
        if payload != ("UNSIGNED-PAYLOAD" if self.tls and request.command == "PUT"
                       else hashlib.sha256(request.body).hexdigest()):
            raise Refusal(400, "XAmzContentSHA256Mismatch")

    def put(self, request):
        crc, md5 = request.headers.get("x-amz-checksum-crc32c"), request.headers.get("Content-MD5")
        if crc and self.crc32c == "refused":
            raise Refusal(501, "NotImplemented")
        if crc and self.crc32c == "enforced" and \
                base64.b64decode(crc) != crc32c(request.body).to_bytes(4, "big"):
            raise Refusal(400, "BadDigest")
        if md5 and self.md5 == "enforced" and \
                base64.b64decode(md5) != hashlib.md5(request.body).digest():
            raise Refusal(400, "BadDigest")
        self.objects[request.key] = request.body
        return 200, b""

    def get(self, request):
        data = self.objects.get(request.key)
        if data is None:
            raise Refusal(404, "NoSuchKey")
        if self.range_status is None:
            return 200, data
        first, last = map(int, request.headers["Range"].removeprefix("bytes=").split("-"))
        if first >= len(data):
            raise Refusal(416, "InvalidRange")
        part = data[first:last + 1]
        return self.range_status, part, {
            "Content-Range": "bytes %d-%d/%d" % (first, first + len(part) - 1, len(data))}

    def list(self, request):
        after = base64.b64decode(request.query.get("continuation-token", "")).decode()
        found = sorted((key, len(data)) for key, data in self.objects.copy().items()
                       if key.startswith(request.query["prefix"]) and key > after)
        text = "".join("<Contents><Key>%s</Key><Size>%d</Size></Contents>" % entry
                       for entry in found[:self.page])
        if len(found) > self.page:
            text += "<NextContinuationToken>%s</NextContinuationToken>" % base64.b64encode(
                found[self.page - 1][0].encode()).decode()
        return 200, ("<ListBucketResult xmlns=\"x\"><IsTruncated>%s</IsTruncated>%s"
                     "</ListBucketResult>" % (str(len(found) > self.page).lower(), text)).encode()

    def answer(self, request):
        """Status, body and perhaps headers; or raises a Refusal."""
        first = request.plain_path.split("/")[1]
        if first in ("sts", "container", "latest"):
            return self.answer_for_credentials(request)
        self.authenticate(request)
        if request.bucket != BUCKET:
            raise Refusal(404, "NoSuchBucket")
        if request.kind in self.denied:
            raise Refusal(403, "AccessDenied")
        if request.kind == "DELETE":
            self.objects.pop(request.key, None)
            return 204, b""
        if request.kind == "LIFECYCLE" and not self.lifecycle:
            raise Refusal(404, "NoSuchLifecycleConfiguration")
        if request.kind in ("LIFECYCLE", "VERSIONING"):
            text = self.lifecycle if request.kind == "LIFECYCLE" else self.versioning
            root = request.kind.title() + "Configuration"
            return 200, ("<%s>%s</%s>" % (root, text, root)).encode()
        return {"PUT": self.put, "GET": self.get, "LIST": self.list}[request.kind](request)
