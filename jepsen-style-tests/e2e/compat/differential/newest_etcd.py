#!/usr/bin/python3
"""Programs of the newest etcd, built from their Go modules into the user's cache, since Debian has old ones only.

    newest_etcd.py etcd        builds it, however long that takes, and prints its path; or etcdctl
    newest_etcd.py go          prints a go command that can build programs with etcd's modules

If the installed Go is too old for them, it downloads a newer one from the Go module proxy.
"""

import argparse
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3]))  # this file also runs as a script
from e2e.support import user_cache  # noqa: E402

MODULES = {"etcd": "go.etcd.io/etcd/server/v3", "etcdctl": "go.etcd.io/etcd/etcdctl/v3"}
VERSION = "v3.7.5"
GO_NEEDED = (1, 27)  # by this repository's go.mod files
TOOLCHAIN = "go1.27.5"


def path_of(name: str) -> str:
    """Returns where the program of this name is once it has been built."""
    return str(user_cache.tool_path(f"{name}-{VERSION}") / name)


def recent_go() -> str:
    """Returns a go command that can build etcd and this repository's Go modules. Raises OSError or CalledProcessError.

    Go 1.21 and later can download a toolchain by themselves, but Debian 12 has 1.19, so this does what they do."""
    version, system, machine = subprocess.check_output(["go", "env", "GOVERSION", "GOOS", "GOARCH"], text=True).split()[-3:]
    installed = re.match(r"go(\d+)\.(\d+)", version)
    if installed and (int(installed[1]), int(installed[2])) >= GO_NEEDED:
        return "go"

    def unpack(folder: pathlib.Path) -> None:
        module = f"golang.org/toolchain@v0.0.1-{TOOLCHAIN}.{system}-{machine}"
        download = subprocess.run(["go", "mod", "download", "-json", module], cwd="/", stdout=subprocess.PIPE, check=False)
        found = json.loads(download.stdout)
        if "Error" in found:
            raise OSError(found["Error"])
        shutil.unpack_archive(found["Zip"], folder, "zip")
        root = (folder / module).rename(folder / "go")
        # A module has no file modes and cannot contain other modules' go.mod files.
        for program in (*root.glob("bin/*"), *root.glob("pkg/tool/*/*")):
            program.chmod(0o755)
        for renamed in list(root.rglob("_go.mod")):
            renamed.rename(renamed.with_name("go.mod"))

    return str(user_cache.cached_tool(TOOLCHAIN, unpack) / "go/bin/go")


def build(name: str) -> str:
    """Builds the program of this name unless it exists, and returns its path. Raises OSError or CalledProcessError."""

    def compile_in(directory: pathlib.Path) -> None:
        (directory / "go.mod").write_text(f"module {name}\n\ngo 1.27.0\n\nrequire {MODULES[name]} {VERSION}\n", encoding="utf-8")
        environment = {variable: value for variable, value in os.environ.items() if variable != "GOROOT"}
        subprocess.run(
            [recent_go(), "build", "-mod=mod", "-buildvcs=false", "-o", name, MODULES[name]],
            cwd=directory,
            env=environment | {"GOTOOLCHAIN": "local"},
            stdout=sys.stderr,
            check=True,
        )

    return str(user_cache.cached_tool(f"{name}-{VERSION}", compile_in) / name)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", choices=[*MODULES, "go"])
    wanted = parser.parse_args().program
    try:
        print(recent_go() if wanted == "go" else build(wanted))
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"newest_etcd.py: cannot build {wanted}: {error}")
