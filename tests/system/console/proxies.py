"""Real proxies on loopback: nginx in front of consoles, and Squid in front of a provider."""

import os
import pathlib
import signal
import socket
import subprocess
import tempfile

from manual import example
import runner
from broker import Failed, free_ports, wait_until

PROXY_SECTION = "console.md", "Behind a proxy or load balancer"


def require_servers(*names):
    os.environ["PATH"] += ":/usr/sbin"
    runner.require_programs(*names)


def kill_server(process):
    """Also kills its children, such as the JVM of a start script."""
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def start_server(fixture, command, port, seconds=30, **more):
    """Returns the process when it listens."""
    log = fixture.work / (os.path.basename(command[0]) + ".log")
    with open(log, "a") as out:
        process = subprocess.Popen(command, stdout=out, stderr=out, start_new_session=True, **more)
    fixture.callback(kill_server, process)

    def listens():
        if process.poll() is not None:
            raise Failed(log.read_text())
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    wait_until(listens, seconds, f"{command[0]} listens")
    return process


def start_nginx(team, port, consoles):
    """Serves each console's URL under its path, with the manual's configuration."""
    block = example(*PROXY_SECTION, "location")
    locations = "".join(
        block.replace("/kafka/", path).replace("http://127.0.0.1:8080", url.rstrip("/"))
        for path, url in consoles.items())
    folders = "".join(f"{name}_temp_path {team.work}/nginx;"
                      for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    start_server(team, ["nginx", "-e", "stderr", "-c", team.write("nginx.conf", f"""
        daemon off; master_process off; pid {team.work}/nginx.pid; events {{}}
        http {{
            access_log off; {folders}
            server {{
                listen 127.0.0.1:{port} ssl;
                ssl_certificate {team.certificate}; ssl_certificate_key {team.certificate};
                location / {{ return 404; }}
                {locations}
            }}
        }}""")], port)


def start_squid(team, host):
    """Returns the port of a forward proxy that resolves `host` to loopback, and allows no other
    host. Squid gives up root's rights, so its files are in a directory that everyone can read."""
    port, = free_ports(1)
    folder = pathlib.Path(team.enter_context(tempfile.TemporaryDirectory(prefix="squid.")))
    folder.chmod(0o755)
    (folder / "hosts").write_text(f"127.0.0.1 {host}\n")
    (folder / "squid.conf").write_text(f"""
        http_port 127.0.0.1:{port}
        hosts_file {folder}/hosts
        dns_nameservers 127.0.0.1
        visible_hostname localhost
        acl provider dstdomain -n {host}
        http_access allow provider
        http_access deny all
        pid_filename none
        access_log none
        cache_log /dev/null
        pinger_enable off
        max_filedescriptors 1024
        shutdown_lifetime 0 seconds
        """)
    squid = start_server(team, ["squid", "-N", "-d1", "-n", f"test{port}",
                                "-f", folder / "squid.conf"], port)
    team.callback(squid.wait)
    team.callback(squid.terminate)  # a kill would leave its shared memory behind
    return port
