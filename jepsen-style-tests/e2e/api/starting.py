"""Starts members as people do: with flags of etcd, files of Windows, fresh disks, systemd, and mistakes.

Each way must end in a member that serves, or in one line that names what to correct, after which the same data directory
works.

    python3 -m e2e starting [WAY ...]
"""

import argparse
import dataclasses
import http.client
import os
import signal
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator

from cluster import HANG_LIMIT_S, wait_until
from cluster.ports import reserve_ports
from e2e.support import rpc
from e2e.support.settings import SERVER

SERVES = "ready to serve client requests"


class Started:
    """A process that was started; its log is what it has written so far."""

    def __init__(self, command: list[str], log_path: str, environment: dict[str, str]):
        self.log_path = log_path
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("ETCD_", "CONCLAVE_"))}
        with open(log_path, "wb") as log:
            self.process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "--", *command], stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=inherited | environment
            )

    def log(self) -> str:
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return log.read()

    def must_serve(self) -> "Started":
        """Returns once clients are served."""
        wait_until(lambda: SERVES in self.log() or self.process.poll() is not None, HANG_LIMIT_S, SERVES)
        assert SERVES in self.log(), f"it ended with status {self.process.returncode}:\n{self.log()}"
        return self

    def must_refuse(self, *parts: str) -> None:
        """It must end by itself, with one line for people that has all these parts."""
        status = self.process.wait(HANG_LIMIT_S)
        lines = [line for line in self.log().splitlines() if line.startswith("conclave: ")]
        assert status == 1 and len(lines) == 1, f"status {status}:\n{self.log()}"
        for part in parts:
            assert part in lines[0], f"no {part!r} in: {lines[0]}"

    def end(self) -> int:
        """SIGTERM, and the exit status."""
        self.process.send_signal(signal.SIGTERM)
        return self.process.wait(HANG_LIMIT_S)


@dataclasses.dataclass
class Place:
    """Where a member lives: a directory of its own and two ports."""

    program: str
    directory: str
    name: str
    client_port: int
    peer_port: int
    started: list[Started]

    @property
    def peer_url(self) -> str:
        return f"http://127.0.0.1:{self.peer_port}"

    @property
    def data_dir(self) -> str:
        return os.path.join(self.directory, self.name)

    def settings(self) -> dict[str, str]:
        client = f"http://127.0.0.1:{self.client_port}"
        return {
            "name": self.name,
            "data-dir": self.data_dir,
            "listen-client-urls": client,
            "advertise-client-urls": client,
            "listen-peer-urls": self.peer_url,
            "initial-advertise-peer-urls": self.peer_url,
            "initial-cluster": f"{self.name}={self.peer_url}",
        }

    def start(self, *flags: str, environment: dict[str, str] | None = None, **changes: str) -> Started:
        """With these flags besides the usual ones, of which `changes` replaces some."""
        settings = self.settings() | {name.replace("_", "-"): value for name, value in changes.items()}
        return self.run([f"--{name}={value}" for name, value in settings.items()] + list(flags), environment or {})

    def run(self, arguments: list[str], environment: dict[str, str]) -> Started:
        log_path = os.path.join(self.directory, f"{self.name}-{len(self.started)}.log")
        self.started.append(Started([self.program, *arguments], log_path, environment))
        return self.started[-1]

    def get(self, path: str) -> tuple[int, str]:
        connection = http.client.HTTPConnection("127.0.0.1", self.client_port, timeout=HANG_LIMIT_S)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def call(self, method: str, **fields: object) -> object:
        with rpc.Connection(f"127.0.0.1:{self.client_port}") as connection:
            return connection.call(method, **fields)


# ---- The ways. Each gets two places for members. ----


def flags_of_etcd(a: Place, _b: Place) -> None:
    """What unit files of etcd have in them: checks that are always made, TLS without a URL that uses it."""
    started = a.start(
        "--experimental-initial-corrupt-check=true",
        "--tls-max-version=TLS1.3",
        "--feature-gates=AllBeta=true",
        "--log-outputs=stderr,",
        initial_cluster=f"a={a.peer_url},",
    ).must_serve()
    for line in ("--experimental-initial-corrupt-check changes nothing", "--tls-max-version: ignored", "enabled capabilities for version"):
        assert line in started.log(), f"no {line!r} in:\n{started.log()}"


def unsupported_flags(a: Place, _b: Place) -> None:
    """All of them are named at once, and nothing is left behind."""
    a.start("--proxy=on", "--discovery-token=abc", "--max-txn-ops=0").must_refuse("--discovery-token, --proxy: not supported", "--max-txn-ops: ")
    assert not os.path.exists(a.data_dir)
    a.start().must_serve()


def addresses(a: Place, _b: Place) -> None:
    """One address, written in two ways."""
    a.start(
        listen_peer_urls=f"http://[::1]:{a.peer_port}",
        initial_advertise_peer_urls=f"http://[::1]:{a.peer_port}",
        initial_cluster=f"a=http://[0:0::1]:{a.peer_port}",
    ).must_serve()


def fresh_disks(a: Place, _b: Place) -> None:
    """mkfs has left a directory on both."""
    log_disk = os.path.join(a.directory, "log-disk")
    for disk in (a.data_dir, log_disk):
        os.makedirs(os.path.join(disk, "lost+found"))
    for _ in range(2):
        a.start(wal_dir=log_disk).must_serve().end()


def renamed(a: Place, _b: Place) -> None:
    """With the old name in --initial-cluster still, and with the new one."""
    a.start().must_serve().end()
    a.start(name="b").must_serve().end()
    a.start(name="c", initial_cluster=f"c={a.peer_url}").must_serve()
    assert [member.name for member in a.call("Cluster.MemberList").members] == ["c"]


def files(a: Place, _b: Place) -> None:
    """A configuration file as editors of several systems save it, and one with a mistake."""
    text = "".join(f"{name}: {value}\n" for name, value in a.settings().items()) + "grpc-keepalive-timeout: 40s\n"
    path = os.path.join(a.directory, "conclave.yml")

    def start_with(content: bytes) -> Started:
        with open(path, "wb") as file:
            file.write(content)
        return a.run(["--config-file", path], {})

    for content in (text.encode(), text.replace("\n", "\r").encode(), text.encode("utf-16")):
        start_with(content).must_serve().end()
    start_with(("socket-options:\n\treuse-port: false\n" + text).encode()).must_refuse(path, "line 2", "tab")
    started = start_with((text + "data_dir: x\n").encode()).must_serve()
    assert "perhaps you meant data-dir" in started.log(), started.log()


def read(path: str) -> str:
    if not os.path.exists(path):
        return ""
    with open(path, encoding="utf-8") as file:
        return file.read()


def log_files(a: Place, _b: Place) -> None:
    """logrotate moves the log away and sends a SIGHUP: the next lines begin a new file."""
    path = os.path.join(a.directory, "member.log")
    moved = f"{path}.1"
    started = a.start(f"--log-outputs={path}")
    wait_until(lambda: SERVES in read(path), HANG_LIMIT_S, SERVES)
    os.rename(path, moved)
    started.process.send_signal(signal.SIGHUP)
    assert a.get("/livez") == (200, "ok\n")
    assert started.end() == 0
    assert SERVES in read(moved) and "stopped" not in read(moved)
    assert SERVES not in read(path) and "stopped" in read(path)


def datagrams(waits: socket.socket) -> Iterator[str]:
    """Yields the notifications, except those with which a slow start asks for more time."""
    while True:
        if not (text := waits.recv(256).decode()).startswith("EXTEND_TIMEOUT_USEC="):
            yield text


def service(a: Place, _b: Place) -> None:
    """What systemd is told of a unit of Type=notify with a watchdog, by a socket with and without a file."""
    for address in (os.path.join(a.directory, "notify"), f"@conclave-test-{os.getpid()}"):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as waits:
            waits.bind(address.replace("@", "\0"))
            waits.settimeout(HANG_LIMIT_S)
            told = datagrams(waits)
            started = a.start(environment={"NOTIFY_SOCKET": address, "WATCHDOG_USEC": "400000"})
            assert next(told) == "READY=1"
            assert SERVES in started.must_serve().log()
            assert [next(told) for _ in range(5)] == ["WATCHDOG=1"] * 5
            started.process.send_signal(signal.SIGTERM)
            assert "STOPPING=1" in told
            assert started.process.wait(HANG_LIMIT_S) == 0


def forgotten_flag(a: Place, b: Place) -> None:
    """A member that was added is started without --initial-cluster-state=existing."""
    a.start().must_serve()
    both = f"a={a.peer_url},b={b.peer_url}"
    b.start(initial_cluster=both).must_refuse("--initial-cluster-state: ", "is already running", "etcdctl member add b")
    a.call("Cluster.MemberAdd", peerURLs=[b.peer_url])
    b.start(initial_cluster=both).must_refuse("--initial-cluster-state: ", "--initial-cluster-state=existing")
    assert not os.path.exists(b.data_dir)
    b.start("--initial-cluster-state=existing", initial_cluster=both).must_serve()


def forgotten_flag_unheard(a: Place, b: Place) -> None:
    """The same while nobody could tell it: it has made itself a directory for a cluster of its own."""
    both = f"a={a.peer_url},b={b.peer_url}"
    alone = b.start(initial_cluster=both)
    wait_until(lambda: os.path.exists(os.path.join(b.data_dir, "member", "identity.json")), HANG_LIMIT_S, "a directory")
    assert alone.end() == 0
    a.start().must_serve()
    a.call("Cluster.MemberAdd", peerURLs=[b.peer_url])
    b.start(initial_cluster=both).must_refuse("--initial-cluster-state: ", "--initial-cluster-state=existing")
    b.start("--initial-cluster-state=existing", initial_cluster=both).must_serve()
    assert len(b.call("Cluster.MemberList").members) == 2


def probes(a: Place, b: Place) -> None:
    """A learner is alive but not ready."""
    a.start().must_serve()
    for path in ("/livez", "/readyz", "/readyz/linearizable_read"):
        assert a.get(path) == (200, "ok\n"), a.get(path)
    assert a.get("/livez/xyzzy")[0] == 404
    a.call("Cluster.MemberAdd", peerURLs=[b.peer_url], isLearner=True)
    b.start("--initial-cluster-state=existing", initial_cluster=f"a={a.peer_url},b={b.peer_url}").must_serve()
    assert b.get("/livez") == (200, "ok\n")
    status, body = b.get("/readyz?verbose")
    assert status == 503 and "[-]non_learner failed: not supported for learner\n" in body, body
    assert b.get("/readyz?exclude=non_learner") == (200, "ok\n")


WAYS: list[Callable[[Place, Place], None]] = [
    flags_of_etcd,
    unsupported_flags,
    addresses,
    fresh_disks,
    renamed,
    files,
    log_files,
    service,
    forgotten_flag,
    forgotten_flag_unheard,
    probes,
]


def run(way: Callable[[Place, Place], None], program: str) -> None:
    started: list[Started] = []
    ports = reserve_ports(4)
    with tempfile.TemporaryDirectory(prefix="conclave-test-starting-") as directory:
        numbers = [port.number for port in ports]
        try:
            way(Place(program, directory, "a", numbers[0], numbers[1], started), Place(program, directory, "b", numbers[2], numbers[3], started))
        except BaseException:
            for one in started:
                print(f"-- {os.path.basename(one.log_path)}:\n{one.log()[-4000:]}", file=sys.stderr)
            raise
        finally:
            for one in started:
                one.process.kill()
                one.process.wait()
            for port in ports:
                port.release()


BY_NAME = {way.__name__: way for way in WAYS}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("ways", nargs="*", metavar="WAY", help=f"only these: {', '.join(BY_NAME)}")


def main(arguments: argparse.Namespace) -> None:
    for name in arguments.ways or BY_NAME:
        run(BY_NAME[name], SERVER)
        print(f"{name}: as it must be", flush=True)
