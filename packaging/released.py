"""Checks that programs written against each released interface still build and run.

    python3 -m e2e released_programs released_programs_subproject released_programs_installed

The programs are in jepsen-style-tests/e2e/compat/released/COMMIT. Ways:
  in-tree     runs them as our own build made them, and configures their projects without building them
  subproject  builds them with add_subdirectory
  installed   builds them with find_package and with pkg-config
"""

import argparse
import glob
import os
import shutil
import tempfile
from collections.abc import Callable

from e2e.support import releases
from e2e.support.settings import BUILD
from run import RUN_MAX_S, SOURCE, Installation, cluster_of, configure_and_build, run

RELEASED = os.path.join(SOURCE, "jepsen-style-tests/e2e/compat/released")
# For each release, a library that its project must build, and one that only another release needs.
LIBRARIES = {
    "52b0e14": ("libconclave_client.a", "libconclave_client_protos.a"),
    "437198c": ("libconclave_client_core.a", "libconclave_protos.a"),
    "0a9ce963": ("libconclave_client_core.a", "libconclave_protos.a"),
}
INSTALLED_RELEASES = list(LIBRARIES)[1:]  # the first release installed nothing
FORMS = ("shared", "static")


def must_run(build: str, program: str, library_path: str = "") -> None:
    """Runs a program against a new server."""
    with cluster_of(build) as cluster:
        run(program, cluster.endpoints[0], timeout_s=RUN_MAX_S, environment={"LD_LIBRARY_PATH": library_path})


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
    for release in INSTALLED_RELEASES:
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


def way_installed(build: str, folder: str) -> None:
    """Builds the programs against the installed library: each form with CMake, then with pkg-config."""
    installed = install_library(build, folder)
    checks = copy_checks(folder)
    settings = (f"-DCMAKE_PREFIX_PATH={installed.prefix}", f"-DEXPECT_ROOT={checks}")
    programs = []
    for release in INSTALLED_RELEASES:
        project = f"{RELEASED}/{release}"
        for form in FORMS:
            programs.append([configure_and_build(project, f"{folder}/{release}-{form}", f"-DFORM={form}", *settings, target=target)
                             for target in ("program", "kit_program")])
        kit_source = f"{project}/kit_program.cc"
        sources = sorted(set(glob.glob(f"{project}/*.cc")) - {kit_source})
        programs.append([installed.build_with_pkg_config(f"{folder}/{release}-pkg-config", package, f"-I{checks}", *inputs)
                         for package, inputs in (("conclave", sources), ("conclave-testing", [kit_source]))])
    for program, kit_program in programs:
        must_run(build, program, installed.libraries)
        run(kit_program, timeout_s=RUN_MAX_S, environment={"LD_LIBRARY_PATH": installed.libraries})


WAYS: dict[str, Callable[[str, str], None]] = {"in-tree": way_in_tree, "subproject": way_subproject, "installed": way_installed}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("way", choices=WAYS)


def main(options: argparse.Namespace) -> None:
    assert list(LIBRARIES) == list(releases.ARCHIVES), "each release needs programs, and an entry in LIBRARIES"
    with tempfile.TemporaryDirectory(prefix="conclave-released-") as folder:
        WAYS[options.way](BUILD, folder)
    print(f"{options.way}: ok", flush=True)
