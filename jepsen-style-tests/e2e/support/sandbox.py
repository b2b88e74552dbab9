"""Moves a test into network, mount and PID namespaces of its own, so that it can reach no other machine and leaves nothing behind."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable

from e2e import REPOSITORY, SKIPPED

FOLDER_VARIABLE = "E2E_SANDBOX"
UNSHARE = ("unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child")
BRIDGE = "pods"
GATEWAY = "10.244.0.1"
KUBERNETES_PROGRAMS = ("helm", "kubectl", "kube-apiserver", "kube-controller-manager", "kube-scheduler")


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


def run_in_sandbox(test: Callable[[pathlib.Path], int], prepare: Callable[[pathlib.Path], None] = lambda _: None,
                   programs: tuple[str, ...] = KUBERNETES_PROGRAMS) -> int:
    """Calls `prepare` with a temporary folder, then restarts this program in the sandbox, where it calls `test` with that folder."""
    if FOLDER_VARIABLE in os.environ:
        folder = pathlib.Path(os.environ[FOLDER_VARIABLE])
        _create_network(folder)
        return test(folder)
    os.environ["PATH"] = f"{REPOSITORY}/build/kubernetes/bin:{os.environ['PATH']}"
    if missing := [name for name in programs if not shutil.which(name)]:
        print(f"SKIPPED: Kubernetes: {', '.join(missing)} not found; install micromamba and run scripts/install-deps --full")
        return SKIPPED
    if subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode != 0:
        print("SKIPPED: namespaces need root with the right to mount")
        return SKIPPED
    with tempfile.TemporaryDirectory(prefix="conclave-sandbox-") as name:
        prepare(pathlib.Path(name))
        return subprocess.run(["setpriv", "--pdeathsig=KILL", *UNSHARE, sys.executable, *sys.orig_argv[1:]],
                              env=os.environ | {FOLDER_VARIABLE: name}, check=False).returncode


def resolver_settings(namespace: str) -> str:
    """Returns the resolv.conf that a kubelet writes for a pod."""
    return f"search {namespace}.svc.cluster.local svc.cluster.local cluster.local\nnameserver {GATEWAY}\noptions ndots:5\n"


def _create_network(folder: pathlib.Path) -> None:
    """Creates the pods' bridge, and lets the test resolve names as a pod does."""
    (folder / "resolv.conf").write_text(resolver_settings("default"))
    run("mount", "--bind", folder / "resolv.conf", "/etc/resolv.conf")
    os.makedirs("/run/netns", exist_ok=True)
    run("mount", "-t", "tmpfs", "tmpfs", "/run/netns")
    # Without an address of its own, a bridge changes its MAC address when pods come and go.
    run("ip", "-batch", "-", input=f"link set lo up\nlink add {BRIDGE} address 02:00:00:00:00:01 type bridge\n"
                                   f"address add {GATEWAY}/16 dev {BRIDGE}\nlink set {BRIDGE} up\n")
