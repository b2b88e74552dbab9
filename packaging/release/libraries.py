"""Finds the shared libraries that programs load, and the packages that they come from."""

import dataclasses
import json
import os
import pathlib
import platform
import re
import shutil
import sys
import tempfile
from collections.abc import Iterable

from release.commands import ReleaseError, run

OLDEST_GLIBC = "2.34"  # of RHEL 9 and Amazon Linux 2023
DEBIAN_LIBRARIES = pathlib.Path(f"/usr/lib/{platform.machine()}-linux-gnu")
# Debian's builds of these libraries need a newer glibc, so they come from conda-forge.
REPLACEMENTS = {"libstdc++.so.6": "libstdcxx=12.4.0", "libgcc_s.so.1": "libgcc=12.4.0", "libcrypt.so.1": "libxcrypt1=4.4.36"}


@dataclasses.dataclass(frozen=True)
class Library:
    name: str  # as programs ask for it, such as libssl.so.3
    path: pathlib.Path
    package: str
    version: str
    source: str
    notices: tuple[pathlib.Path, ...]


def loaded_by(programs: Iterable[pathlib.Path]) -> dict[str, pathlib.Path]:
    """Returns the file of each library that the programs load at startup, by its name. Raises ReleaseError if a library or a symbol is missing."""
    listing = run("ldd", "--function-relocs", *programs, LD_LIBRARY_PATH="", LD_PRELOAD="", LC_ALL="C")
    if newer := set(re.findall(r"version `(\S+)' not found", listing)):
        raise ReleaseError(f"the programs need {', '.join(sorted(newer))}, which the libraries lack; build with Debian's compiler")
    if missing := set(re.findall(r"\S+(?= => not found)|(?<=undefined symbol: )\w+", listing)):
        raise ReleaseError(f"cannot find {', '.join(sorted(missing))}; run scripts/install-deps")
    return {name: pathlib.Path(path).resolve() for name, path in re.findall(r"(\S+) => (.+) \(0x", listing)}


def describe(name: str, path: pathlib.Path) -> Library:
    """Returns the library with its package. Raises ReleaseError if no package has the file."""
    # /lib is a link to /usr/lib, and dpkg knows a file by only one of its two paths.
    for known_as in (str(path), str(path).removeprefix("/usr")):
        try:
            owner = run("dpkg-query", "--search", known_as).splitlines()[-1].partition(": ")[0]
        except ReleaseError:
            continue
        fields = run("dpkg-query", "--show", "--showformat=${Package} ${Version} ${source:Package}=${source:Version}", owner)
        package, version, source = fields.split()
        return Library(name, path, package, version, source, (pathlib.Path(f"/usr/share/doc/{package}/copyright"),))
    raise ReleaseError(f"cannot bundle {path}: it is in no Debian package, so its notice is unknown; build with Debian's libraries")


def install_from_conda_forge(prefix: pathlib.Path, *packages: str) -> None:
    """Installs the packages into a new folder. Raises ReleaseError."""
    run("micromamba", "create", "--yes", "--quiet", "--prefix", prefix, "--override-channels", "--channel", "conda-forge", *packages)


def replacement(library: Library, prefix: pathlib.Path) -> Library:
    """Returns the build of the library that is installed in `prefix`. Its paths are in micromamba's cache, which also has the licences."""
    (path,) = prefix.glob(f"conda-meta/{REPLACEMENTS[library.name].replace('=', '-')}-*.json")
    record = json.loads(path.read_bytes())
    files = pathlib.Path(record["link"]["source"])
    licences = sorted(path for path in files.glob("*/licenses/**/*") if path.is_file())
    # Debian's notice stays, because only it lists the authors of GCC's libraries.
    return Library(
        library.name,
        files / "lib" / library.name,
        record["name"],
        record["version"],
        f"conda-forge/{record['subdir']}/{record['fn']}",
        (*licences, *library.notices),
    )


def to_bundle(programs: Iterable[pathlib.Path]) -> list[Library]:
    """Returns the libraries of the programs, except those of glibc, which must match the machine's loader. Raises ReleaseError."""
    loaded = loaded_by(programs)
    can_replace = shutil.which("micromamba") is not None
    if can_replace:
        # Only Debian's notices of these are needed. The loaded files may belong to a newer GCC that is in no package.
        loaded |= {name: DEBIAN_LIBRARIES / name for name in loaded.keys() & REPLACEMENTS.keys()}
    libraries = [describe(name, path) for name, path in sorted(loaded.items())]
    libraries = [library for library in libraries if not library.source.startswith("glibc=")]
    if not can_replace:
        print(f"release: micromamba is missing, so the programs need glibc {glibc_version()} instead of {OLDEST_GLIBC}", file=sys.stderr)
        return libraries
    with tempfile.TemporaryDirectory(prefix="conclave-libraries-") as scratch:
        prefix = pathlib.Path(scratch, "environment")
        install_from_conda_forge(prefix, *REPLACEMENTS.values())
        return [replacement(library, prefix) if library.name in REPLACEMENTS else library for library in libraries]


def glibc_version() -> str:
    """Returns the oldest glibc that the bundled programs support. Without micromamba, it is this machine's."""
    return OLDEST_GLIBC if shutil.which("micromamba") else str(os.confstr("CS_GNU_LIBC_VERSION")).removeprefix("glibc ")


def check_symbol_versions(root: pathlib.Path, glibc: str) -> None:
    """Raises ReleaseError if an ELF file below the folder needs a symbol version that this glibc may lack."""
    newer = []
    for path in sorted(root.rglob("*")):
        if path.is_file() and path.read_bytes().startswith(b"\x7fELF"):
            needs = run("readelf", "--version-info", "--wide", path, LC_ALL="C").partition("Version needs section")[2]
            # Versions without a number, such as GLIBC_ABI_DT_RELR and GLIBC_PRIVATE, are not portable either.
            newer += [
                f"{path.name} needs {name}"
                for name, minor in re.findall(r"Name: (GLIBC_(?:2\.(\d+)|\w+))", needs)
                if not minor or int(minor) > int(glibc.split(".")[1])
            ]
    if newer:
        raise ReleaseError(f"the programs would not run with glibc {glibc}: {', '.join(newer)}; build on Debian 12, or extend REPLACEMENTS")
