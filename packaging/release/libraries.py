"""Finds the shared libraries that programs load, and the Debian packages that they come from."""

import dataclasses
import os
import pathlib
import re
from collections.abc import Iterable

from release.commands import ReleaseError, run


@dataclasses.dataclass(frozen=True)
class Library:
    name: str  # as programs ask for it, such as libssl.so.3
    path: pathlib.Path
    package: str
    version: str
    source: str
    source_version: str


def loaded_by(programs: Iterable[pathlib.Path]) -> dict[str, pathlib.Path]:
    """Returns the file of each library that the programs load at startup, by its name. Raises ReleaseError if one is missing."""
    listing = run("ldd", *programs, LD_LIBRARY_PATH="", LD_PRELOAD="", LC_ALL="C")
    if missing := set(re.findall(r"(\S+) => not found", listing)):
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
        fields = run("dpkg-query", "--show", "--showformat=${Package} ${Version} ${source:Package} ${source:Version}", owner)
        return Library(name, path, *fields.split())
    raise ReleaseError(f"cannot bundle {path}: it is in no Debian package, so its notice is unknown; build with Debian's libraries")


def to_bundle(programs: Iterable[pathlib.Path]) -> list[Library]:
    """Returns the libraries of the programs, except those of glibc, which must match the machine's loader. Raises ReleaseError."""
    libraries = [describe(name, path) for name, path in sorted(loaded_by(programs).items())]
    return [library for library in libraries if library.source != "glibc"]


def glibc_version() -> str:
    """Returns the version of this machine's glibc, such as 2.36. Programs that were built here run with it and with later ones."""
    return str(os.confstr("CS_GNU_LIBC_VERSION")).removeprefix("glibc ")
