"""An ensemble of Debian's Apache ZooKeeper on loopback, with synced writes and the JVM's default heap, collector and compilers."""

import contextlib
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence

from cluster import HANG_LIMIT_S, wait_until
from cluster.guard import Guard
from cluster.member import HOST
from cluster.ports import reserve_ports
from e2e.support.zookeeper.reference import debian_class_path
from e2e.support.zookeeper.wire import four_letters

PROPERTIES = ("-Dzookeeper.forceSync=yes", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn")
# The three times are those of Debian's zoo.cfg.
SETTINGS = {"tickTime": 2000, "initLimit": 10, "syncLimit": 5, "maxClientCnxns": 0, "clientPortAddress": HOST, "admin.enableServer": "false"}


class Ensemble:
    """A context manager: entering starts the servers and blocks until all serve, and leaving kills them and removes their data."""

    def __init__(self, size: int, java_options: Sequence[str] = ()):
        self._size = size
        self._java = ["java", *java_options, *PROPERTIES, "-cp", debian_class_path()]
        self._processes: list[subprocess.Popen] = []
        self._client_ports: list[int] = []
        self._data_dirs: list[pathlib.Path] = []

    def __enter__(self) -> "Ensemble":
        with contextlib.ExitStack() as cleanups:
            directory = pathlib.Path(tempfile.mkdtemp(prefix="conclave-test-zookeeper-"))
            cleanups.callback(Guard(str(directory)).close)
            cleanups.callback(shutil.rmtree, directory, ignore_errors=True)
            ports = reserve_ports(3 * self._size)
            for port in ports:
                cleanups.callback(port.release)
            self._client_ports, quorum, election = ([port.number for port in ports[first::3]] for first in range(3))
            servers = {f"server.{i + 1}": f"{HOST}:{quorum[i]}:{election[i]}" for i in range(self._size)}
            for number, client_port in enumerate(self._client_ports, 1):
                process = self._start(directory / str(number), number, {**SETTINGS, **servers, "clientPort": client_port})
                cleanups.callback(process.wait)
                cleanups.callback(process.kill)
            wait_until(self._serves, HANG_LIMIT_S, "the ZooKeeper ensemble to serve", every_s=0.3)
            self._cleanups = cleanups.pop_all()
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        if failure is not None:
            print(self._log_tails(), file=sys.stderr)
        self._cleanups.close()

    def _start(self, data_dir: pathlib.Path, number: int, settings: dict[str, object]) -> subprocess.Popen:
        data_dir.mkdir()
        (data_dir / "myid").write_text(f"{number}\n")
        configuration = data_dir / "zoo.cfg"
        configuration.write_text("".join(f"{name}={value}\n" for name, value in {**settings, "dataDir": data_dir}.items()))
        command = ["setpriv", "--pdeathsig", "KILL", "--", *self._java, "org.apache.zookeeper.server.quorum.QuorumPeerMain", str(configuration)]
        with open(data_dir / "log", "wb") as log:
            self._processes.append(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True))
        self._data_dirs.append(data_dir)
        return self._processes[-1]

    def _serves(self) -> bool:
        if any(process.poll() is not None for process in self._processes):
            raise RuntimeError(f"a ZooKeeper server has exited\n{self._log_tails()}")
        try:
            return all("Mode: " in four_letters((HOST, port), "srvr", timeout_s=2) for port in self._client_ports)
        except OSError:
            return False

    def _log_tails(self) -> str:
        return "\n".join(f"-- the end of ZooKeeper {path.name}'s log:\n{(path / 'log').read_text(errors='replace')[-2000:]}"
                         for path in self._data_dirs)

    @property
    def connect_string(self) -> str:
        return ",".join(f"{HOST}:{port}" for port in self._client_ports)

    @property
    def pids(self) -> list[int]:
        return [process.pid for process in self._processes]


def live_heap_bytes(pid: int) -> int:
    """Runs a full garbage collection in the JVM, and returns the size of the remaining objects. Raises CalledProcessError or RuntimeError."""
    histogram = subprocess.run(["jcmd", str(pid), "GC.class_histogram"], check=True, stdout=subprocess.PIPE, text=True).stdout
    if (total := re.search(r"^Total\s+\d+\s+(\d+)$", histogram, re.MULTILINE)) is None:
        raise RuntimeError(f"cannot read the heap of process {pid}: jcmd printed {histogram[-300:]!r}")
    return int(total[1])
