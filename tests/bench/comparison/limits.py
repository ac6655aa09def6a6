"""The memory of a node: a cgroup that its process and its page cache share."""
import contextlib
import os
import pathlib

NODE_BYTES = 1280 << 20
VERSION_1 = pathlib.Path("/sys/fs/cgroup/memory")
VERSION_2 = pathlib.Path("/sys/fs/cgroup")
DIRTY = pathlib.Path("/proc/sys/vm")


@contextlib.contextmanager
def memory_group(name):
    """Yields the prefix of a command that runs in a new cgroup."""
    root, limit = (VERSION_1, "memory.limit_in_bytes") if VERSION_1.is_dir() else \
        (VERSION_2, "memory.max")
    group = root / f"compare.{os.getpid()}.{name}"
    group.mkdir()
    try:
        (group / limit).write_text(str(NODE_BYTES))
        yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]
    finally:
        group.rmdir()


@contextlib.contextmanager
def early_write_back(nodes):
    """Linux writes back when a tenth of the memory is dirty. Cgroups of version 1 do not apply
    that rule to their own memory, so the machine's threshold is lowered for the duration."""
    if not VERSION_1.is_dir():
        yield
        return
    files = DIRTY / "dirty_background_bytes", DIRTY / "dirty_background_ratio"
    active = next((file for file in files if int(file.read_text()) > 0), files[1])
    before = active.read_text()
    try:
        files[0].write_text(str(nodes * NODE_BYTES // 10))
        yield
    finally:
        active.write_text(before)
