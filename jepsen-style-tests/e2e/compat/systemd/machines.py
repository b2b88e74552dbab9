"""Debian machines that boot systemd in containers, on a private network. Needs root, and network and mount namespaces of its own."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess

from cluster import HANG_LIMIT_S, wait_until
from e2e import REPOSITORY

BASE = REPOSITORY / "build/systemd/base"
COMMAND_LIMIT_S = 600
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"


def run(*command: object) -> str:
    """Returns the output of a command on the host, which must succeed."""
    done = subprocess.run([str(word) for word in command], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=COMMAND_LIMIT_S, check=False)
    assert done.returncode == 0, f"{command}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def ensure_base(packages: set[str]) -> None:
    """Downloads the host's Debian release with these packages, unless an earlier run has done so."""
    if BASE.exists():
        installed = run("dpkg-query", f"--admindir={BASE}/var/lib/dpkg", "-W", "-f=${Package} ${Provides} ")
        if packages <= set(installed.replace(",", " ").split()):
            return
        shutil.rmtree(BASE)
    partial = BASE.with_suffix(".partial")
    shutil.rmtree(partial, ignore_errors=True)
    partial.parent.mkdir(parents=True, exist_ok=True)
    release = run("sh", "-c", ". /etc/os-release; echo $VERSION_CODENAME").strip()
    run("unshare", "--mount", "mmdebstrap", "--variant=apt", f"--include={','.join(sorted(packages))}", release, partial)
    partial.rename(BASE)


def create_network() -> None:
    """Creates the bridge that connects the machines."""
    run("mount", "-t", "tmpfs", "run", "/run")
    run("ip", "link", "add", "lan", "up", "type", "bridge")


def own_cgroups() -> list[pathlib.Path]:
    """Returns this process's cgroups in the hierarchies that systemd uses, in the unified or the hybrid layout."""
    root = pathlib.Path("/sys/fs/cgroup")
    mounts = {"": root} if (root / "cgroup.procs").exists() else {"": root / "unified", "name=systemd": root / "systemd"}
    entries = [line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines()]
    return [mounts[kind] / path.lstrip("/") for _, kind, path in entries if kind in mounts]


class Machine:
    """A machine at 10.0.0.NUMBER, whose files survive a power cut."""

    def __init__(self, folder: pathlib.Path, name: str, number: int) -> None:
        self.name, self.address = name, f"10.0.0.{number}"
        self.root = folder / name / "root"
        self._cgroups = [parent / f"{folder.name}-{name}" for parent in own_cgroups()]
        self._container: subprocess.Popen | None = None
        self._init = 0
        for part in ("root", "upper", "work"):
            (folder / name / part).mkdir(parents=True)
        run("mount", "-t", "overlay", name, "-o", f"lowerdir={BASE},upperdir={folder}/{name}/upper,workdir={folder}/{name}/work", self.root)
        self.write("/etc/hostname", f"{name}\n")
        self.write("/etc/hosts", f"127.0.0.1 localhost\n127.0.1.1 {name}\n")
        self.write("/etc/resolv.conf", "")
        self.write("/etc/machine-id", f"{number:032x}\n")
        (self.root / "etc/systemd/system/multi-user.target.wants/prometheus.service").unlink()
        run("ip", "netns", "add", name)
        run("ip", "-n", name, "link", "set", "lo", "up")
        run("ip", "link", "add", name, "up", "master", "lan", "type", "veth", "peer", "name", "eth0", "netns", name)
        run("ip", "-n", name, "address", "add", f"{self.address}/24", "dev", "eth0")

    def write(self, path: str, text: str) -> None:
        """Replaces a file of the machine."""
        file = self.root / path.lstrip("/")
        file.unlink(missing_ok=True)  # A link would lead to the host's files.
        file.write_text(text)

    def boot(self) -> None:
        """Blocks until systemd has started all enabled services."""
        run("ip", "-n", self.name, "link", "set", "eth0", "up")
        for cgroup in self._cgroups:
            cgroup.mkdir()
        enter = "".join(f"echo $$ >'{cgroup}/cgroup.procs'; " for cgroup in self._cgroups)
        container = self._container = subprocess.Popen(
            [
                "sh",
                "-ec",
                enter + 'exec "$@"',
                "sh",
                "systemd-nspawn",
                "--quiet",
                "--boot",
                f"--directory={self.root}",
                f"--machine={self.name}",
                "--register=no",
                "--keep-unit",
                "--link-journal=no",
                "--resolv-conf=off",
                "--console=read-only",
                f"--network-namespace-path=/run/netns/{self.name}",
            ],
            env={"PATH": PATH, "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1"},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
        )

        def find_init() -> str:
            assert container.poll() is None, f"{self.name} cannot boot"
            return subprocess.run(["pgrep", "-P", str(container.pid), "-x", "systemd"], capture_output=True, text=True, check=False).stdout

        self._init = int(wait_until(find_init, HANG_LIMIT_S, f"systemd on {self.name}"))
        self.wait_for("systemctl is-active multi-user.target")

    def cut_power(self) -> None:
        """Disconnects the machine and kills its processes, so that its peers see no closed connections."""
        if self._container is None:
            return
        run("ip", "-n", self.name, "link", "set", "eth0", "down")
        with contextlib.suppress(ProcessLookupError):
            os.kill(self._init or self._container.pid, signal.SIGKILL)
        self._container.wait(HANG_LIMIT_S)
        self._container, self._init = None, 0
        run("find", *self._cgroups, "-depth", "-type", "d", "-delete")

    def run(self, script: str) -> str:
        """Runs commands as root in /root, and returns their output. All must succeed."""
        assert self._init, f"{self.name} is off"
        return run("nsenter", "--all", f"--target={self._init}", "env", "-i", f"PATH={PATH}", "HOME=/root", "bash", "-lec", f"cd\n{script}")

    def failure_of(self, command: str) -> str:
        """Returns the output of a command that must fail."""
        return self.run(f"! {{ {command}\n}} 2>&1")

    def wait_for(self, command: str) -> None:
        """Repeats a command until it succeeds."""
        self.run(f'until said=$({{ {command}\n}} 2>&1); do ((SECONDS < {HANG_LIMIT_S:.0f})) || {{ echo "$said"; exit 1; }}; sleep 0.5; done')
