"""Builds the container image from the Debian packages of the build, checks it, and runs cases of the chart on it. Needs root.

scripts/release builds its image with the same code, which needs Debian's archive but no registry.
"""

import argparse
import json
import pathlib

from e2e.compat.kubernetes.chart import run_cases
from e2e.compat.kubernetes.container import Image
from e2e.support.sandbox import run_in_sandbox
from e2e.support.settings import BUILD
from release.image import IMAGE, build_image, build_packages, buildah

# Between them, these run every program of the chart.
CASES = ["first_installation", "backup_and_restore"]


def build(folder: pathlib.Path, packages: str | None) -> None:
    """Leaves the image in the container `conclave`."""
    if not packages:
        build_packages(pathlib.Path(BUILD), folder / "packages")
    build_image(folder, pathlib.Path(packages or folder / "packages").resolve())
    buildah(folder, "from", "--pull-never", "--name=conclave", IMAGE)


def check(folder: pathlib.Path) -> int:
    settings = json.loads(buildah(folder, "inspect", "--type=image", IMAGE))["OCIv1"]["config"]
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
