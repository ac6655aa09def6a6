"""The model of a cloud volume: ext4 on a loop device over the FUSE file of slowfile.c.

Both mounts are in a private mount namespace, and the loop device detaches itself with its mount.
The kernel therefore cleans up even after SIGKILL, as soon as the brokers have ended."""
import contextlib
import os
import pathlib
import subprocess
import typing

from disk import own_mounts

BYTES = 3 << 30  # of memory


class Limits(typing.NamedTuple):
    delay_us: int = 0  # The loop device and FUSE add a tenth of a millisecond.
    iops: int = 10 ** 9
    bytes_per_second: int = 10 ** 12


CLOUD = Limits(900, 3000, 125_000_000)


class Volume(typing.NamedTuple):
    path: pathlib.Path
    server: subprocess.Popen

    def limit(self, limits):
        self.server.stdin.write(b"%d %d %d\n" % limits)

    @contextlib.contextmanager
    def dirty_pages(self, size):
        """Limits the bytes in the page cache that the volume lacks. Requires Linux 6.2."""
        device = os.stat(self.path).st_dev
        folder = pathlib.Path(f"/sys/class/bdi/{os.major(device)}:{os.minor(device)}")
        with contextlib.ExitStack() as stack:
            for name in "max_ratio", "min_ratio", "strict_limit":
                stack.callback((folder / name).write_text, (folder / name).read_text())
            for name, value in ("max_bytes", size), ("min_bytes", size // 2), ("strict_limit", 1):
                (folder / name).write_text(str(value))
            yield


def run(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True,
                          **options).stdout.strip()


@contextlib.contextmanager
def mounted(tools, work, limits=CLOUD, size=BYTES):
    """Yields a Volume."""
    image, path = work / "volume.img", work / "volume"
    work.mkdir()
    image.touch()
    path.mkdir()
    with contextlib.ExitStack() as stack:
        fuse = os.open("/dev/fuse", os.O_RDWR | os.O_NONBLOCK)
        try:
            # Unmounting needs the server, so the server must survive Ctrl-C, and it must not be
            # the last process in the mount namespace.
            server = stack.enter_context(subprocess.Popen(
                [tools.path("slowfile"), str(fuse), str(size)], bufsize=0,
                stdin=subprocess.PIPE, pass_fds=[fuse], start_new_session=True))
            stack.callback(server.kill)
            own_mounts()
            run("mount", "--internal-only", "--no-canonicalize", "-t", "fuse", "-o",
                f"fd={fuse},rootmode=100600,user_id=0,group_id=0", "slowfile", image,
                pass_fds=[fuse])
            stack.callback(run, "umount", "--lazy", image)
            volume = Volume(path, server)
            volume.limit(limits)
        finally:
            os.close(fuse)
        device = run("losetup", "--find", "--show", "--direct-io=on", image)
        try:
            run("mkfs.ext4", "-q", "-F", "-m", "0", "-E",
                "nodiscard,lazy_itable_init=1,lazy_journal_init=1", device)
            run("mount", "-o", "noinit_itable", device, path)
            stack.callback(run, "umount", "--lazy", path)
        finally:
            run("losetup", "--detach", device)  # takes effect when the device is unmounted
        yield volume
