"""Builds the programs of a release from the git history, once, and keeps them in the user's cache."""

import os
import pathlib
import shutil
import subprocess
import sys

from e2e import REPOSITORY
from e2e.support import releases, user_cache

CACHE = user_cache.FOLDER / "released"
TOOLS = ("conclavectl", "conclave-backup", "conclave-snapshot")
LOADER_FAILED = 127  # the exit status of a program whose shared libraries are missing


def export(release: str, source: pathlib.Path, *paths: str) -> None:
    """Writes the files of the commit, or only `paths`. They get the commit's date, so that an interrupted build resumes."""
    archive = subprocess.run(["git", "-C", REPOSITORY, "archive", release, *paths], capture_output=True, check=False)
    if archive.returncode != 0:
        sys.exit(f"cannot read the source of {release}: {archive.stderr.decode().strip()}; in a shallow clone, run `git fetch --unshallow`")
    source.mkdir(exist_ok=True)
    subprocess.run(["tar", "-x", "-C", source], input=archive.stdout, check=True)


def build(release: str, names: tuple[str, ...], output: pathlib.Path, lock: int) -> None:
    """Builds the programs into `output`, and removes the sources and objects. Exits if the build fails."""
    source, log_path = output.parent / "source", output.parent / "build.log"
    output.mkdir(parents=True, exist_ok=True)
    export(release, source)
    print(f"building the server of {release}, which takes several minutes; the output is in {log_path}", flush=True)
    # The first releases use -Werror, and a newer compiler has more warnings.
    configure = ["cmake", "--preset", "release", "-DCMAKE_CXX_FLAGS=-w"]
    # Other tests run meanwhile, and have real time limits.
    compile_server = ["nice", "-n", "19", "cmake", "--build", "build/release", "--target", *names, "--parallel", str(len(os.sched_getaffinity(0)))]
    with log_path.open("wb") as log:
        for command in (configure, compile_server):
            # A build that outlives a killed test keeps the lock, so that no second one starts in its folder.
            if subprocess.run(command, cwd=source, stdout=log, stderr=log, pass_fds=[lock], check=False).returncode != 0:
                sys.exit(f"cannot build the server of {release}: `{' '.join(command)}` failed; see {log_path}, and delete {source} to start over")
    for name in names:
        (source / "build/release/bin" / name).replace(output / name)
    shutil.rmtree(source)


def starts(program: pathlib.Path) -> bool:
    """Returns false if the program is missing, or if its shared libraries are, as after an upgrade of the system."""
    return program.exists() and subprocess.run([program, "--version"], capture_output=True, check=False).returncode != LOADER_FAILED


def find(previous: str, with_tools: bool = False) -> str:
    """Returns the path of a release's server, which it builds if necessary. Any other name is a program, and is returned unchanged.

    With `with_tools`, that release's TOOLS are beside the server. Otherwise the server is a link in a folder of its own, because
    clusters prefer the tools beside a server."""
    if previous not in releases.ARCHIVES:
        return previous
    folder = CACHE / previous
    built, alone = folder / "bin/conclave", folder / "alone/conclave"
    # The lifetime scenario needs the tools of the latest release, and adding them later would take a second build.
    names = (*TOOLS, built.name) if with_tools or previous == releases.LATEST else (built.name,)
    with user_cache.locked(folder) as lock:
        if not all(starts(built.with_name(name)) for name in names):
            build(previous, names, built.parent, lock)
        if not starts(alone):
            alone.parent.mkdir(exist_ok=True)
            alone.unlink(missing_ok=True)
            alone.hardlink_to(built)
    return str(built if with_tools else alone)
