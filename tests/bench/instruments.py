"""The instruments of the benchmarks: the programs of a build, and the counters of a process."""
import pathlib
import resource
import subprocess
import sys
import time

# The folders of a build that have the programs. All other programs are in tests/bench.
FOLDERS = {"chronikd": "src/chronikd", "chronikctl": "src/chronikctl", "chaos_load": "chaos",
           "chaos_check": "chaos/check", "crash_load": "tests/system/crash"}


def parse(line):
    """The numbers (or words) of a line of key=value."""
    fields = {}
    for word in line.split():
        key, _, value = word.partition("=")
        try:
            fields[key] = float(value)
        except ValueError:
            fields[key] = value
    return fields


def cpu_s(pid):
    """The CPU time of all threads of a process so far, by its clock (clock_getcpuclockid(3))."""
    return time.clock_gettime(~pid << 3 | 2)


def loop_cpu_s(pid):
    """The CPU time of its main thread so far."""
    with open(f"/proc/{pid}/schedstat", encoding="ascii") as f:
        return int(f.read().split()[0]) / 1e9


def memory_mb(pid, kind="RssAnon"):
    with open(f"/proc/{pid}/status", encoding="ascii") as f:
        return next(int(line.split()[1]) for line in f if line.startswith(kind)) / 1024


def written_bytes(pid):
    """The bytes that a process has written to disks so far."""
    with open(f"/proc/{pid}/io", encoding="ascii") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("write_bytes"))


def bound_memory():
    """A mistake in a load must end the generator, not everything else on the machine."""
    resource.setrlimit(resource.RLIMIT_AS, (4 << 30, resource.RLIM_INFINITY))


def build_missing(build, program, *tools):
    """Builds those of the tools that the build folder lacks, and `program` if it is the folder's
    own chronikd. A name that begins with "lib" is a library for LD_PRELOAD."""
    missing = [tool.removeprefix("lib").removesuffix(".so") for tool in tools
               if not Tools(build).path(tool).exists()]
    if program == Tools(build).path("chronikd") and not program.exists():
        missing.append("chronikd")
    elif program and not program.exists():
        sys.exit(f"there is no {program}")
    if not missing:
        return
    if not (build / "CMakeCache.txt").exists():
        sys.exit(f"{build} is no build folder: run scripts/run --check first, or pass --build")
    print(f"building {', '.join(missing)} in {build}", file=sys.stderr)
    if not (build / "tests/CTestTestfile.cmake").exists():  # scripts/run configures no tests
        subprocess.run(["cmake", "-DBUILD_TESTING=ON", build], stdout=sys.stderr, check=True)
    if subprocess.call(["cmake", "--build", build, "--target", *missing], stdout=sys.stderr) != 0:
        sys.exit("the build failed")


class Tools:
    """The C programs, and how they are started."""

    def __init__(self, build, pin=False, raw=None, paths=None):
        self.build = pathlib.Path(build)
        self.folder = self.build / "tests" / "bench"
        self.pin = pin  # the broker on CPU 0, the generator on CPU 1
        self.raw = raw  # a file for every line, or None
        self.paths = paths or {}  # of the programs that do not come from the build

    def path(self, tool):
        return self.paths.get(tool) or self.build / FOLDERS.get(tool, "tests/bench") / tool

    def run(self, tool, *args):
        command = [str(word) for word in (self.path(tool), *args)]
        starts_a_broker = args[0] == "first"
        if self.pin and not starts_a_broker:
            command = ["taskset", "-c", "1"] + command
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              preexec_fn=None if starts_a_broker else bound_memory)
        if done.returncode != 0:
            raise RuntimeError(f"{' '.join(command)}: {done.stderr.strip() or done.returncode}")
        if self.raw:
            self.raw.write(f"{' '.join(command)}\n  {done.stdout}")
            self.raw.flush()
        return parse(done.stdout)
