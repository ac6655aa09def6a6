"""The server of s3_server.py with the API of Azure Blob Storage, and its services for tokens.

It does what Azure may do and Azurite does not: it has a hierarchical namespace, whose directories
are listed and outlive their blobs; every list begins with an empty page; and dates are checked."""

import base64
import email.utils
import hashlib
import hmac
import json
import time
import urllib.parse

from s3_server import BUCKET, Refusal, S3Server

ACCOUNT, TENANT, CLIENT, ASSERTION = "chroniktest", "a-tenant", "a-client", "a.web+token"
ACCOUNT_KEY = base64.b64encode(hashlib.sha512(b"the key of a test").digest()).decode()
RESOURCE, VERSION = "https://storage.azure.com/", "2021-12-02"
SIGNED = ("content-encoding content-language content-length content-md5 content-type date "
          "if-modified-since if-match if-none-match if-unmodified-since range").split()
PERMISSIONS = {"GET": "r", "PUT": "w", "DELETE": "d", "LIST": "l"}
CODES = {"AccessDenied": "AuthorizationPermissionMismatch", "BadDigest": "Md5Mismatch",
         "NoSuchKey": "BlobNotFound", "SlowDown": "ServerBusy"}


def mac(lines):
    return base64.b64encode(hmac.digest(base64.b64decode(ACCOUNT_KEY), "\n".join(lines).encode(),
                                        "sha256")).decode()


def shared_key(method, target, headers):
    """The value of a request's header Authorization."""
    path, _, query = target.partition("?")
    headers = {name.lower(): to for name, to in headers.items() if to != "0"}
    return "SharedKey %s:%s" % (ACCOUNT, mac([
        method, *(headers.get(name, "") for name in SIGNED),
        *("%s:%s" % pair for pair in sorted(headers.items()) if pair[0].startswith("x-ms-")),
        "/" + ACCOUNT + path, *("%s:%s" % pair for pair in sorted(urllib.parse.parse_qsl(query)))]))


def utc(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


def sas_signature(fields):
    return mac([fields["sp"], fields["st"], fields["se"], "/blob/%s/%s" % (ACCOUNT, BUCKET),
                "", "", "", fields["sv"], fields["sr"], *[""] * 7])


def sas(permissions="rwdl", start_s=-7200, end_s=30 * 86400):
    """A shared access signature for the container. Its times count from now."""
    fields = {"sp": permissions, "st": utc(time.time() + start_s), "se": utc(time.time() + end_s),
              "sv": VERSION, "sr": "c"}
    return urllib.parse.urlencode({**fields, "sig": sas_signature(fields)})


class AzureServer(S3Server):
    write_denial = "403 AuthorizationPermissionMismatch: give the identity the role"
    throttling = "503 ServerBusy"

    def __init__(self):
        super().__init__()
        self.url = "azure+%s/%s/%s" % (self.endpoint, ACCOUNT, BUCKET)
        self.keys = {}  # by bearer token
        self.directories = set()

    def locate(self, request):
        path = request.plain_path.removeprefix("/%s/" % ACCOUNT)
        request.bucket, _, request.key = path.partition("/")
        request.kind = "LIST" if request.query.get("comp") == "list" else request.command

    def refuse(self, refusal):
        code = CODES.get(refusal.code, refusal.code)
        body = "\ufeff<Error><Code>%s</Code><Message>as the test says\nTime:0</Message></Error>"
        return refusal.status, (body % code).encode(), {"x-ms-error-code": code}

    # ---- tokens ----

    def issue(self):
        now = int(self.now())
        claims = {"aud": RESOURCE, "iss": "https://sts.windows.net/%s/" % TENANT, "iat": now - 60,
                  "nbf": now - 60, "exp": now + 1 + self.lifetime_s, "jti": len(self.keys)}
        token = ".".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=")
                         for part in ({"alg": "RS256", "typ": "JWT"}, claims, "unsigned"))
        self.keys[token] = (None, None, claims["exp"])
        return token

    def answer_for_credentials(self, request):
        if request.command == "POST":
            lifetime, form = self.lifetime_s, dict(urllib.parse.parse_qsl(request.body.decode()))
            is_valid = request.plain_path == "/%s/oauth2/v2.0/token" % TENANT and form == {
                "grant_type": "client_credentials", "client_id": CLIENT,
                "scope": RESOURCE + ".default", "client_assertion": ASSERTION,
                "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"}
        else:
            lifetime = str(self.lifetime_s)
            is_valid = (request.plain_path, request.headers["Metadata"], request.query["resource"],
                        request.query.get("client_id", CLIENT)) == (
                            "/metadata/identity/oauth2/token", "true", RESOURCE, CLIENT)
        if not is_valid:
            return 400, json.dumps({"error_description": "No such identity.\r\nTrace"}).encode()
        return 200, json.dumps({"access_token": self.issue(), "expires_in": lifetime}).encode()

    # ---- the container ----

    def authenticate(self, request):
        given, query = request.headers.get("Authorization", ""), request.query
        if given.startswith("Bearer "):
            if self.now() > self.keys.get(given.removeprefix("Bearer "), (0,))[-1]:
                raise Refusal(401, "InvalidAuthenticationInfo")
        elif given:
            date = email.utils.parsedate_to_datetime(request.headers["x-ms-date"]).timestamp()
            if abs(date - self.now()) > 900 or \
                    given != shared_key(request.command, request.path, request.headers):
                raise Refusal(403, "AuthenticationFailed")
        elif "sig" in query:
            if query["sig"] != sas_signature(query) or \
                    not query["st"] <= utc(self.now()) < query["se"]:
                raise Refusal(403, "AuthenticationFailed")
            if request.kind == "PUT" and "c" in query["sp"] and "w" not in query["sp"]:
                if request.key in self.objects:
                    raise Refusal(403, "UnauthorizedBlobOverwrite")
            elif PERMISSIONS[request.kind] not in query["sp"]:
                raise Refusal(403, "AuthorizationPermissionMismatch")
        elif not self.is_public:
            raise Refusal(404, "ResourceNotFound")

    def put(self, request):
        if request.headers["x-ms-blob-type"] != "BlockBlob":
            raise Refusal(400, "MissingRequiredHeader")
        super().put(request)
        self.directories.update([request.key[:at] for at, c in enumerate(request.key) if c == "/"])
        return 201, b"", {"x-ms-version-id": utc(self.now())} if self.versioning else {}

    def list(self, request):
        found, marker = [], "2!"
        if "marker" in request.query:
            after = base64.b64decode(request.query["marker"][2:]).decode().split("/")
            entries = [(key, len(data), "file") for key, data in self.objects.copy().items()]
            entries += [(key, 0, "directory") for key in self.directories.copy()]
            found = sorted((entry for entry in entries if entry[0].split("/") > after
                            and entry[0].startswith(request.query.get("prefix", ""))),
                           key=lambda entry: entry[0].split("/"))
            n = min(self.page, int(request.query["maxresults"]))
            marker = "2!" + base64.b64encode(found[n - 1][0].encode()).decode() if found[n:] else ""
            del found[n:]
        blobs = "".join("<Blob><Name>%s</Name><Properties><Content-Length>%d</Content-Length>"
                        "<ResourceType>%s</ResourceType></Properties></Blob>" % entry
                        for entry in found)
        return 200, ("\ufeff<EnumerationResults><Blobs>%s</Blobs><NextMarker>%s</NextMarker>"
                     "</EnumerationResults>" % (blobs, marker)).encode()

    def delete(self, request):
        if request.key in self.directories:
            raise Refusal(409, "DirectoryIsNotEmpty")
        if self.objects.pop(request.key, None) is None:
            raise Refusal(404, "BlobNotFound")
        return 202, b""

    def answer_for_blobs(self, request):
        self.authenticate(request)
        if request.bucket != BUCKET:
            raise Refusal(404, "ContainerNotFound")
        return getattr(self, request.kind.lower())(request)

    def answer(self, request):
        if "/oauth2/" in request.plain_path:
            return self.answer_for_credentials(request)
        if request.kind in self.denied:
            raise Refusal(403, "AuthorizationPermissionMismatch")
        return self.answer_for_blobs(request)
