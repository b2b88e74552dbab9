"""Builds the Python package as a pure wheel, and as a platform wheel that also has the tarball's conclavectl."""

import pathlib
import platform
import shutil
import sys
import tempfile
import zipfile

from release import libraries, tarball
from release.checkout import Checkout
from release.commands import SOURCE, ReleaseError, run

HELPER = "conclave/_helper"  # the package looks for bin/conclavectl here
LAUNCHER = pathlib.Path(__file__).with_name("_conclavectl.py")


def build_pure_wheel(checkout: Checkout, output: pathlib.Path, name: str = "conclave_lead", source: str = "client/python") -> pathlib.Path:
    """Writes the pure wheel into the folder `output`, and returns it. Raises ReleaseError."""
    run(sys.executable, "-m", "pip", "wheel", "--no-deps", "--wheel-dir", output, f"./{source}", SOURCE_DATE_EPOCH=str(checkout.time))
    wheel = output / f"{name}-{checkout.version}-py3-none-any.whl"
    if not wheel.exists():
        raise ReleaseError(f"the Python package's version differs from the chart's; set it to {checkout.version} in {source}/pyproject.toml")
    return wheel


def write_helper(build: pathlib.Path, checkout: Checkout, root: pathlib.Path) -> None:
    """Writes conclavectl, its libraries and their notices into a new folder, in the tarball's layout."""
    (root / "bin").mkdir(parents=True)
    shutil.copy(build / "bin/conclavectl", root / "bin")
    tarball.write_notices(root / tarball.NOTICES, tarball.bundle_libraries(root))
    shutil.copy(SOURCE / "packaging/THIRD-PARTY-NOTICES", (root / tarball.NOTICES).parent)
    readme = tarball.readme(checkout)
    (root / "README.md").write_text(readme[readme.index("## Third-party code") :], encoding="utf-8")


def build_platform_wheel(build: pathlib.Path, checkout: Checkout, output: pathlib.Path) -> pathlib.Path:
    """Writes the platform wheel into the folder `output`, and returns it. Raises ReleaseError or OSError."""
    # Only glibc comes from the system. The libraries can keep their names, because Python's process never loads them.
    tag = f"py3-none-manylinux_{libraries.glibc_version().replace('.', '_')}_{platform.machine()}"
    with tempfile.TemporaryDirectory(prefix="conclave-wheel-") as staging:
        root = pathlib.Path(staging, "root")
        with zipfile.ZipFile(build_pure_wheel(checkout, root.parent)) as pure:
            pure.extractall(root)
        write_helper(build, checkout, root / HELPER)
        shutil.copy(LAUNCHER, root)
        (metadata,) = root.glob("*.dist-info")
        (metadata / "entry_points.txt").write_text(f"[console_scripts]\nconclavectl = {LAUNCHER.stem}:main\n", encoding="utf-8")
        (metadata / "WHEEL").write_text(f"Wheel-Version: 1.0\nGenerator: conclave\nRoot-Is-Purelib: false\nTag: {tag}\n", encoding="utf-8")
        run("chmod", "-R", "u+rw,go=rX", root)
        # This rewrites RECORD, and stores each symbolic link as a copy.
        run(sys.executable, "-m", "wheel", "pack", "--dest-dir", output, root, SOURCE_DATE_EPOCH=str(checkout.time))
    return output / f"{metadata.stem}-{tag}.whl"
