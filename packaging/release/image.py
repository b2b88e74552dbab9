"""Builds the container image with buildah. The base comes from mmdebstrap, so the build needs Debian's archive but no registry."""

import pathlib

from release.commands import SOURCE, run

IMAGE = "localhost/conclave"
# mmdebstrap copies these files from the machine that builds the image.
CLEAR_HOST_FILES = 'truncate --size=0 "$1/etc/hostname" "$1/etc/resolv.conf"'


def buildah(folder: pathlib.Path, *words: object) -> str:
    """Runs buildah on a storage in the folder, and returns its output. Raises ReleaseError."""
    return run("buildah", f"--root={folder}/storage", f"--runroot={folder}/run", "--storage-driver=vfs", *words)


def build_packages(build: pathlib.Path, folder: pathlib.Path, *components: str) -> list[pathlib.Path]:
    """Writes the Debian packages of a build, or only these, into the folder, and returns them. Raises ReleaseError."""
    only = ["-D", f"CPACK_COMPONENTS_ALL={';'.join(components)}"] if components else []
    run("cpack", "--config", build / "CPackConfig.cmake", "-B", folder, *only, cwd=folder.parent)
    return sorted(folder.glob("*.deb"))


def build_image(folder: pathlib.Path, packages: pathlib.Path) -> None:
    """Builds IMAGE from a folder of Debian packages, in the storage of `buildah(folder)`. Needs root. Raises ReleaseError."""
    run("mmdebstrap", "--variant=minbase", f"--customize-hook={CLEAR_HOST_FILES}", "bookworm", folder / "base.tar")
    buildah(folder, "from", "--name=base", "scratch")
    buildah(folder, "add", "base", folder / "base.tar", "/")
    buildah(folder, "commit", "--rm", "base", "base")
    buildah(
        folder,
        "build",
        "--isolation=chroot",
        "--pull-never",
        "--build-arg=BASE=localhost/base",
        f"--tag={IMAGE}",
        f"--file={SOURCE}/packaging/Containerfile",
        packages,
    )
