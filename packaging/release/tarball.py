"""Builds the tarball: the server and the tools as `cmake --install` lays them out, with their shared libraries and the notices."""

import pathlib
import platform
import shutil
import string
import tempfile

from release import libraries
from release.checkout import Checkout
from release.commands import ReleaseError, run

COMPONENTS = ("server", "tools", "notices")
PREFIX = "/usr/local"  # only the systemd unit depends on it
# A folder of their own keeps the libraries from other programs if the tarball is copied to PREFIX.
LIBRARIES = "lib/conclave"
NOTICES = "share/doc/conclave/bundled"
README = pathlib.Path(__file__).with_name("tarball-readme.md.in")


def bundle_libraries(root: pathlib.Path) -> list[libraries.Library]:
    """Copies the libraries of the programs into the tree, and makes the programs load those copies. Returns the libraries."""
    programs = sorted((root / "bin").iterdir())
    bundled = libraries.to_bundle(programs)
    folder = (root / LIBRARIES).resolve()
    folder.mkdir(parents=True)
    for library in bundled:
        shutil.copyfile(library.path, folder / library.name)
        if library.name in libraries.REPLACEMENTS:
            run("strip", "--strip-unneeded", folder / library.name)
    # Unlike DT_RUNPATH, DT_RPATH also applies to indirect dependencies, so the libraries stay as Debian built them.
    # It also takes precedence over a user's LD_LIBRARY_PATH.
    for program in programs:
        run("patchelf", "--force-rpath", "--set-rpath", f"$ORIGIN/../{LIBRARIES}", program)
    loaded = libraries.loaded_by(programs)
    if outside := [library.name for library in bundled if loaded[library.name].parent != folder]:
        raise ReleaseError(f"the programs still load the system's {', '.join(outside)}; check the libraries for a DT_RUNPATH")
    libraries.check_symbol_versions(root, libraries.glibc_version())
    return bundled


def write_notices(folder: pathlib.Path, bundled: list[libraries.Library]) -> None:
    """Writes the list of the libraries, the copyright file of each package, and the licences that those files cite."""
    shutil.copytree("/usr/share/common-licenses", folder / "common-licenses", symlinks=True)
    rows = [("LIBRARY", "PACKAGE", "VERSION", "SOURCE")]
    for library in bundled:
        (folder / f"{library.package}.copyright").write_bytes(b"\n".join(path.read_bytes() for path in library.notices))
        rows.append((library.name, library.package, library.version, library.source))
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = ["  ".join(map(str.ljust, row, widths)).rstrip() + "\n" for row in rows]
    (folder / "LIBRARIES").write_text("".join(lines), encoding="utf-8")


def readme(checkout: Checkout) -> str:
    """Returns the text of the tarball's README."""
    return string.Template(README.read_text(encoding="utf-8")).substitute(
        version=checkout.version, commit=checkout.commit, glibc=libraries.glibc_version(), system=platform.freedesktop_os_release()["PRETTY_NAME"]
    )


def build_tarball(build: pathlib.Path, checkout: Checkout, output: pathlib.Path) -> pathlib.Path:
    """Writes the tarball into the folder `output`, and returns it. The same programs and libraries give the same bytes.
    Raises ReleaseError or OSError."""
    name = f"conclave-{checkout.version}-linux-{run('dpkg', '--print-architecture')}"
    tarball = output / f"{name}.tar.gz"
    with tempfile.TemporaryDirectory(prefix="conclave-tarball-") as staging:
        for component in COMPONENTS:
            run("cmake", "--install", build, "--prefix", PREFIX, "--component", component, DESTDIR=staging)
        root = pathlib.Path(staging + PREFIX).rename(f"{staging}/{name}")
        write_notices(root / NOTICES, bundle_libraries(root))
        (root / "README.md").write_text(readme(checkout), encoding="utf-8")
        # gzip, because a minimal system has no xz.
        run(
            "tar",
            "--create",
            "--force-local",
            f"--file={tarball}",
            "--use-compress-program=gzip -9n",
            "--format=gnu",
            "--sort=name",
            "--owner=0",
            "--group=0",
            "--numeric-owner",
            "--mode=u+rw,go=rX,a-s",
            f"--mtime=@{checkout.time}",
            f"--directory={staging}",
            name,
        )
    return tarball
