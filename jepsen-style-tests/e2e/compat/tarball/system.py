"""A minimal Debian system in a folder, in which commands run as an unprivileged user."""

import contextlib
import pathlib
import shlex
import subprocess
from collections.abc import Iterator, Sequence

from cluster import HANG_LIMIT_S
from e2e.support.sandbox import run

HOME = "/home/a newcomer"
NOBODY = "65534:65534"
# The test installs these packages later, when it has no network.
DOWNLOAD_EXTRAS = (
    'APT_CONFIG="$MMDEBSTRAP_APT_CONFIG" apt-get install --yes --download-only ca-certificates tzdata'
    ' && mkdir "$1/extras" && mv "$1"/var/cache/apt/archives/*.deb "$1/extras"'
)


def create_system(suite: str, root: pathlib.Path) -> None:
    """Installs only Debian's essential packages into the folder. Needs Debian's archive."""
    run("mmdebstrap", "--variant=essential", f"--customize-hook={DOWNLOAD_EXTRAS}", suite, root)


class System:
    """Mounts /proc and /dev in the folder, so it needs a private mount namespace."""

    def __init__(self, root: pathlib.Path):
        self.root = root
        self.home = root / HOME.lstrip("/")
        self.variables = {"PATH": "/usr/local/bin:/usr/bin:/usr/sbin", "HOME": HOME}
        self.home.mkdir()
        run("chown", NOBODY, self.home)
        run("mount", "-t", "proc", "proc", root / "proc")
        run("mount", "--rbind", "/dev", root / "dev")

    def _command(self, script: str, user: str = NOBODY) -> list[str]:
        variables = [f"{name}={value}" for name, value in self.variables.items()]
        return ["/usr/sbin/chroot", f"--userspec={user}", str(self.root), "env", "-i", *variables, "bash", "-ec", f"cd {shlex.quote(HOME)}\n{script}"]

    def run(self, script: str, user: str = NOBODY) -> str:
        """Returns the standard output of shell commands that must succeed."""
        return run(*self._command(script, user), stdin=subprocess.DEVNULL, timeout=2 * HANG_LIMIT_S)

    def succeeds(self, script: str) -> bool:
        return subprocess.run(self._command(script), stdin=subprocess.DEVNULL, capture_output=True, timeout=HANG_LIMIT_S, check=False).returncode == 0

    @contextlib.contextmanager
    def running(self, command: str, launcher: Sequence[str] = ()) -> Iterator[subprocess.Popen]:
        """Runs one program during the block, after which SIGTERM must stop it with status 0. The program prints to the test's output."""
        with subprocess.Popen([*launcher, *self._command(f"exec {command}")], stdin=subprocess.DEVNULL) as process:
            try:
                yield process
                process.terminate()
                assert process.wait(HANG_LIMIT_S) == 0, f"{command}: status {process.returncode}"
            finally:
                process.kill()
