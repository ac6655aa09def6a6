"""The list of third-party software in a package, an archive or an image.

scripts/package writes the list FILE.contents for each FILE that it makes. Both the licence notices
and the SBOM are generated from these lists. A line describes a Debian package of which FILE holds
code or data, with the fields of Package, separated by tabs. If the compiler is not Debian's, its
runtime has a line without a source."""

import pathlib
import re
from typing import NamedTuple


class Package(NamedTuple):
    name: str
    version: str
    architecture: str
    source: str
    source_version: str
    built_using: list[tuple[str, str]]  # other sources that are compiled in, with their versions
    copyright_file: pathlib.Path

    def notice(self) -> str:
        return self.copyright_file.read_text(errors="replace")


def read(path: pathlib.Path) -> list[Package]:
    packages = []
    for line in path.read_text().splitlines():
        name, version, architecture, source, source_version, built_using, file = line.split("\t")
        packages.append(Package(name, version, architecture, source, source_version,
                                re.findall(r"(\S+) \(= (\S+)\)", built_using), pathlib.Path(file)))
    return packages
