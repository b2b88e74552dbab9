"""Runs the restore commands of docs/operations/backup.md against the packaged unit and settings file, below a temporary root.

The test stands in for systemd: it starts the member with the unit's environment and working directory. When it runs as root, the
member runs as an unprivileged user, so a restore that leaves root's files behind fails.

    python3 -m e2e restore_documented
"""

import contextlib
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Iterator

from cluster import HANG_LIMIT_S, Binary, Member, wait_until
from cluster.ports import reserve_ports
from e2e import REPOSITORY
from e2e.support import rpc
from e2e.support.settings import CTL, SERVER

UNIT = (REPOSITORY / "packaging/conclave.service.in").read_text(encoding="utf-8")
SETTINGS = (REPOSITORY / "packaging/debian/conclave.default").read_text(encoding="utf-8")
IS_ROOT = os.getuid() == 0
SERVICE_UID, SERVICE_GID = (65534, 65534) if IS_ROOT else (os.getuid(), os.getgid())
CLEAN_ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("ETCD", "CONCLAVE"))}


def unit_values(key: str) -> list[str]:
    return re.findall(rf"^{key}=(.*)$", UNIT, re.MULTILINE)


def variables(lines: list[str]) -> dict[str, str]:
    return dict(line.split("=", 1) for line in lines)


UNIT_ENVIRONMENT = variables(unit_values("Environment"))
DATA_DIR = UNIT_ENVIRONMENT["ETCD_DATA_DIR"]
STATE_DIR = "/var/lib/" + unit_values("StateDirectory")[0]


def documented(heading: str) -> str:
    """Returns the first shell block after a heading of docs/operations/backup.md."""
    page = (REPOSITORY / "docs/operations/backup.md").read_text(encoding="utf-8")
    return page.split(f"# {heading}\n", 1)[1].split("```sh\n", 1)[1].split("```", 1)[0]


class Machine(Member):
    """The packaged service on the machine that the docs call 10.0.0.NUMBER."""

    def __init__(self, site: "Site", number: int, clustered: bool):
        self.root = site.directory / f"machine{number}"
        self.root.mkdir()
        self.root.chmod(0o755)
        super().__init__(site.server, f"m{number}", str(self.root), site.ports[number + 2], site.ports[number - 1])
        self._site = site
        self._number = number
        self._clustered = clustered
        for path in (self.root / "var", self.root / "var/lib"):
            path.mkdir()
            path.chmod(0o755)

    def localize(self, text: str) -> str:
        """Replaces the paths, addresses and account of the docs and the package with those of this machine."""
        text = re.sub(r"(--name |ETCD_NAME=)m1\b", rf"\g<1>{self.name}", text)
        text = re.sub(r"(peer-urls |PEER_URLS=)http://10\.0\.0\.1:", rf"\g<1>http://10.0.0.{self._number}:", text)
        text = re.sub(r"10\.0\.0\.(\d):2380", lambda match: f"127.0.0.1:{self._site.ports[int(match[1]) - 1]}", text)
        user = unit_values("User")[0]
        text = text.replace(f"{user}:{user}", f"{SERVICE_UID}:{SERVICE_GID}").replace("%H", "host")
        return text.replace("/var/lib/", f"{self.root}/var/lib/")

    def start(self) -> None:
        """Does what `systemctl start` does. The settings are the examples in the packaged file."""
        state = Path(self.localize(STATE_DIR))
        if not state.exists():
            state.mkdir(int(unit_values("StateDirectoryMode")[0], 8))
            os.chown(state, SERVICE_UID, SERVICE_GID)
        names = r"NAME|\w+_PEER_URLS|INITIAL_CLUSTER" if self._clustered else r"\w+_PEER_URLS"
        settings = UNIT_ENVIRONMENT | variables(re.findall(rf"^#(ETCD_(?:{names})=.*)$", SETTINGS, re.MULTILINE))
        environment = variables([self.localize(f"{name}={value}") for name, value in settings.items()])
        environment |= {"ETCD_LISTEN_CLIENT_URLS": self.client_url, "ETCD_ADVERTISE_CLIENT_URLS": self.client_url}
        if not self._clustered:
            environment["ETCD_INITIAL_CLUSTER"] = f"host={self.peer_url}"
        account = [f"--reuid={SERVICE_UID}", f"--regid={SERVICE_GID}", "--clear-groups"] if IS_ROOT else []
        with open(self.log_path, "wb") as log:
            self._process = subprocess.Popen(
                ["setpriv", *account, "--pdeathsig", "KILL", "--", self.binary.path], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                cwd=self.localize(unit_values("WorkingDirectory")[0]), env=CLEAN_ENVIRONMENT | environment)

    def run(self, commands: str) -> None:
        """Runs commands of the docs, one by one. Raises CalledProcessError if one fails."""
        for command in self.localize(commands).replace("\\\n", "").splitlines():
            if command == "systemctl stop conclave":
                self.terminate()
            elif re.fullmatch(r"systemctl start (--no-block )?conclave", command):
                self.start()
            else:
                assert "systemctl" not in command, f"this test cannot stand in for: {command}"
                environment = {"PATH": f"{self._site.tools}:{os.environ['PATH']}", "ETCDCTL_ENDPOINTS": self.client_address,
                               "ETCDCTL_DIAL_TIMEOUT": f"{HANG_LIMIT_S}s", "ETCDCTL_COMMAND_TIMEOUT": f"{HANG_LIMIT_S}s"}
                subprocess.run(["bash", "-ec", command], cwd=self._site.directory, env=CLEAN_ENVIRONMENT | environment, check=True,
                               stdout=subprocess.DEVNULL, timeout=HANG_LIMIT_S)

    def read(self) -> tuple[list[bytes], int]:
        """Returns the values of the test's key, and the cluster ID."""
        self.wait_healthy()
        with rpc.Connection(self.client_address) as connection:
            answer = connection.call("KV.Range", key=b"orders/1")
        return [pair.value for pair in answer.kvs], answer.header.cluster_id

    def log(self) -> str:
        return Path(self.log_path).read_text(encoding="utf-8")

    def expect_exit(self, message: str) -> None:
        wait_until(lambda: not self.is_running() or self.is_healthy(), HANG_LIMIT_S, "the member to exit")
        assert not self.is_running() and self.exit_status == 1 and message in self.log(), self.log()


class Site:
    """What the machines share: programs, ports, and the directory with backup.db."""

    def __init__(self, directory: Path, server: str, ctl: str, ports: list[int]):
        self.directory = directory
        self.ports = ports
        self.tools = os.path.dirname(os.path.abspath(ctl))
        directory.chmod(0o755)
        # The service's user may have no access to the build directory.
        copy = Path(shutil.copy(server, directory))
        copy.chmod(0o755)
        self.server = Binary("conclave", str(copy))

    @contextlib.contextmanager
    def machines(self, count: int) -> Iterator[list[Machine]]:
        machines = [Machine(self, number, clustered=count > 1) for number in range(1, count + 1)]
        try:
            yield machines
        finally:
            for machine in machines:
                machine.kill()
                shutil.rmtree(machine.root)


def pages_use_the_data_directory_of_the_unit() -> None:
    found = [(page.name, path) for page in [REPOSITORY / "README.md", *(REPOSITORY / "docs").rglob("*.md")]
             for path in re.findall(rf"data-dir(?: |=|: )({STATE_DIR}[\w/.-]*)", page.read_text(encoding="utf-8"))]
    assert found and all(path == DATA_DIR for _, path in found), found


def a_single_member_is_restored(site: Site) -> None:
    with site.machines(1) as (machine,):
        machine.start()
        machine.wait_healthy()
        machine.run("conclavectl put orders/1 paid\n" + documented("Save and check") + "conclavectl del orders/1")
        machine.run(documented("Restore") + documented("A single member"))
        assert machine.read()[0] == [b"paid"]
        assert f"--peer-urls={machine.peer_url}" in machine.log(), machine.log()


def a_restore_one_level_too_high_is_noticed(site: Site) -> None:
    wrong = documented("A single member").replace(DATA_DIR, STATE_DIR)
    with site.machines(1) as (machine,):
        machine.run(wrong)
        machine.expect_exit("cannot start an empty cluster")
    with site.machines(1) as (machine,):
        # Without the chown, the service's user cannot look into what root has restored.
        machine.run(f"mkdir {STATE_DIR}\nchown {SERVICE_UID} {STATE_DIR}\n" + re.sub(r"chown.*\n", "", wrong))
        machine.expect_exit("cannot start an empty cluster")


def a_cluster_is_restored_and_rejects_an_old_member(site: Site) -> None:
    with site.machines(3) as machines:
        first, second, old = machines
        for machine in machines:
            machine.start()
        old_id = [machine.read()[1] for machine in machines][0]
        # The old member keeps running with a longer log than the restored ones, so it would win an election.
        for machine in (first, second):
            machine.run(documented("Restore"))
        first.run(documented("A cluster"))
        wait_until(lambda: "wrong cluster" in first.log(), HANG_LIMIT_S, "the restored and the old member to reject each other")
        second.run(documented("A cluster"))
        values, new_id = first.read()
        assert values == [b"paid"] and new_id != old_id, (values, new_id)
        old.run(documented("Restore") + documented("A cluster"))
        for machine in machines:
            assert machine.read() == ([b"paid"], new_id)
            assert "--initial-cluster: ignored" not in machine.log(), machine.log()


def main() -> None:
    pages_use_the_data_directory_of_the_unit()
    ports = reserve_ports(6)
    with tempfile.TemporaryDirectory(prefix="conclave-test-documented-") as directory:
        site = Site(Path(directory), SERVER, CTL, [port.number for port in ports])
        for test in (a_single_member_is_restored, a_restore_one_level_too_high_is_noticed, a_cluster_is_restored_and_rejects_an_old_member):
            test(site)
            print(f"ok: {test.__name__}", flush=True)
