"""Gets Conclave as users do, builds a program with it outside the tree, and runs that on the server that came along.

    python3 -m e2e --bin ../build/release/bin packaging_prefix packaging_subproject packaging_debian

Ways: `prefix` (cmake --install, then find_package and pkg-config), `subproject` (FetchContent) and `debian` (packages).
The way `raft` builds the example of conclave::raft from the installed files and from source, where CMake finds no gRPC.
The way `help` checks the help and the version of every installed program, and the installed manual.
The build folder must hold the target `installable`. The way `service` needs no build: it runs the package's installation script.
"""

import argparse
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Mapping

from cluster import Binary, Cluster
from cluster.ports import reserve_ports
from e2e.support.settings import BUILD

HERE = os.path.dirname(os.path.abspath(__file__))
SOURCE = os.path.dirname(HERE)
EXAMPLE = os.path.join(HERE, "example")
LEADER = os.path.join(EXAMPLE, "leader.cc")
TESTS = os.path.join(SOURCE, "client", "examples", "testing_snippets.cc")  # of a service, which need no server
RUN_MAX_S = 60.0
HELP_COLUMNS = 100
# What a shared library may show: the names that the public headers declare in namespace conclave.
PUBLIC = re.compile(r"((typeinfo|typeinfo name|vtable) for )?conclave::(operator|internal::|[A-Z])")


def run(*command: str, cwd: str | None = None, timeout_s: float = 500, environment: Mapping[str, str] = {}) -> str:
    """Standard output of a command that must succeed; if it fails, all it said."""
    done = subprocess.run(
        command,
        cwd=cwd,
        env=os.environ | environment,
        text=True,
        check=False,
        timeout=timeout_s,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )
    assert done.returncode == 0, f"{' '.join(command)}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def configure_and_build(source: str, folder: str, *settings: str, target: str = "leader") -> str:
    """Builds a program of `source` in `folder`, and returns its path."""
    if shutil.which("ccache"):
        settings = ("-DCMAKE_CXX_COMPILER_LAUNCHER=ccache", *settings)
    # So that what was compiled in another temporary folder is found again.
    cache = {"CCACHE_BASEDIR": os.path.dirname(folder), "CCACHE_NOHASHDIR": "1"}
    run("cmake", "-G", "Ninja", "-S", source, "-B", folder, *settings, environment=cache)
    run("cmake", "--build", folder, "--target", target, environment=cache)
    return os.path.join(folder, target)


def cluster_of(build: str) -> Cluster:
    """Returns a cluster of one member that runs the server of this build folder."""
    return Cluster(Binary.of(os.path.join(build, "bin", "conclave")))


def must_lead(program: str, endpoint: str, library_path: str = "") -> None:
    """The example must become the leader and say so."""
    said = run(program, endpoint, timeout_s=RUN_MAX_S, environment={"LD_LIBRARY_PATH": library_path})
    assert said.startswith("hello, greeters/"), f"{program}: {said!r}"


class Installation:
    """The files of Conclave below a folder that stands for /usr."""

    def __init__(self, prefix: str):
        self.prefix = prefix
        (config,) = self._find("conclave-config.cmake")
        self.libraries = os.path.dirname(os.path.dirname(os.path.dirname(config)))

    def _find(self, name: str) -> list[str]:
        return [os.path.join(folder, name) for folder, _, files in os.walk(self.prefix) if name in files]

    def program(self, name: str) -> str:
        return os.path.join(self.prefix, "bin", name)

    def build_with_pkg_config(self, folder: str, package: str, *inputs: str) -> str:
        flags = run("pkg-config", "--cflags", "--libs", package, environment={"PKG_CONFIG_PATH": os.path.join(self.libraries, "pkgconfig")}).split()
        os.makedirs(folder, exist_ok=True)
        program = os.path.join(folder, package)
        run("g++", "-std=c++20", *inputs, "-o", program, *flags)
        return program

    def must_serve(self, *programs: str) -> None:
        """The installed server serves these programs, one after the other, and the installed tool."""
        with Cluster(Binary("conclave", self.program("conclave"))) as cluster:
            (endpoint,) = cluster.endpoints
            for program in programs:
                must_lead(program, endpoint, self.libraries)
            got = run(self.program("conclavectl"), f"--endpoints={endpoint}", "get", "greeting", timeout_s=RUN_MAX_S)
            assert got == "greeting\nhello\n", f"conclavectl: {got!r}"

    def must_test(self) -> None:
        """The installed tools for tests find each other, and their modules."""
        said = run(self.program("conclave-chaos"), "run", "--time", "2s", "--faults", "none", "--workload", "register", timeout_s=RUN_MAX_S)
        assert "PASS: 3 members of conclave" in said, f"conclave-chaos: {said!r}"
        given = run(self.program("conclave-cluster"), "run", "--", "sh", "-c", "echo $CONCLAVE_ENDPOINTS", timeout_s=RUN_MAX_S)
        assert given.startswith("127.0.0.1:"), f"conclave-cluster: {given!r}"


def must_show_only_the_public_interface(library: str) -> None:
    symbols = [line.split(maxsplit=2)[2] for line in run("nm", "-DC", "--defined-only", library).splitlines()]
    symbols = [symbol for symbol in symbols if not re.fullmatch(r"CONCLAVE_\d+", symbol)]
    others = [symbol for symbol in symbols if not PUBLIC.match(symbol)]
    assert not others, "not for users of the library:\n" + "\n".join(others)
    assert any(symbol.startswith("conclave::Client::Put(") for symbol in symbols), symbols


def must_be_hardened(installed: Installation) -> None:
    """Checks the stack protector, FORTIFY and BIND_NOW in the server, the command line and the shared library."""
    for path in (installed.program("conclave"), installed.program("conclavectl"), os.path.join(installed.libraries, "libconclave.so")):
        assert "BIND_NOW" in run("readelf", "-d", path), f"{path}: no BIND_NOW"
        assert "GNU_RELRO" in run("readelf", "-l", path), f"{path}: no RELRO"
        assert "__stack_chk_fail" in run("nm", "-D", path), f"{path}: no stack protector"
    assert re.search(r" U __\w+_chk@", run("nm", "-D", installed.program("conclave"))), "conclave: no fortified call"


def way_prefix(build: str, folder: str) -> None:
    """`cmake --install`, and a program with each form of the library."""
    run("cmake", "--install", build, "--prefix", f"{folder}/usr")
    installed = Installation(f"{folder}/usr")
    must_show_only_the_public_interface(os.path.join(installed.libraries, "libconclave.so"))
    must_be_hardened(installed)
    programs = {
        form: configure_and_build(
            EXAMPLE,
            f"{folder}/{form}",
            f"-DFORM={form}",
            f"-DCMAKE_PREFIX_PATH={installed.prefix}",
            # What many programs do: it must not hide what they use of ours.
            "-DCMAKE_CXX_VISIBILITY_PRESET=hidden",
        )
        for form in ("shared", "static")
    }
    for form in programs:
        run(configure_and_build(EXAMPLE, f"{folder}/{form}", target="leader_test"), timeout_s=RUN_MAX_S, environment={"LD_LIBRARY_PATH": installed.libraries})
    needed = {form: "libconclave.so.0" in run("readelf", "-d", program) for form, program in programs.items()}
    assert needed == {"shared": True, "static": False}, needed
    installed.must_serve(*programs.values(), installed.build_with_pkg_config(f"{folder}/pkg-config", "conclave", LEADER))


def way_subproject(build: str, folder: str) -> None:
    """FetchContent from a repository on this machine, which holds the checkout as it is, committed or not."""
    repository = f"{folder}/repository"
    for path in run("git", "ls-files", "-z", "-co", "--exclude-standard", cwd=SOURCE).split("\0"):
        if path and os.path.isfile(os.path.join(SOURCE, path)):
            os.makedirs(os.path.dirname(os.path.join(repository, path)), exist_ok=True)
            shutil.copy(os.path.join(SOURCE, path), os.path.join(repository, path))
    git = ("git", "-c", "user.name=test", "-c", "user.email=test@localhost", "-C", repository)
    run(*git, "init", "--quiet", "--initial-branch=main")
    run(*git, "add", "--all", "--force")
    run(*git, "commit", "--quiet", "--message=As it is")
    program = configure_and_build(
        os.path.join(HERE, "example_subproject"), f"{folder}/build", f"-DCONCLAVE_REPOSITORY=file://{repository}", "-DCONCLAVE_TAG=main"
    )
    with cluster_of(build) as cluster:
        must_lead(program, cluster.endpoints[0])


def way_debian(build: str, folder: str) -> None:
    """`cpack -G DEB`, unpacked beside each other; nothing is installed."""
    run("cpack", "-G", "DEB", "--config", os.path.join(build, "CPackConfig.cmake"), "-B", folder, cwd=folder)
    packages = {name.split("_")[0]: os.path.join(folder, name) for name in os.listdir(folder) if name.endswith(".deb")}
    assert set(packages) == {"conclave-server", "conclave-tools", "conclave-testing", "libconclave0", "libconclave-dev"}, packages
    for package in packages.values():
        run("dpkg", "-x", package, f"{folder}/unpacked")
    for path in (
        "etc/default/conclave",
        "usr/lib/systemd/system/conclave.service",
        "usr/share/doc/libconclave0/copyright",
        "usr/share/doc/conclave/docs/operations/backup.md",
        "etc/default/conclave-backup",
        "usr/lib/systemd/system/conclave-backup.service",
        "usr/lib/sysusers.d/conclave-backup.conf",
    ):
        assert os.path.isfile(f"{folder}/unpacked/{path}"), f"{path} is in none of the packages"
    for name in packages:
        with open(f"{folder}/unpacked/usr/share/doc/{name}/copyright", encoding="utf-8") as notices:
            assert "Jason Miller" in notices.read(), f"{name} lacks the third-party notices"
    for name in ("conclave-server", "libconclave0"):
        depends = run("dpkg-deb", "-f", packages[name], "Depends")
        assert "libc6" in depends and "libabsl" in depends, f"{name} depends on {depends}"
        assert ("libgssapi-krb5" in depends) == (name == "conclave-server"), f"{name} depends on {depends}"
    installed = Installation(f"{folder}/unpacked/usr")
    installed.must_serve(installed.build_with_pkg_config(f"{folder}/pkg-config", "conclave", LEADER))
    run(
        installed.build_with_pkg_config(f"{folder}/pkg-config", "conclave-testing", TESTS),
        timeout_s=RUN_MAX_S,
        environment={"LD_LIBRARY_PATH": installed.libraries},
    )
    installed.must_test()


def way_raft(build: str, folder: str) -> None:
    """Builds the counter in each of the three ways. All three programs must use one directory, and need neither gRPC nor Protobuf."""
    run("cmake", "--install", build, "--prefix", f"{folder}/usr")
    example = f"{folder}/usr/share/conclave/examples/counter"
    without = [f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in ("gRPC", "Protobuf", "OpenSSL", "nlohmann_json")]
    programs = [
        configure_and_build(example, f"{folder}/installed", f"-DCMAKE_PREFIX_PATH={folder}/usr", *without, target="counter"),
        configure_and_build(example, f"{folder}/source", f"-DCONCLAVE_SOURCE={SOURCE}", *without, target="counter"),
        Installation(f"{folder}/usr").build_with_pkg_config(f"{folder}/pkg-config", "conclave-raft", f"{example}/counter.cc"),
    ]
    (port,) = reserve_ports(1)
    for number, program in enumerate(programs, 1):
        assert not re.search("grpc|protobuf|leveldb|ssl", run("ldd", program)), run("ldd", program)
        said = run("sh", "-c", 'echo add 5 | "$@"', "sh", program, "1", f"{folder}/data", f"127.0.0.1:{port.number}", timeout_s=RUN_MAX_S)
        assert said == f"{5 * number}\n", f"{program}: {said!r}"
    check_raft_parts(folder, example)


def check_raft_parts(folder: str, example: str) -> None:
    """Builds and runs the example's test in the three ways of way_raft, with a call of the TLS part added."""
    with open(f"{example}/table_test.cc", "a", encoding="utf-8") as source:
        source.write("#include <conclave/raft_tls.h>\nTEST(Tls, Links) { EXPECT_TRUE(conclave::raft::MutualTls({})); }\n")
    lists = pathlib.Path(example, "CMakeLists.txt")
    lists.write_text(re.sub(r"(\S*)raft_testing", r"\g<0> \1raft_tls", lists.read_text(encoding="utf-8")), encoding="utf-8")
    tests = [
        configure_and_build(example, f"{folder}/{way}", "-DCMAKE_DISABLE_FIND_PACKAGE_OpenSSL=OFF", target="table_test") for way in ("installed", "source")
    ]
    packages = "conclave-raft-testing,conclave-raft-tls,gtest_main"
    tests.append(Installation(f"{folder}/usr").build_with_pkg_config(f"{folder}/pkg-config", packages, f"{example}/table_test.cc"))
    for test in tests:
        assert not re.search("grpc|protobuf|leveldb", run("ldd", test)), run("ldd", test)
        assert "[  PASSED  ] 2 tests" in run(test)


def check_help(program: pathlib.Path, version: str) -> str:
    """Checks --help, -h and --version of a program, and returns its help."""
    text, short, versions = (run(str(program), flag, timeout_s=RUN_MAX_S, environment={"COLUMNS": "100"}) for flag in ("--help", "-h", "--version"))
    assert text == short, f"{program.name}: -h differs from --help"
    assert re.match(r".+\n\nExamples:\n  .*conclave", text), f"{program.name}: the help does not begin with an example:\n{text}"
    assert "share/doc/conclave/docs" in text, f"{program.name}: the help does not say where the manual is"
    for line in text.splitlines():
        assert len(line) <= HELP_COLUMNS, f"{program.name}: this line is too long: {line}"
    assert f"{program.name} version: {version}\n" in versions.lower(), f"{program.name} --version: {versions!r}"
    return text


def way_help(build: str, folder: str) -> None:
    """Checks the help of each installed program, and that the manual has the pages that the helps, the alerts and its own pages cite."""
    prefix = pathlib.Path(folder, "usr")
    for component in ("server", "tools", "testing"):
        run("cmake", "--install", build, "--prefix", str(prefix), "--component", component)
    (version,) = re.findall(r"^version: \D*([\d.]+)", pathlib.Path(HERE, "helm/Chart.yaml").read_text(encoding="utf-8"), re.MULTILINE)
    programs = [path for path in prefix.rglob("*") if path.is_file() and os.access(path, os.X_OK) and path.suffix != ".so"]
    assert {"conclave", "conclavectl", "conclave-chaos", "conclave-links"} <= {program.name for program in programs}, programs
    texts = [check_help(program, version) for program in programs]
    texts += [path.read_text(encoding="utf-8") for path in prefix.glob("share/conclave/monitoring/*.yml")]
    manual = prefix / "share/doc/conclave"
    for page in re.findall(r"docs/[\w/-]+\.md", "\n".join(texts)):
        assert (manual / page).is_file(), f"{page} is cited, but not installed"
    for path in (manual / "README.md", manual / "CHANGELOG.md", *manual.glob("docs/**/*.md")):
        is_for_contributors = path.parent.name in ("internals", "decisions") or path.name == "architecture.md"
        for link in re.findall(r"\]\(([\w./-]+)[#)]", path.read_text(encoding="utf-8")):
            target = (path.parent / link).resolve()
            needs_checkout = is_for_contributors and not target.is_relative_to((manual / "docs").resolve())
            assert target.exists() or needs_checkout, f"{path} links to {link}, which is not installed"
    for words in (("conclave-snapshot", "status"), ("conclave-backup", "run", "--to", "archive")):
        assert "Examples:" in run(str(prefix / "bin" / words[0]), *words[1:], "--help", timeout_s=RUN_MAX_S), words


def check_postinst(folder: str, package: str, script: str, unit: str) -> None:
    """Runs postinst in a temporary root. A first installation must neither enable nor start the service, and an upgrade restarts it."""
    root = pathlib.Path(folder)
    for name in ("stubs", "run/systemd/system", "lib/systemd/system", "etc/systemd/system"):
        (root / name).mkdir(parents=True)
    shutil.copy(f"{HERE}/{unit}.in", root / "lib/systemd/system" / unit)
    calls = root / "calls"
    for name in ("systemctl", "systemd-sysusers", "deb-systemd-invoke"):
        (root / "stubs" / name).write_text(f'#!/bin/sh\necho "{name} $*" >> {calls}\n')
        (root / "stubs" / name).chmod(0o755)
    environment = {"DPKG_ROOT": folder, "DPKG_MAINTSCRIPT_PACKAGE": package, "PATH": f"{root}/stubs:{os.environ['PATH']}"}
    link = root / "etc/systemd/system/multi-user.target.wants" / unit

    def configure(old_version: str) -> str:
        calls.write_text("")
        run("sh", f"{HERE}/debian/{script}", "configure", old_version, environment=environment)
        return calls.read_text()

    first = configure("")
    assert "daemon-reload" in first and not re.search(r"start|preset|enable", first) and not link.is_symlink(), first
    upgrade = configure("0.1.0")
    assert f"deb-systemd-invoke restart {unit}" in upgrade and "preset" not in upgrade and not link.is_symlink(), upgrade
    link.parent.mkdir()
    link.symlink_to(f"/lib/systemd/system/{unit}")  # as `systemctl enable` does
    configure("0.1.0")
    assert link.is_symlink(), "an upgrade has disabled the service"


def way_service(_build: str, folder: str) -> None:
    """Checks the installation of both services."""
    check_postinst(f"{folder}/server", "conclave-server", "postinst", "conclave.service")
    check_postinst(f"{folder}/tools", "conclave-tools", "tools/postinst", "conclave-backup.service")


WAYS: dict[str, Callable[[str, str], None]] = {
    "prefix": way_prefix,
    "subproject": way_subproject,
    "debian": way_debian,
    "raft": way_raft,
    "help": way_help,
    "service": way_service,
}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("way", choices=WAYS)


def main(options: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory(prefix="conclave-packaging-") as folder:
        WAYS[options.way](BUILD, folder)
    print(f"{options.way}: ok", flush=True)
