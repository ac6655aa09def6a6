"""Tokens of an identity provider for tests, signed with the program openssl."""

import base64
import json
import os
import time

from certificates import openssl


def digits(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Issuer:
    """Signs tokens with a key of RSA; `keys` is the file in which it publishes it."""

    def __init__(self, work: str, key_id: str = "one") -> None:
        self.name = "https://issuer.example"
        self.key, self.keys = (os.path.join(work, name) for name in ("issuer.key", "keys.json"))
        self.work, self.key_id = work, key_id
        openssl("genrsa", "-out", self.key, "2048")
        modulus = openssl("rsa", "-in", self.key, "-noout", "-modulus").strip().split("=")[1]
        key = {"kty": "RSA", "kid": key_id, "alg": "RS256", "e": "AQAB",
               "n": digits(bytes.fromhex(modulus))}
        with open(self.keys, "w") as file:
            json.dump({"keys": [key]}, file)

    def token(self, user: str, audience: str, **claims: object) -> str:
        """For an hour."""
        now = int(time.time())
        parts = ({"alg": "RS256", "kid": self.key_id},
                 {"iss": self.name, "sub": user, "aud": audience, "iat": now, "exp": now + 3600,
                  "scope": "kafka", **claims})
        text = ".".join(digits(json.dumps(part).encode()) for part in parts)
        path = os.path.join(self.work, "to-sign")
        with open(path, "w") as file:
            file.write(text)
        signed = openssl("dgst", "-sha256", "-sign", self.key, "-hex", path)
        return text + "." + digits(bytes.fromhex(signed.split("=")[-1].strip()))
