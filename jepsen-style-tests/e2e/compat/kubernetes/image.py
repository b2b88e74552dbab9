"""Builds the container image from the Debian packages of the build, checks it, and runs cases of the chart on it. Needs root.

The base image comes from mmdebstrap, so the test needs Debian's archive but no registry.
"""

import argparse
import json
import pathlib

from e2e import REPOSITORY
from e2e.compat.kubernetes.chart import run_cases
from e2e.compat.kubernetes.container import Image
from e2e.compat.kubernetes.sandbox import run, run_in_sandbox
from e2e.support.settings import BUILD

# Between them, these run every program of the chart.
CASES = ["first_installation", "backup_and_restore"]


def buildah(folder: pathlib.Path, *words: object) -> str:
    return run("buildah", f"--root={folder}/storage", f"--runroot={folder}/run", "--storage-driver=vfs", *words).strip()


def build(folder: pathlib.Path, packages: str | None) -> None:
    """Leaves the image in the container `conclave`."""
    if not packages:
        packages = f"{folder}/packages"
        run("cpack", "--config", f"{BUILD}/CPackConfig.cmake", "-B", packages, cwd=folder)
    run("mmdebstrap", "--variant=minbase", "bookworm", folder / "base.tar")
    buildah(folder, "from", "--name=base", "scratch")
    buildah(folder, "add", "base", folder / "base.tar", "/")
    buildah(folder, "commit", "--rm", "base", "base")
    buildah(folder, "build", "--isolation=chroot", "--pull-never", "--build-arg=BASE=localhost/base", "--tag=conclave",
            f"--file={REPOSITORY}/packaging/Containerfile", packages)
    buildah(folder, "from", "--pull-never", "--name=conclave", "localhost/conclave")


def check(folder: pathlib.Path) -> int:
    settings = json.loads(buildah(folder, "inspect", "--type=image", "localhost/conclave"))["OCIv1"]["config"]
    assert settings["User"] == "10001:10001" and not settings.get("Entrypoint"), settings

    def inside(script: str) -> str:
        return buildah(folder, "run", "--isolation=chroot", "conclave", "--", "sh", "-ec", script)

    assert inside("id -un") == "conclave"
    assert inside("command -v systemctl || true") == ""
    assert "etcd Version" in inside("etcd --version")
    # The default command serves localhost, before the control plane takes that port.
    served = inside(f"{' '.join(settings['Cmd'])} & etcdctl --dial-timeout=60s --command-timeout=60s put key value; kill $!; wait")
    assert served.endswith("OK"), served
    print("image: ok", flush=True)
    return run_cases(CASES, Image(pathlib.Path(buildah(folder, "mount", "conclave"))), folder)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--packages", metavar="FOLDER", help="use these Debian packages instead of running cpack")


def main(options: argparse.Namespace) -> int:
    return run_in_sandbox(check, lambda folder: build(folder, options.packages))
