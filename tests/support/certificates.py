"""Keys and certificates for tests, made with the program openssl."""

import os
import subprocess

from broker import Failed, Skipped

CURVE = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]


def openssl(*arguments, stdin=None):
    try:
        done = subprocess.run(["openssl", *arguments], input=stdin, capture_output=True, text=True,
                              timeout=60)
    except FileNotFoundError:
        raise Skipped("there is no program openssl")
    if done.returncode != 0:
        raise Failed("openssl %s: %s" % (arguments[0], done.stderr))
    return done.stdout


class Authority:
    """Certifies keys; `certificate` is the file that its clients trust."""

    def __init__(self, work, name):
        self.work = work
        self.key, self.certificate = (os.path.join(work, name + end) for end in (".key", ".pem"))
        openssl("req", "-x509", *CURVE, "-nodes", "-days", "10", "-subj", "/CN=" + name,
                "-addext", "keyUsage=critical,keyCertSign,cRLSign",  # Python 3.13 requires it
                "-keyout", self.key, "-out", self.certificate)

    def certify(self, name, names="DNS:localhost,IP:127.0.0.1", password=None, subject="", days=9):
        """A file with a new key and its certificate; `subject`: "/O=more of its name"."""
        path, request, extensions = (os.path.join(self.work, name + end)
                                     for end in (".both.pem", ".csr", ".ext"))
        with open(extensions, "w") as file:
            file.write("subjectAltName=%s\n" % names)
        sealed = ["-passout", "pass:" + password] if password else ["-nodes"]
        openssl("req", *CURVE, *sealed, "-subj", "/CN=" + name + subject, "-keyout", path, "-out",
                request)
        text = openssl("x509", "-req", "-in", request, "-CA", self.certificate, "-CAkey", self.key,
                       "-CAcreateserial", "-days", str(days), "-extfile", extensions)
        with open(path, "a") as file:
            file.write(text)
        return path
