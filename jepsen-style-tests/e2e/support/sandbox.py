"""Moves a test into network, mount and PID namespaces of its own, so that it can reach no other machine and leaves nothing behind."""

import os
import pathlib
import subprocess
import sys
import tempfile
from collections.abc import Callable

from e2e import SKIPPED

FOLDER_VARIABLE = "E2E_SANDBOX"
UNSHARE = ("unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child")
OWN_MOUNTS_VARIABLE = "CONCLAVE_TEST_HAS_OWN_MOUNTS"
UNSHARE_MOUNTS = ("unshare", "--user", "--map-root-user", "--mount")
BRIDGE = "machines"
GATEWAY = "10.244.0.1"


def run(*command: object, **options) -> str:
    """Returns the standard output of a command that must succeed."""
    words = [str(word) for word in command]
    done = subprocess.run(words, text=True, capture_output=True, check=False, **options)
    assert done.returncode == 0, f"{' '.join(words)}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def error_of(*command: object) -> str:
    """Returns the output of a command that must fail."""
    done = subprocess.run([str(word) for word in command], text=True, capture_output=True, check=False)
    assert done.returncode != 0, f"{command} succeeded:\n{done.stdout}"
    return done.stdout + done.stderr


def run_in_sandbox(test: Callable[[pathlib.Path], int], prepare: Callable[[pathlib.Path], None]) -> int:
    """Calls `prepare` with a temporary folder, then restarts this program in the sandbox, where it calls `test` with that folder."""
    if FOLDER_VARIABLE in os.environ:
        folder = pathlib.Path(os.environ[FOLDER_VARIABLE])
        _create_network(folder)
        return test(folder)
    if subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode != 0:
        print("SKIPPED: namespaces need root with the right to mount")
        return SKIPPED
    with tempfile.TemporaryDirectory(prefix="conclave-sandbox-") as name:
        prepare(pathlib.Path(name))
        return subprocess.run(
            ["setpriv", "--pdeathsig=KILL", *UNSHARE, sys.executable, *sys.orig_argv[1:]], env=os.environ | {FOLDER_VARIABLE: name}, check=False
        ).returncode


def _create_network(folder: pathlib.Path) -> None:
    """Creates a bridge for the test's machines, whose gateway is also the DNS server."""
    (folder / "resolv.conf").write_text(f"nameserver {GATEWAY}\n")
    run("mount", "--bind", folder / "resolv.conf", "/etc/resolv.conf")
    os.makedirs("/run/netns", exist_ok=True)
    run("mount", "-t", "tmpfs", "tmpfs", "/run/netns")
    # Without an address of its own, a bridge changes its MAC address when machines come and go.
    run(
        "ip",
        "-batch",
        "-",
        input=f"link set lo up\nlink add {BRIDGE} address 02:00:00:00:00:01 type bridge\naddress add {GATEWAY}/16 dev {BRIDGE}\nlink set {BRIDGE} up\n",
    )


def run_with_own_mounts(test: str, module: str, body: Callable[[], None]) -> int:
    """Starts `main` of `module` again in a mount namespace, where this call runs `body`. Returns the exit status."""
    if OWN_MOUNTS_VARIABLE in os.environ:
        body()
        return 0
    if subprocess.run([*UNSHARE_MOUNTS, "true"], check=False).returncode != 0:
        print(f"SKIPPED: {test}: this machine does not allow namespaces")
        return SKIPPED
    environment = os.environ | {OWN_MOUNTS_VARIABLE: "1", "PYTHONPATH": os.pathsep.join(sys.path)}
    return subprocess.run([*UNSHARE_MOUNTS, sys.executable, "-c", f"from {module} import main; main()"], env=environment, check=False).returncode
