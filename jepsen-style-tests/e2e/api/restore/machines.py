"""Runs the shell blocks of docs/operations on simulated machines that have the Debian package installed.

A machine is a temporary root folder and some loopback ports. It stands in for systemd and apt: it starts the member with the unit's
environment, settings file and working directory. Under root the member runs as an unprivileged user, so wrong file ownership fails.
"""

import contextlib
import http.client
import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path
from typing import Iterator

from cluster import HANG_LIMIT_S, Binary, Member, wait_until
from cluster.member import HOST
from cluster.ports import reserve_ports
from e2e import REPOSITORY
from e2e.support.manual import CLEAN_ENVIRONMENT
from e2e.support.settings import CTL, SERVER

UNIT = (REPOSITORY / "packaging/conclave.service.in").read_text(encoding="utf-8")
IS_ROOT = os.getuid() == 0
SERVICE_UID, SERVICE_GID = (65534, 65534) if IS_ROOT else (os.getuid(), os.getgid())
TOOLS = os.path.dirname(os.path.abspath(CTL))
DOCUMENTED_PORTS = (2379, 2380, 2381, 12379, 12380)
READY = "ready to serve client requests"
WAITING = "this node has no data; looking for its cluster"
# The commands that a machine runs separately from the shell code around them.
SPECIAL_COMMAND = re.compile(r"^((?:systemctl|apt|scp|conclave --data-dir|conclavectl member) .*)\n", re.MULTILINE)
# The settings of a fresh installation, except that the ports are explicit so that they can be replaced.
FRESH_SETTINGS = """
ETCD_LISTEN_CLIENT_URLS=http://$address:2379
ETCD_ADVERTISE_CLIENT_URLS=http://$address:2379
ETCD_LISTEN_PEER_URLS=http://$address:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$address:2380
ETCD_INITIAL_CLUSTER=%H=http://$address:2380
ETCD_LISTEN_METRICS_URLS=http://$address:2381
"""
# With --join a node finds these itself, but here all machines share one address.
JOIN_DEFAULTS = """
ETCD_LISTEN_CLIENT_URLS=https://$address:2379
ETCD_LISTEN_PEER_URLS=https://$address:2380
ETCD_LISTEN_METRICS_URLS=http://$address:2381
"""


def unit_values(key: str) -> list[str]:
    return re.findall(rf"^{key}=(.*)$", UNIT, re.MULTILINE)


def variables(text: str) -> dict[str, str]:
    """Parses assignments as systemd does: a later one overrides an earlier one."""
    return dict(word.split("=", 1) for word in shlex.split(text, comments=True))


UNIT_ENVIRONMENT = "\n".join(unit_values("Environment"))
DATA_DIR = variables(UNIT_ENVIRONMENT)["ETCD_DATA_DIR"]
STATE_DIR = "/var/lib/" + unit_values("StateDirectory")[0]


class Site:
    """The programs, the ports and the working directory that all machines share."""

    def __init__(self, directory: Path):
        self.directory = directory
        self.exports = ""  # shell code that precedes every command
        addresses = [(number, port) for number in (1, 2, 3) for port in DOCUMENTED_PORTS]
        self._ports = dict(zip(addresses, reserve_ports(len(addresses)), strict=True))
        directory.chmod(0o755)
        # The service's user may have no access to the build directory.
        copy = Path(shutil.copy(SERVER, directory))
        copy.chmod(0o755)
        Path(shutil.copy(f"{TOOLS}/conclave-backup", directory)).chmod(0o755)
        self.server = Binary("conclave", str(copy))

    def port(self, number: int, documented: int) -> int:
        """Returns the loopback port that stands for 10.0.0.NUMBER:DOCUMENTED."""
        return self._ports[number, documented].number

    @contextlib.contextmanager
    def machines(self, count: int) -> Iterator[list["Machine"]]:
        self.exports = ""
        machines = [Machine(self, number) for number in range(1, count + 1)]
        try:
            yield machines
        finally:
            for machine in machines:
                machine.stop_foreground()
                machine.kill()
                shutil.rmtree(machine.root)


class Machine(Member):
    """The packaged service on the machine that the docs call 10.0.0.NUMBER."""

    def __init__(self, site: Site, number: int):
        self.root = site.directory / f"machine{number}"
        super().__init__(site.server, f"m{number}", str(self.root), site.port(number, 2379), site.port(number, 2380))
        self.address = f"10.0.0.{number}"
        self._site = site
        self._number = number
        self._foreground: subprocess.Popen | None = None
        for name in ("", "var", "var/lib", "etc", "etc/default"):
            (self.root / name).mkdir()
            (self.root / name).chmod(0o755)
        self.path("/etc/default/conclave").write_text(self._localize(FRESH_SETTINGS), encoding="utf-8")

    def path(self, documented: str) -> Path:
        return self.root / documented.lstrip("/")

    def _localize(self, text: str) -> str:
        """Replaces the paths, addresses and account of the docs and the package with those of this machine."""
        text = re.sub(r"(\$address|127\.0\.0\.1|(?<=/)0\.0\.0\.0):", f"{self.address}:", text)
        text = re.sub(r"(?<=ETCD_JOIN=).*", lambda match: ",".join(f"{host}:2380" for host in match[0].split(",")), text)
        text = re.sub(r"10\.0\.0\.(\d):(\d+)", lambda match: f"{HOST}:{self._site.port(int(match[1]), int(match[2]))}", text)
        text = re.sub(r"10\.0\.0\.(\d+|\$n)", HOST, text)
        user = unit_values("User")[0]
        text = text.replace(f"{user}:{user}", f"{SERVICE_UID}:{SERVICE_GID}").replace(f"-g {user}", f"-g {SERVICE_GID}")
        return re.sub(r"(?<![\w/])/(etc|var)/", lambda match: f"{self.root}{match[0]}", text.replace("%H", self.name))

    def http_connection(self, timeout_s: float = HANG_LIMIT_S) -> http.client.HTTPConnection:
        """Connects to the metrics port, which needs no certificate."""
        return http.client.HTTPConnection(HOST, self._site.port(self._number, 2381), timeout=timeout_s)

    def start(self) -> None:
        """Does what `systemctl start --no-block` does, with `cluster_flags` as additional arguments."""
        state = self.path(STATE_DIR)
        if not state.exists():
            state.mkdir(int(unit_values("StateDirectoryMode")[0], 8))
            os.chown(state, SERVICE_UID, SERVICE_GID)
        settings = self.path(unit_values("EnvironmentFile")[0].lstrip("-")).read_text(encoding="utf-8")
        environment = CLEAN_ENVIRONMENT | variables(self._localize(UNIT_ENVIRONMENT)) | variables(settings)
        if "ETCD_JOIN" in environment:
            environment = variables(self._localize(JOIN_DEFAULTS)) | environment
        account = (f"--reuid={SERVICE_UID}", f"--regid={SERVICE_GID}", "--clear-groups") if IS_ROOT else ()
        Path(self.log_path).unlink(missing_ok=True)  # the waits and the tests read the log of the latest start only
        self._launch([self.binary.path, *self.cluster_flags], environment, str(self.path(unit_values("WorkingDirectory")[0])), account)

    def wait_ready(self) -> None:
        """Blocks until the member is ready. Unlike /health, that includes publishing the member's name."""
        wait_until(lambda: READY in self.log() or not self.is_running(), HANG_LIMIT_S, f"{self.name} to be ready")
        self.wait_healthy()

    def _start_and_wait(self) -> None:
        """Starts the service, and blocks until it would notify systemd."""
        self.start()
        wait_until(lambda: WAITING in self.log() or READY in self.log() or not self.is_running(), HANG_LIMIT_S, f"{self.name} to start")
        if WAITING not in self.log():
            self.wait_ready()

    def run(self, commands: str, typed: str = "") -> str:
        """Runs a block of the docs and returns its output. `typed` answers prompts. Raises AssertionError if a command fails."""
        parts = SPECIAL_COMMAND.split(commands.replace("\\\n", "") + "\n")
        return "".join(self._run_part(part, typed) for part in parts if part.strip())

    def _run_part(self, part: str, typed: str) -> str:
        if part == "systemctl stop conclave":
            self._stop()
        elif part == "systemctl start --no-block conclave":
            self.start()
        elif part in ("systemctl start conclave", "systemctl enable --now conclave"):
            self._start_and_wait()
        elif part == "systemctl enable conclave":
            pass
        elif part.startswith("scp "):
            # All machines share the working directory, so it stands for the remote home directory.
            return self._run_until_accepted(re.sub(r"^scp (.*) root@\S+:$", r"cp \1 .", part), typed)
        elif part == "systemctl restart conclave" or part.startswith("apt install --reinstall "):
            self._stop()
            self._start_and_wait()
        elif part.startswith("conclave --data-dir "):
            self._foreground = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "--", self.binary.path, *shlex.split(self._localize(part))[1:]],
                cwd=self._site.directory,
                env=CLEAN_ENVIRONMENT,
            )
        else:
            return self._run_until_accepted(part, typed)
        return ""

    def _stop(self) -> None:
        if self.is_running():
            self.terminate()

    def _run_until_accepted(self, script: str, typed: str) -> str:
        """Retries a membership change while the cluster rejects it as unhealthy, as the docs tell the reader to."""

        def attempt() -> subprocess.CompletedProcess | None:
            result = self.shell(script, typed)
            return None if script.startswith("conclavectl member ") and "unhealthy cluster" in result.stderr else result

        done = wait_until(attempt, HANG_LIMIT_S, f"the cluster to accept {script}", every_s=0.25)
        assert done.returncode == 0, f"{self.name}: status {done.returncode} from\n{script}\n{done.stdout}{done.stderr}"
        return done.stdout

    def shell(self, script: str, typed: str = "") -> subprocess.CompletedProcess:
        """Runs shell code until a command fails, and returns the result."""
        assert not re.search(r"\b(systemctl|apt|scp)\b", script), f"this test cannot stand in for: {script}"
        environment = {
            "PATH": f"{TOOLS}:{os.environ['PATH']}",
            "ETCDCTL_ENDPOINTS": self.client_address,
            "no_proxy": "*",
            "ETCDCTL_DIAL_TIMEOUT": f"{HANG_LIMIT_S}s",
            "ETCDCTL_COMMAND_TIMEOUT": f"{HANG_LIMIT_S}s",
        }
        return subprocess.run(
            ["bash", "-ec", self._localize(self._site.exports + script)],
            input=typed,
            capture_output=True,
            text=True,
            cwd=self._site.directory,
            env=CLEAN_ENVIRONMENT | environment,
            timeout=HANG_LIMIT_S,
            check=False,
            start_new_session=True,
        )

    def stop_foreground(self) -> None:
        """Stops the server that a block has started without systemd."""
        if self._foreground is not None:
            self._foreground.kill()
            self._foreground.wait()
