"""An Apache ZooKeeper server on loopback, as the reference for Conclave's behaviour. It needs Java.

with Reference(debian_class_path()) as zookeeper:    # or maven_class_path()
    wire = Wire(zookeeper.address)
"""

import contextlib
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping

from cluster import HANG_LIMIT_S, wait_until
from cluster.guard import Guard
from cluster.member import HOST
from cluster.ports import reserve_ports
from e2e.support import packages
from e2e.support.zookeeper.wire import LONG_TIMEOUT_MS, four_letters

DEBIAN_JARS = ("/usr/share/java/zookeeper.jar", "/usr/share/java/slf4j-simple.jar")
JAVA = ("java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn")
# TTL nodes and the limits of the session timeout are as in Conclave. No test cuts the reference's power, so it need not sync.
# Only Debian's own JDK searches the folder with Snappy's native library.
PROPERTIES = {"zookeeper.extendedTypesEnabled": "true", "zookeeper.forceSync": "no", "java.library.path": f"/usr/lib/{platform.machine()}-linux-gnu/jni"}
SETTINGS = {
    "tickTime": 1000,
    "maxSessionTimeout": LONG_TIMEOUT_MS,
    "maxClientCnxns": 0,
    "clientPortAddress": HOST,
    "admin.enableServer": "false",
    "4lw.commands.whitelist": "*",
}


def debian_class_path() -> str:
    """Returns the class path of Debian's ZooKeeper 3.8. Raises packages.UnavailableError."""
    if not os.path.exists(DEBIAN_JARS[0]):
        raise packages.UnavailableError("Debian's package zookeeper is not installed; run scripts/install-deps --full")
    return ":".join(DEBIAN_JARS)


def maven_class_path() -> str:
    """Returns the class path of ZooKeeper 3.9, which Maven fetches once. Raises packages.UnavailableError."""
    return packages.class_path(pathlib.Path(__file__).with_name("pom.xml"))


RELEASES = {"3.8": debian_class_path, "3.9": maven_class_path}


@contextlib.contextmanager
def ensemble_lines(size: int) -> Iterator[dict[str, str]]:
    """Reserves the ports of an ensemble, and yields the settings that list its servers."""
    ports = reserve_ports(2 * size)
    try:
        yield {f"server.{n + 1}": f"{HOST}:{ports[2 * n].number}:{ports[2 * n + 1].number}" for n in range(size)}
    finally:
        for port in ports:
            port.release()


class Reference:
    """A context manager: entering starts the server and blocks until it serves, and leaving kills it and removes its directory.

    `properties` are Java system properties, and `settings` are lines of zoo.cfg. With `myid` and the settings of `ensemble_lines`
    the server is part of an ensemble. It then cannot serve alone, so call `wait_serving` once a quorum is started."""

    java: tuple[str, ...] = JAVA
    default_properties: Mapping[str, object] = PROPERTIES
    default_settings: Mapping[str, object] = SETTINGS
    start_limit_s: float = HANG_LIMIT_S

    def __init__(self, class_path: str, properties: Mapping[str, object] | None = None, settings: Mapping[str, object] | None = None, myid: int = 0):
        self._class_path = class_path
        self._properties = {**self.default_properties, **(properties or {})}
        self._settings = {**self.default_settings, **(settings or {})}
        self._myid = myid
        self._process: subprocess.Popen | None = None

    def __enter__(self) -> "Reference":
        with contextlib.ExitStack() as cleanups:
            self.directory = pathlib.Path(tempfile.mkdtemp(prefix="conclave-test-zookeeper-"))
            cleanups.callback(Guard(str(self.directory)).close)
            cleanups.callback(shutil.rmtree, self.directory, ignore_errors=True)
            (port,) = reserve_ports(1)
            cleanups.callback(port.release)
            cleanups.callback(self.kill)
            self.address = (HOST, port.number)
            self.connect_string = f"{HOST}:{port.number}"
            self.data_dir = self.directory / "data"
            self.start()
            self._cleanups = cleanups.pop_all()
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        if failure is not None:
            print(f"-- the end of ZooKeeper's log:\n{self.log_tail()}", file=sys.stderr)
        self._cleanups.close()

    def start(self) -> None:
        """Starts the server, also after `kill`, and blocks until a standalone one serves. Raises TimeoutError."""
        if self._myid:
            self.data_dir.mkdir(exist_ok=True)
            (self.data_dir / "myid").write_text(str(self._myid))
        settings = self._settings | {"dataDir": self.data_dir, "clientPort": self.address[1]}
        configuration = self.directory / "zoo.cfg"
        configuration.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        command = [
            *self.java,
            *(f"-D{name}={value}" for name, value in self._properties.items()),
            "-cp",
            self._class_path,
            "org.apache.zookeeper.server." + ("quorum.QuorumPeerMain" if self._myid else "ZooKeeperServerMain"),
            str(configuration),
        ]
        with open(self.directory / "log", "ab") as log:
            self._process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "--", *command], stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )
        self.pid = self._process.pid
        if not self._myid:
            self.wait_serving()

    def wait_serving(self) -> None:
        """Blocks until the server serves clients. Raises TimeoutError, or AssertionError if it has exited."""
        try:
            wait_until(self._serves, self.start_limit_s, "ZooKeeper to serve", every_s=0.2)
        except TimeoutError as error:
            error.add_note(f"the end of its log:\n{self.log_tail()}")
            raise

    def _serves(self) -> bool:
        assert self._process is not None and self._process.poll() is None, f"ZooKeeper has exited:\n{self.log_tail()}"
        mode = "leader|follower" if self._myid else "standalone"
        try:
            return re.search(f"Mode: ({mode})", four_letters(self.address, "srvr", timeout_s=2)) is not None
        except OSError:  # it leaves a connection unanswered that arrives while it starts
            return False

    def kill(self) -> None:
        """Kills the server, and keeps its data."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()

    def log_tail(self) -> str:
        return (self.directory / "log").read_text(errors="replace")[-3000:]
