"""An identity provider that other people wrote, and logins at it without a browser."""

import contextlib
import copy
import json
import os
import ssl
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request

from page import ROOT
from broker import Failed, free_ports, wait_until

sys.path.append(str(ROOT / "tests/system/clients"))

from client_programs import IDENTITY_PROVIDER  # noqa: E402

SECRET = "a secret: with + and %"


class StopAtConsole(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, request, file, code, message, headers, url):
        if "//localhost:" not in url:
            return None
        return super().redirect_request(request, file, code, message, headers, url)


class Provider:
    """The client "confidential" gets refresh tokens, and the other clients do not. The
    constructor makes the team's nodes trust the provider, so it comes before the team's start."""

    def __init__(self, team):
        IDENTITY_PROVIDER.prepare()
        port, *ports = free_ports(4)
        self.team, self.issuer = team, f"https://localhost:{port}"
        self.ports = dict(zip(("confidential", "public", "proxied"), ports))
        self.tls = ssl.create_default_context(cafile=team.authority.certificate)
        clients = [{"client_id": name, "redirect_uris": [self.uri(name)],
                    "post_logout_redirect_uris": [self.uri(name)]} for name in self.ports]
        clients[0].update(client_secret=SECRET, grant_types=["authorization_code", "refresh_token"])
        for client in clients[1:]:
            client.update(token_endpoint_auth_method="none")
        self.set_faults()
        with open(team.work / "tokens", "w") as out, open(team.work / "provider.log", "w") as log:
            process = subprocess.Popen(
                [*IDENTITY_PROVIDER.command, str(port), team.authority.certify("provider"),
                 json.dumps(clients), team.work / "faults"], stdout=out, stderr=log)
        team.callback(process.wait)
        team.callback(process.kill)

        def fetch_keys():
            if process.poll() is not None:
                raise Failed((team.work / "provider.log").read_text())
            with contextlib.suppress(OSError), self.opener().open(self.issuer + "/jwks") as keys:
                return keys.read().decode()
            return None

        path = team.write("provider.json", wait_until(fetch_keys, 60, "the provider listens", 0.2))
        team.configure({
            "sasl.oauthbearer.jwks.endpoint.url": "file://" + path,
            "sasl.oauthbearer.expected.issuer": self.issuer,
            "sasl.oauthbearer.sub.claim.name": "login",
            "sasl.oauthbearer.clock.skew.seconds": 0})

    def uri(self, client):
        path = "/kafka/" if client == "proxied" else "/"
        return f"https://127.0.0.1:{self.ports[client]}{path}"

    def opener(self):
        return urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.tls),
            urllib.request.HTTPCookieProcessor, StopAtConsole)

    def set_faults(self, **faults):
        os.replace(self.team.write("faults.new", json.dumps(faults)), self.team.work / "faults")

    @contextlib.contextmanager
    def faults(self, **faults):
        """provider.mjs describes the faults."""
        self.set_faults(**faults)
        yield
        self.set_faults()

    def issued(self, grant):
        """The token endpoint's responses for that type of grant."""
        responses = map(json.loads, (self.team.work / "tokens").read_text().splitlines())
        return [one for one in responses if one["grant_type"] == grant]

    def settings(self, client):
        secret = f"console.oidc.client.secret={SECRET}\n" if client == "confidential" else ""
        return (f"console.oidc.issuer={self.issuer}\nconsole.oidc.client.id={client}\n{secret}"
                f"console.oidc.redirect.uri={self.uri(client)}\n"
                "console.oidc.scope=openid kafka\nconsole.oidc.parameters=resource=urn%3Akafka\n"
                f"console.oidc.ssl.truststore.location={self.team.authority.certificate}\n"
                "sasl.oauthbearer.sub.claim.name=login\n")

    def console(self, client):
        return self.team.console(more=self.settings(client), port=self.ports[client])

    def authorize(self, page, **form):
        """Begins a login, and submits the provider's form. Returns the words for /sso/finish."""
        status, text = page.post("/sso/begin")
        assert status == 200, (status, text)
        ticket, url = text.split("\n")
        opener = self.opener()
        with opener.open(url) as response:
            form_url = response.url
        try:
            raise Failed(opener.open(form_url, urllib.parse.urlencode(form).encode()).read())
        except urllib.error.HTTPError as redirect:
            return ticket, urllib.parse.urlsplit(redirect.headers["Location"]).query

    def log_in(self, page, user):
        """Returns the same console, as that user sees it."""
        visitor = copy.copy(page)
        status, visitor.key = page.post("/sso/finish", *self.authorize(page, login=user))
        assert status == 200, (status, visitor.key)
        return visitor
