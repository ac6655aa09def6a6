"""Links the programs of an existing build with one changed source file, in a scratch directory.

The source tree and the build's own programs stay unchanged, so an interrupted run leaves no
planted bug behind."""
import dataclasses
import json
import math
import os
import pathlib
import re
import shlex
import tempfile

from mutant import ROOT, run
from runner import parallelism

DAEMON_FIXTURE = ROOT / "tests/support/daemon.c"


class Undecided(Exception):
    """A mutant could not be judged, for the reason given."""


def output_of(command, directory):
    done = run(command, cwd=directory)
    if done.returncode != 0:
        raise Undecided(f"a step of the build failed:\n{done.stdout[-3000:]}")
    return done.stdout


@dataclasses.dataclass
class Test:
    """A test as CTest knows it. The command begins with a target or a script of this project."""
    name: str
    command: list
    labels: list
    silence_s: float = math.inf  # the test has failed if it prints nothing for so long


class Build:
    """The commands and the tests of a build directory, which is configured if it is new."""

    def __init__(self, directory):
        self.directory = directory
        if not (directory / "tests/CTestTestfile.cmake").exists():
            output_of(["cmake", "-G", "Ninja", "-B", directory, "-DBUILD_TESTING=ON"], ROOT)
        self.ninja("build.ninja")
        steps = [step for step in json.loads(self.ninja("-t", "compdb")) if step["command"]]
        self.commands = {step["output"]: step["command"] for step in steps}
        self.objects = {pathlib.Path(step["file"]): step["output"]
                        for step in steps if step["output"].endswith(".o")}
        self.programs = {os.path.basename(step["output"]): step["output"]
                         for step in steps if step["file"].endswith(".o")}
        self.tests = list(self.read_tests())
        self.current = set()

    def ninja(self, *arguments):
        """The lock lets several runs share a build."""
        return output_of(["flock", ".", "ninja", f"-j{parallelism()}", *arguments],
                         self.directory)

    def read_tests(self):
        # CTest's own list omits the commands of programs that are not linked yet.
        commands = {}
        for path in self.directory.rglob("CTestTestfile.cmake"):
            # The quotes around the name depend on the version of CMake.
            commands.update(re.findall(r'^add_test\((?:"|\[=\[)(.*?)(?:"|\]=\]) (.*)\)$',
                                       path.read_text(), re.M))
        # In the build directory itself, CTest would overwrite the log of a run in progress.
        with tempfile.TemporaryDirectory() as folder:
            pathlib.Path(folder, "CTestTestfile.cmake").write_text(f'subdirs("{self.directory}")')
            listed = output_of(["ctest", "--show-only=json-v1"], folder)
        for test in json.loads(listed)["tests"]:
            labels = [p["value"] for p in test["properties"] if p["name"] == "LABELS"]
            words = shlex.split(commands[test["name"]])
            while words and not words[0].startswith((f"{self.directory}/", f"{ROOT}/")):
                del words[0]  # a wrapper, such as nice
            if words:
                path = pathlib.Path(words[0])
                is_built = path.is_relative_to(self.directory)
                words[0] = path.name if is_built else str(path.relative_to(ROOT))
                yield Test(test["name"], words, sum(labels, []))

    def link_command(self, program):
        """Returns the command with the members of each library, and compiles those if needed."""
        words = []
        for word in shlex.split(self.commands[self.programs[program]].split("&&")[1]):
            if word.endswith(".a") and word in self.commands:
                members = [m for m in self.commands[word].split() if m.endswith(".o")]
                words += ["-Wl,--start-lib", *members, "-Wl,--end-lib"]
            elif not word.startswith(("-flto", "-Wl,--dependency-file")):
                words.append(word)
        unchecked = {word for word in words if word.endswith(".o")} - self.current
        if unchecked:
            self.ninja(*unchecked)
            self.current |= unchecked
        return words


class Variant:
    """The programs of a build with `old` replaced by `new` in one file, or without a change."""

    def __init__(self, build, directory, path=None, old=None, new=None):
        self.build = build
        self.directory = directory
        # The files that are compiled anew, with the compiler's last arguments.
        # The daemon's own objects have only code for LTO, and the fixture has the daemon's path.
        self.sources = {file: [file] for file in [*ROOT.glob("src/chronikd/*.c"), DAEMON_FIXTURE]}
        directory.mkdir()
        if path is None:
            return
        text = (ROOT / path).read_text()
        (directory / path).parent.mkdir(parents=True)
        (directory / path).write_text(text.replace(old, new))
        if path.endswith(".c"):
            self.sources[ROOT / path] = [directory / path]
        else:  # The inline function's callers are compiled. The copy's guard hides the original.
            flags = ["-include", directory / path, "-iquote", (ROOT / path).parent]
            function = re.findall(r"^static inline .*?(\w+\()", text[:text.index(old)], re.M)[-1]
            self.sources.update({source: [*flags, source] for source in (ROOT / "src").rglob("*.c")
                                 if function in source.read_text()})

    def compile(self, source):
        original = self.build.objects[source]
        output = self.directory / original.replace("/", "-")
        if not output.exists():
            words = shlex.split(self.build.commands[original])
            more = ["-O0", "-g0", "-w", "-fno-lto", "-iquote", source.parent]
            if source == DAEMON_FIXTURE:
                more += ["-UCHRONIKD_PATH", f'-DCHRONIKD_PATH="{self.program("chronikd")}"']
            output_of([*words[:words.index("-MD")], *more, "-o", output, "-c",
                       *self.sources[source]], self.build.directory)
        return output

    def program(self, name):
        """Returns the path of a program, which is linked on first use."""
        path = self.directory / name
        if not path.exists():
            if not self.sources.keys() <= self.build.objects.keys():
                raise Undecided("the file has no object of its own: build without CHRONIK_UNITY")
            replaced = {self.build.objects[source]: source for source in self.sources}
            words = [self.compile(replaced[word]) if word in replaced else word
                     for word in self.build.link_command(name)]
            words[words.index("-o") + 1] = path
            output_of([*words, "-fno-lto", "-fuse-ld=lld", "-Wl,--strip-debug,--threads=1"],
                      self.build.directory)
        return path
