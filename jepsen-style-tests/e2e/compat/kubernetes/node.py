"""Runs the cases of the chart on a real one-node Kubernetes: kubeadm, kubelet, containerd, kube-proxy and CoreDNS. Needs root and cgroup v1.

python3 -m e2e helm_chart --case resize
python3 -m e2e helm_chart --images build/images --run bash    # a shell on the node, with kubectl, helm and conclavectl
"""

import argparse
import concurrent.futures
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import traceback

from e2e import SKIPPED
from e2e.compat.kubernetes import chart, integrations, upgrades, values
from e2e.compat.kubernetes.image import OLD_VERSION, TOOLS, VERSION, build_images
from e2e.compat.kubernetes.release import Release
from e2e.support.sandbox import UNSHARE
from e2e.support.settings import BIN

INSIDE = "E2E_ON_NODE"
CASES = {case.__name__: case for module in (upgrades, integrations, chart, values) for case in module.CASES}
ALONE = upgrades.kubeadm_upgrade.__name__  # it restarts the control plane
CONCURRENT = 4  # the cases mostly wait for DNS and for the controllers


def run_case(name: str) -> bool:
    began, passed = time.monotonic(), True
    release = Release(name.replace("_", "-"))
    try:
        CASES[name](release)
        release.expect_no_forced_stop()
    except (AssertionError, TimeoutError):
        passed = False
        print(traceback.format_exc() + release.describe(), flush=True)
    release.remove()
    print(f"{name}: {'ok' if passed else 'FAILED'} in {time.monotonic() - began:.0f} s", flush=True)
    return passed


def run_on_node(command: list[str], images: pathlib.Path | None, etcd_tag: str) -> int:
    if not (TOOLS / "kubelet").exists():
        print("SKIPPED: helm_chart: Kubernetes is missing; install micromamba and run scripts/install-deps --full")
        return SKIPPED
    if not os.path.isdir("/sys/fs/cgroup/memory") or subprocess.run([*UNSHARE, "true"], check=False).returncode != 0:
        print("SKIPPED: helm_chart: the node needs cgroup v1, and root with the right to mount")
        return SKIPPED
    with tempfile.TemporaryDirectory(prefix="conclave-node-") as work:
        images = (images or pathlib.Path(work, "images")).resolve()
        build_images(images)
        variables = {
            "PATH": f"{TOOLS}:{BIN}:/usr/sbin:/usr/bin",
            "HOME": work,
            "WORK": work,
            "IMAGES": str(images),
            "ETCD_TAG": etcd_tag,
            "KUBECONFIG": "/etc/kubernetes/admin.conf",
            "PYTHONPATH": os.environ.get("PYTHONPATH", ""),
            INSIDE: "1",
        }
        here = pathlib.Path(__file__).parent
        return subprocess.run(["setpriv", "--pdeathsig=TERM", here / "isolate", here / "start-node", *command], env=variables, check=False).returncode


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--case", action="append", choices=CASES, help="run only this case; may be repeated")
    parser.add_argument("--images", type=pathlib.Path, metavar="FOLDER", help="keep the images here, and reuse them even after a new build")
    parser.add_argument("--run", metavar="COMMAND", help="run this shell command on the node instead of the cases")


def main(options: argparse.Namespace) -> int:
    names = options.case or list(CASES)
    if INSIDE not in os.environ:
        command = ["sh", "-c", options.run] if options.run else [sys.executable, *sys.orig_argv[1:]]
        return run_on_node(command, options.images, OLD_VERSION if ALONE in names else VERSION)
    results = [run_case(ALONE)] if ALONE in names else []
    with concurrent.futures.ThreadPoolExecutor(CONCURRENT) as pool:
        results += pool.map(run_case, [name for name in names if name != ALONE])
    return 0 if all(results) else 1
