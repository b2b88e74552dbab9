"""Builds the programs of a release from the git history, once, and keeps them in build/released."""

import fcntl
import os
import pathlib
import shutil
import subprocess
import sys

from e2e import REPOSITORY
from e2e.support import releases

CACHE = REPOSITORY / "build/released"
TOOLS = ("conclavectl", "conclave-backup", "conclave-snapshot")


def export(release: str, source: pathlib.Path, *paths: str) -> None:
    """Writes the files of the commit, or only `paths`. They get the commit's date, so that an interrupted build resumes."""
    archive = subprocess.run(["git", "-C", REPOSITORY, "archive", release, *paths], capture_output=True, check=False)
    if archive.returncode != 0:
        sys.exit(f"cannot read the source of {release}: {archive.stderr.decode().strip()}; in a shallow clone, run `git fetch --unshallow`")
    source.mkdir(exist_ok=True)
    subprocess.run(["tar", "-x", "-C", source], input=archive.stdout, check=True)


def build(release: str, program: pathlib.Path, tools: tuple[str, ...]) -> None:
    """Builds the server with the tools beside it, and removes the sources and objects. Exits if the build fails."""
    source, log_path = program.parent / "source", program.parent / "build.log"
    export(release, source)
    print(f"building the server of {release}, which takes several minutes; the output is in {log_path}", flush=True)
    # The first releases use -Werror, and a newer compiler has more warnings.
    configure = ["cmake", "--preset", "release", "-DCMAKE_CXX_FLAGS=-w"]
    compile_server = ["cmake", "--build", "build/release", "--target", "conclave", *tools, "--parallel", str(len(os.sched_getaffinity(0)))]
    with log_path.open("wb") as log:
        for command in (configure, compile_server):
            if subprocess.run(command, cwd=source, stdout=log, stderr=log, check=False).returncode != 0:
                sys.exit(f"cannot build the server of {release}: `{' '.join(command)}` failed; see {log_path}")
    for name in (*tools, program.name):
        (source / "build/release/bin" / name).rename(program.with_name(name))
    shutil.rmtree(source)


def find(previous: str, with_tools: bool = False) -> str:
    """Returns the path of a release's server, which it builds if necessary. Any other name is a program, and is returned unchanged.

    With `with_tools`, that release's TOOLS are beside the server. That takes another folder, because clusters prefer the tools beside a server."""
    if previous not in releases.ARCHIVES:
        return previous
    program = CACHE / (f"{previous}-with-tools" if with_tools else previous) / "conclave"
    program.parent.mkdir(parents=True, exist_ok=True)
    with (program.parent / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print(f"waiting for another test to build the server of {previous}", flush=True)
            fcntl.flock(lock, fcntl.LOCK_EX)
        if not program.exists():
            build(previous, program, TOOLS if with_tools else ())
    return str(program)
