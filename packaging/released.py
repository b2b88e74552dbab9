"""Checks that programs written against each released interface still build and run.

    python3 -m e2e released_programs released_programs_subproject released_programs_installed released_bindings released_bindings_old
    python3 -m e2e released_pytest

The programs are in jepsen-style-tests/e2e/compat/released/COMMIT. Ways:
  in-tree       runs them as our own build made them, and configures their projects without building them
  subproject    builds them with add_subdirectory
  installed     builds them with find_package and with pkg-config
  bindings      runs the C and Python programs with the current header and package
  old-bindings  runs them with their release's header and package, because users upgrade conclavectl separately
  pytest        runs the users of the pytest fixtures, with the current plugin and with their release's
"""

import argparse
import glob
import os
import pathlib
import shutil
import sys
import tempfile
from collections.abc import Callable

from cluster.ports import reserve_ports
from e2e.support import released_servers, releases
from e2e.support.settings import BIN, BUILD, CTL
from run import RUN_MAX_S, SOURCE, Installation, cluster_of, configure_and_build, run

RELEASED = os.path.join(SOURCE, "jepsen-style-tests/e2e/compat/released")
# For each release, a library that its project must build, and one that only another release needs.
LIBRARIES = {
    "52b0e14": ("libconclave_client.a", "libconclave_client_protos.a"),
    "437198c": ("libconclave_client_core.a", "libconclave_protos.a"),
    "0a9ce963": ("libconclave_client_core.a", "libconclave_protos.a"),
    "49524694": ("libconclave_client_core.a", "libconclave_protos.a"),
    "e0efcbb0": ("libconclave_client_core.a", "libconclave_protos.a"),
}
INSTALLED_RELEASES = list(LIBRARIES)[1:]  # the first release installed nothing
KIT_RELEASES = ("437198c", "0a9ce963")  # these have kit_program.cc
BINDING_RELEASES = ("49524694", "e0efcbb0")  # these have lead.c and lead.py
PYTEST_RELEASES = ("e0efcbb0",)  # these have pytest_program.py
PYTEST_PLUGIN = "jepsen-style-tests/tools/pytest-conclave"
# The packages of pkg-config that each raft_program.cc needs.
RAFT_PACKAGES = {"49524694": "conclave-raft", "e0efcbb0": "conclave-raft-testing,conclave-raft-tls"}
FORMS = ("shared", "static")


def must_run(build: str, program: str, library_path: str = "") -> None:
    """Runs a program against a new server."""
    with cluster_of(build) as cluster:
        environment = {"LD_LIBRARY_PATH": library_path, "ETCDCTL_ENDPOINTS": cluster.endpoints[0], "CONCLAVECTL": CTL}
        run(program, cluster.endpoints[0], timeout_s=RUN_MAX_S, environment=environment)


def must_open_raft_data(release: str, program: str) -> None:
    """Runs a release's raft_program on a copy of its data."""
    with tempfile.TemporaryDirectory(prefix="conclave-released-raft-") as data:
        releases.unpack(release, releases.RAFT, data)
        run(program, *(f"127.0.0.1:{port.number}" for port in reserve_ports(4)), cwd=data, timeout_s=RUN_MAX_S)


def copy_checks(folder: str) -> str:
    """Returns an include directory that has the programs' own header, and no header of the library."""
    root = f"{folder}/checks"
    os.makedirs(f"{root}/jepsen-style-tests/e2e/compat/released", exist_ok=True)
    shutil.copy(f"{RELEASED}/expect.h", f"{root}/jepsen-style-tests/e2e/compat/released")
    return root


def subproject_settings(folder: str) -> tuple[str, ...]:
    """Returns the CMake settings with which a project builds the source as its subdirectory."""
    return (f"-DCONCLAVE_SOURCE={SOURCE}", f"-DEXPECT_ROOT={copy_checks(folder)}")


def install_library(build: str, folder: str) -> Installation:
    """Installs both forms of the library, with the headers and the test kit."""
    for component in ("library", "development"):
        run("cmake", "--install", build, "--prefix", f"{folder}/usr", "--component", component)
    return Installation(f"{folder}/usr")


def way_in_tree(build: str, folder: str) -> None:
    """Runs the programs of our build, and checks what each project would compile as a parent of the source."""
    for release in releases.having(releases.RAFT):
        must_open_raft_data(release, os.path.join(build, "bin", f"released-{release}-raft"))
    for release in KIT_RELEASES:
        run(os.path.join(build, "bin", f"released-{release}-kit"), timeout_s=RUN_MAX_S)
    for release, (needed, unneeded) in LIBRARIES.items():
        must_run(build, os.path.join(build, "bin", f"released-{release}"))
        project = f"{folder}/{release}"
        run("cmake", "-G", "Ninja", "-S", f"{RELEASED}/{release}", "-B", project, *subproject_settings(folder))
        commands = run("ninja", "-C", project, "-t", "commands", "all")
        assert needed in commands, f"a project of {release} does not build {needed}"
        assert unneeded not in commands, f"a project of {release} builds {unneeded}, which it does not need"


def way_subproject(build: str, folder: str) -> None:
    """Builds each project with the source as its subdirectory."""
    settings = subproject_settings(folder)
    for release in LIBRARIES:
        must_run(build, configure_and_build(f"{RELEASED}/{release}", f"{folder}/{release}", *settings, target="program"))
    for release in releases.having(releases.RAFT):
        must_open_raft_data(release, configure_and_build(f"{RELEASED}/{release}", f"{folder}/{release}", *settings, target="raft_program"))


def way_installed(build: str, folder: str) -> None:
    """Builds the programs against the installed library: each form with CMake, then with pkg-config."""
    installed = install_library(build, folder)
    checks = copy_checks(folder)
    settings = (f"-DCMAKE_PREFIX_PATH={installed.prefix}", f"-DEXPECT_ROOT={checks}")

    def builds_of(release: str, target: str, package: str) -> list[str]:
        project = f"{RELEASED}/{release}"
        sources = [f"{project}/{target}.cc"]
        if target == "program":
            sources = sorted(path for path in glob.glob(f"{project}/*.cc") if not path.endswith("_program.cc"))
        programs = [configure_and_build(project, f"{folder}/{release}-{form}", f"-DFORM={form}", *settings, target=target) for form in FORMS]
        return [*programs, installed.build_with_pkg_config(f"{folder}/{release}-pkg-config", package, f"-I{checks}", *sources)]

    for release in INSTALLED_RELEASES:
        for program in builds_of(release, "program", "conclave"):
            must_run(build, program, installed.libraries)
    for release in KIT_RELEASES:
        for program in builds_of(release, "kit_program", "conclave-testing"):
            run(program, timeout_s=RUN_MAX_S, environment={"LD_LIBRARY_PATH": installed.libraries})
    for release in releases.having(releases.RAFT):
        for program in builds_of(release, "raft_program", RAFT_PACKAGES[release]):
            must_open_raft_data(release, program)


def must_run_bindings(build: str, folder: str, release: str, source: str) -> None:
    """Runs a release's C and Python programs on the current conclavectl, with the header and the package of `source`."""
    run("cc", "-std=c99", "-pedantic-errors", "-pthread", f"-I{source}/client/c", f"{RELEASED}/{release}/lead.c", "-o", f"{folder}/lead")
    with cluster_of(build) as cluster:
        for command in ([f"{folder}/lead"], [sys.executable, "-B", f"{RELEASED}/{release}/lead.py"]):
            run(*command, cluster.endpoints[0], CTL, timeout_s=RUN_MAX_S, environment={"PYTHONPATH": f"{source}/client/python"})


def way_bindings(build: str, folder: str) -> None:
    """Runs the C and Python programs with the current header and package."""
    for release in BINDING_RELEASES:
        must_run_bindings(build, folder, release, SOURCE)


def way_old_bindings(build: str, folder: str) -> None:
    """Runs them with each release's header and package, from the git history. A later release's programs use only its additions."""
    for count, release in enumerate(BINDING_RELEASES, 1):
        released_servers.export(release, pathlib.Path(folder, release), "client/c", "client/python")
        for written_for in BINDING_RELEASES[:count]:
            must_run_bindings(build, folder, written_for, f"{folder}/{release}")


def way_pytest(_build: str, folder: str) -> None:
    """Runs each pytest_program.py on the current conclave-cluster and conclave-chaos, with the current plugin and with its release's."""
    pytest = (sys.executable, "-B", "-m", "pytest", "-p", "pytest_conclave", "--strict-markers", f"--basetemp={folder}/tmp")
    for release in PYTEST_RELEASES:
        released_servers.export(release, pathlib.Path(folder, release), PYTEST_PLUGIN)
        program = shutil.copy(f"{RELEASED}/{release}/pytest_program.py", folder)
        for source in (SOURCE, f"{folder}/{release}"):
            environment = {"PATH": f"{BIN}:{os.environ['PATH']}", "PYTHONPATH": f"{source}/{PYTEST_PLUGIN}", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
            run(*pytest, program, cwd=folder, environment=environment)


WAYS: dict[str, Callable[[str, str], None]] = {
    "in-tree": way_in_tree,
    "subproject": way_subproject,
    "installed": way_installed,
    "bindings": way_bindings,
    "old-bindings": way_old_bindings,
    "pytest": way_pytest,
}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("way", choices=WAYS)


def main(options: argparse.Namespace) -> None:
    assert list(LIBRARIES) == list(releases.ARCHIVES), "each release needs programs, and an entry in LIBRARIES"
    with tempfile.TemporaryDirectory(prefix="conclave-released-") as folder:
        WAYS[options.way](BUILD, folder)
    print(f"{options.way}: ok", flush=True)
