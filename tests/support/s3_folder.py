"""The tests' S3 server as a program. Its objects are files, and so outlive it.

    python3 s3_folder.py PORT DIRECTORY ACCESS_KEY SECRET_KEY [CERTIFICATE]"""

import os
import signal
import sys
import tempfile
import urllib.parse

from s3_server import S3Server


class File:
    """Has a length and slices, as bytes do."""

    def __init__(self, path):
        self.path, self.size = path, os.path.getsize(path)

    def __len__(self):
        return self.size

    def __getitem__(self, part):
        first, end, _ = part.indices(self.size)
        with open(self.path, "rb", buffering=0) as file:
            return os.pread(file.fileno(), end - first, first)


class Folder(dict):
    """Files by key. The names of those that are being written begin with a dot."""

    def __init__(self, path):
        super().__init__((urllib.parse.unquote(name), File(os.path.join(path, name)))
                         for name in os.listdir(path) if not name.startswith("."))
        self.path = path

    def __setitem__(self, key, data):
        path = os.path.join(self.path, urllib.parse.quote(key, safe=""))
        with tempfile.NamedTemporaryFile(dir=self.path, prefix=".", delete=False) as file:
            file.write(data)
        os.rename(file.name, path)
        super().__setitem__(key, File(path))

    def pop(self, key, default=None):
        file = super().pop(key, default)
        if file is not default:
            os.unlink(file.path)
        return file


def main(port, directory, access_key, secret_key, certificate=None):
    store = S3Server(certificate, int(port), Folder(directory))
    store.crc32c = "ignored"  # too slow in Python
    store.keys = {access_key: (secret_key, None, float("inf"))}
    signal.pause()


if __name__ == "__main__":
    main(*sys.argv[1:])
