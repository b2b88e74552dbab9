"""Checks which libraries a program needs, and may use, together with the client.

    python3 -m e2e packaging_parsers packaging_abseil packaging_conda

Checks:
  parsers  conclave::core needs no configuration parser, and conclave::client names the missing ones
  abseil   the installed library rejects another Abseil at build time
  conda    FetchContent works with conda-forge's current compiler, gRPC, Protobuf and Abseil
"""

import argparse
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Callable

from cluster import Binary, Cluster
from cluster.certificates import Authority, Tls
from e2e.support.settings import BUILD, SERVER
from released import install_library, must_run
from run import EXAMPLE, HERE, RUN_MAX_S, SOURCE, cluster_of, configure_and_build, must_lead, run

FETCH_THIS_CHECKOUT = (f"-DFETCHCONTENT_SOURCE_DIR_CONCLAVE={SOURCE}", f"-DCONCLAVE_REPOSITORY=file://{SOURCE}", "-DCONCLAVE_TAG=main")
# For each parser, the CMake setting that hides it. RE2 comes with gRPC.
HIDE_PARSER = {
    "nlohmann_json": "-DCMAKE_DISABLE_FIND_PACKAGE_nlohmann_json=ON",
    "yaml-cpp": "-DCMAKE_DISABLE_FIND_PACKAGE_yaml-cpp=ON",
    "libyaml": "-DCONCLAVE_YAML_LIBRARY=OFF",
    "toml++": "-DCONCLAVE_TOMLPLUSPLUS_INCLUDE_DIR=OFF",
    "PCRE2": "-DCONCLAVE_PCRE2_INCLUDE_DIR=OFF",
}
ABSEIL_ERROR = "libconclave was built with Abseil"


def must_fail(expected: str, *command: str) -> str:
    """Returns the output of a command that must fail with the expected text."""
    done = subprocess.run(command, text=True, check=False, timeout=500, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode != 0 and expected in done.stdout, f"{' '.join(command)}: status {done.returncode}\n{done.stdout}"
    return done.stdout


def check_parsers(folder: str) -> None:
    """Configures a parent project without the parsers, and reads the commands that would build each target."""
    run("cmake", "-G", "Ninja", "-S", f"{HERE}/example_subproject", "-B", folder, *FETCH_THIS_CHECKOUT, *HIDE_PARSER.values())
    commands = run("ninja", "-C", folder, "-t", "commands", "leader_core")
    assert "libconclave_client_recipes.a" in commands, commands
    unneeded = re.findall(r"conclave_config\w+|conclave_flags|(?:-l|lib)(?:yaml|pcre2)|hash64|did not find", commands)
    assert not unneeded, f"conclave::core needs {set(unneeded)}"
    error = must_fail("conclave::client needs libraries", "ninja", "-C", folder, f"CMakeFiles/leader.dir{EXAMPLE}/leader.cc.o")
    assert all(f" {name} (" in error for name in HIDE_PARSER) and " RE2 (" not in error, error

    # A parent may define these two targets after it has added Conclave.
    late = pathlib.Path(folder, "late")
    late.mkdir()
    lines = [
        "cmake_minimum_required(VERSION 3.25)",
        "project(late CXX)",
        f'add_subdirectory("{SOURCE}" conclave)',
        f'add_executable(leader "{EXAMPLE}/leader.cc")',
        "target_link_libraries(leader conclave::client)",
        *(f'add_library({name} STATIC "{EXAMPLE}/leader.cc")' for name in ("yaml", "pcre2-8")),
    ]
    (late / "CMakeLists.txt").write_text("\n".join(lines))
    run("cmake", "-G", "Ninja", "-S", str(late), "-B", f"{late}/build", HIDE_PARSER["libyaml"])
    steps = run("ninja", "-C", f"{late}/build", "-t", "commands", "leader")
    assert "did not find" not in steps and {"libyaml.a", "libpcre2-8.a"} <= set(steps.splitlines()[-1].split()), steps

    # Only a parent project joins all sources of these libraries, so our own build misses local names that collide.
    run("ninja", "-C", folder, "conclave_client_protos_headers")
    units = [line for line in commands.splitlines() if re.search(r" -c .*conclave_client_(core|recipes)_same\.dir/Unity/(?!unity_released)", line)]
    assert len(units) >= 2, units
    for unit in units:
        run(*shlex.split(unit), "-fsyntax-only", cwd=folder)


def write_other_abseil(folder: str, header: str, macro: str, value: str) -> str:
    """Returns an include directory with one of Abseil's headers, in which the macro has another value."""
    original = pathlib.Path(run("pkg-config", "--variable=includedir", "absl_config").strip(), "absl/base", header)
    copy = pathlib.Path(folder, macro, "absl/base", header)
    copy.parent.mkdir(parents=True)
    copy.write_text(re.sub(rf"(?m)^#define {macro} .*", f"#define {macro} {value}", original.read_text()))
    return f"{folder}/{macro}"


def check_abseil(folder: str) -> None:
    """Installs the library, and uses it with Abseil's own headers, with changed ones, and with another CMake package."""
    installed = install_library(BUILD, folder)
    headers = pathlib.Path(installed.prefix, "include")
    assert (headers / "conclave_lead.h").is_file(), "the C header is not installed"
    compiler = ("g++", "-std=c++20", "-xc++", *run("pkg-config", "--cflags", f"{installed.libraries}/pkgconfig/conclave.pc").split())
    for header in headers.rglob("*.h"):
        included = run(*compiler, "-Werror", "-MD", "-MF-", "-E", "-o", os.devnull, "-include", str(header), os.devnull)
        assert "/absl/" not in included or "abseil_check.h" in included, f"{header.name} uses Abseil without the check"
    compile_check = (*compiler, "-fsyntax-only", "-include", "conclave/abseil_check.h", os.devnull)
    run(*compile_check, "-Wall", "-Wextra", "-Wundef", "-Werror")
    for change in (("config.h", "ABSL_LTS_RELEASE_VERSION", "20990101"), ("options.h", "ABSL_OPTION_INLINE_NAMESPACE_NAME", "head")):
        must_fail(ABSEIL_ERROR, *compile_check, f"-I{write_other_abseil(folder, *change)}")

    configure = ("cmake", "-G", "Ninja", "-S", EXAMPLE, "-B", f"{folder}/build", f"-DCMAKE_PREFIX_PATH={installed.prefix}")
    run(*configure)
    pathlib.Path(folder, "abslConfig.cmake").touch()
    pathlib.Path(folder, "abslConfigVersion.cmake").write_text("set(PACKAGE_VERSION 20990101)\n")
    for form in ("shared", "static"):
        must_fail(ABSEIL_ERROR, *configure, f"-Dabsl_DIR={folder}", f"-DFORM={form}")


def must_lead_over_tls(program: str, folder: str) -> None:
    """The example must become the leader on a member that requires a client certificate."""
    authority = Authority(tempfile.mkdtemp(dir=folder) + "/ca")
    client = authority.issue("client")
    with Cluster(Binary.of(SERVER), tls=Tls(authority.cert, authority.issue(), client)) as cluster:
        said = run(program, cluster.members[0].client_url, authority.cert, client.cert, client.key, timeout_s=RUN_MAX_S)
    assert said.startswith("hello, greeters/"), f"{program}: {said!r}"


def check_conda(folder: str) -> None:
    """Builds packaging/conda and runs its programs. The compiler has its own system headers, so it sees no library of Debian."""
    prefix = install_conda_environment()
    settings = (*FETCH_THIS_CHECKOUT, f"-DCMAKE_PREFIX_PATH={prefix}", f"-DCMAKE_CXX_COMPILER={prefix}/bin/g++")
    for target in ("example/leader_core", "example/leader"):
        program = configure_and_build(f"{HERE}/conda", f"{folder}/build", *settings, target=target)
        libraries = run("ldd", program)
        for name in ("grpc++", "protobuf", "absl_status"):
            assert f"{prefix}/lib/lib{name}.so" in libraries, f"{target} does not use conda's {name}:\n{libraries}"
        with cluster_of(BUILD) as cluster:
            must_lead(program, cluster.endpoints[0])
        must_lead_over_tls(program, folder)
    must_run(BUILD, configure_and_build(f"{HERE}/conda", f"{folder}/build", target="whole_interface"))
    transport_test = configure_and_build(f"{HERE}/conda", f"{folder}/build", target="transport_test")
    run(transport_test, "--gtest_filter=-*Timing.*:*Full.*")
    run(transport_test, "--gtest_filter=*.IdleStreamNoticesASilentPeer*:SlowLinkFull.*")  # the ping timeouts


def install_conda_environment() -> str:
    """Returns the prefix that has the packages of conda/environment.yml. Installs them into build/ if that file has changed."""
    wanted = pathlib.Path(HERE, "conda/environment.yml")
    prefix = pathlib.Path(SOURCE, "build/conda")
    installed = prefix / wanted.name
    if not installed.exists() or installed.read_text() != wanted.read_text():
        shutil.rmtree(prefix, ignore_errors=True)
        run("micromamba", "create", "--yes", "--quiet", "--override-channels", "--channel=conda-forge", f"--prefix={prefix}", f"--file={wanted}")
        shutil.copy(wanted, installed)
    return str(prefix)


CHECKS: dict[str, Callable[[str], None]] = {"parsers": check_parsers, "abseil": check_abseil, "conda": check_conda}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("check", choices=CHECKS)


def main(options: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory(prefix="conclave-dependencies-") as folder:
        CHECKS[options.check](folder)
    print(f"{options.check}: ok", flush=True)
