"""Builds the tarball as scripts/release does, and uses it in bare Debian 12 and 13 systems. Needs root and Debian's archive.

In each system, the test follows the manual's commands for a newcomer. It then runs three members that find each other through DNS and
use mutual TLS, backs them up and restores them. Everything runs in a private network.
"""

import argparse
import contextlib
import pathlib
import platform
import re
import shutil
import subprocess
import tarfile
import time
import unittest
from collections.abc import Iterator

from cluster import HANG_LIMIT_S, Authority, wait_until
from e2e.compat.tarball.system import System, create_system
from e2e.support.manual import blocks
from e2e.support.s3_mock import Mock
from e2e.support.sandbox import BRIDGE, GATEWAY, run, run_in_sandbox
from e2e.support.settings import BUILD
from release.checkout import read_checkout
from release.commands import ReleaseError
from release.libraries import OLDEST_GLIBC, check_symbol_versions, install_from_conda_forge
from release.tarball import LIBRARIES, NOTICES, build_tarball

SUITES = ("bookworm", "trixie")
PROGRAMS = ("conclave", "conclave-backup", "conclave-bench", "conclave-snapshot", "conclave-wal", "conclavectl")
NEWCOMER_MAX_S = 60
ADDRESSES = {f"m{number}": f"10.244.1.{number}" for number in (1, 2, 3)}
HOSTS = [f"{name}.conclave.test" for name in ADDRESSES]
ROOT = "0:0"


def check_notices(files: dict[str, bytes]) -> None:
    """Checks that each library has a notice, and that the licences it cites are there."""
    packages = dict(line.split()[:2] for line in files[f"{NOTICES}/LIBRARIES"].decode().splitlines()[1:])
    assert {name for name in files if name.startswith(f"{LIBRARIES}/")} == {f"{LIBRARIES}/{name}" for name in packages}, packages
    assert "libssl.so.3" in packages and "libc.so.6" not in packages, packages
    for package in packages.values():
        for licence in re.findall(r"/usr/share/(common-licenses/[\w.-]*\w)", files[f"{NOTICES}/{package}.copyright"].decode()):
            assert f"{NOTICES}/{licence}" in files, f"{package} cites {licence}"
    assert b"Jason Miller" in files["share/doc/conclave/THIRD-PARTY-NOTICES"]


def check_libraries(maps: str) -> None:
    """Checks in the text of /proc/PID/maps that the process loads no library of the system but glibc's."""
    outside = {pathlib.Path(path).name for path in re.findall(r" (/.*\.so[.\w]*)$", maps, re.MULTILINE) if f"/{LIBRARIES}/" not in path}
    assert "libc.so.6" in outside and all(re.match(r"ld-linux|lib(c|m|resolv)\.so", name) for name in outside), outside


def check_contents(tarball: pathlib.Path) -> None:
    """Checks the programs and the notices, and that the tarball's README shows the manual's commands."""
    with tarfile.open(tarball) as archive:
        files = {entry.name.partition("/")[2]: archive.extractfile(entry).read() if entry.isfile() else b"" for entry in archive}
    assert sorted(name.removeprefix("bin/") for name in files if name.startswith("bin/")) == list(PROGRAMS), list(files)
    check_notices(files)
    commands = blocks("install.md", "Tarball")[1]
    assert commands.partition("\n")[2] in files["README.md"].decode(), "the tarball's README has other commands than the manual"


def programs_start_with_the_oldest_glibc(tarball: pathlib.Path, folder: pathlib.Path) -> None:
    """Resolves all symbols with that glibc's loader. Also checks that a release would reject Debian's libstdc++."""
    install_from_conda_forge(folder, f"sysroot_linux-{platform.machine().removeprefix('x86_')}={OLDEST_GLIBC}")
    (loader,) = folder.glob("*-conda-*/sysroot/lib64/ld-linux*")
    shutil.unpack_archive(tarball, folder)
    (root,) = folder.glob("conclave-*")
    for program in PROGRAMS:
        command = [loader, "--library-path", loader.parent, root / "bin" / program, "--help"]
        done = subprocess.run(command, env={"LD_BIND_NOW": "1"}, capture_output=True, text=True, timeout=HANG_LIMIT_S, check=False)
        assert done.returncode == 0, done
    # The link libstdc++.so.6 may lead to a newer GCC's file instead.
    (debians,) = re.findall(
        r"^/usr/lib/.*/libstdc\+\+\.so\.6[.\d]+$", subprocess.check_output(["dpkg-query", "--listfiles", "libstdc++6"], text=True), re.MULTILINE
    )
    shutil.copy(debians, root / LIBRARIES / "libstdc++.so.6")
    with unittest.TestCase().assertRaisesRegex(ReleaseError, r"libstdc\+\+.so.6 needs GLIBC_2.36"):
        check_symbol_versions(root, OLDEST_GLIBC)


def newcomer_elects_a_leader(system: System) -> None:
    unwanted = r"-name 'python*' -o -name 'libgrpc*' -o -name 'libprotobuf*' -o -name cc -o -name gcc -o -name 'g++' -o -name 'clang*'"
    assert (found := system.run(rf"find /usr/bin /usr/lib \( {unwanted} \) ! -type d", ROOT)) == "", found
    began = time.monotonic()
    said = system.run(blocks("install.md", "Tarball")[1] + "kill %1; wait %1")
    seconds = time.monotonic() - began
    assert said == "I am the leader\n" and seconds < NEWCOMER_MAX_S, (said, seconds)
    print(f"{system.root.name}: a leader after {seconds:.1f} s", flush=True)


def programs_run_through_links(system: System) -> None:
    """Links only two programs, so that they must find the others beside their real files."""
    system.run('ln -s "$PWD"/conclave-*/bin/{conclave,conclavectl} /usr/local/bin', ROOT)
    system.run("conclave-*/bin/conclave-bench --help; conclave-*/bin/conclave-wal --help")


def crash_logs_function_names(system: System) -> None:
    log = system.run("ulimit -c 0; conclave 2>&1 & conclavectl elect run job -- true; kill -SEGV $!; wait")
    assert re.search(r"@ .* conclave::", log), log


def install(system: System) -> None:
    """Follows the manual, except for the commands of systemd, which the system lacks."""
    copy = blocks("install.md", "Tarball")[2].splitlines()[0]
    system.run(f"cd conclave-*/\n{copy}\ncd ..\nrm -r conclave-*/", ROOT)
    assert "ExecStart=/usr/local/bin/conclave\n" in system.run("cat /usr/local/lib/systemd/system/conclave.service")


def commands_inherit_nothing(system: System) -> None:
    """A leader's command must get only its fencing token, and must load the system's libraries."""

    def names(environment: str) -> set[str]:
        return {line.partition("=")[0] for line in environment.splitlines()}

    assert names(system.run("conclavectl elect run --fast-failover job -- env")) - names(system.run("env")) == {"CONCLAVE_FENCE"}
    mapped = system.run("conclavectl elect run job -- grep -F .so /proc/self/maps")
    assert "libpcre2" in mapped and f"/{LIBRARIES}/" not in mapped, mapped  # the tarball has a libpcre2 too


@contextlib.contextmanager
def machines(folder: pathlib.Path) -> Iterator[None]:
    """Creates a network namespace for each member, and serves their names by DNS."""
    for name, address in ADDRESSES.items():
        run("ip", "-batch", "-", input=f"netns add {name}\nlink add {name} type veth peer name eth0 netns {name}\nlink set {name} master {BRIDGE} up\n")
        run("ip", "-n", name, "-batch", "-", input=f"address add {address}/16 dev eth0\nlink set eth0 up\nlink set lo up\n")
    records = [f"--host-record={host},{address}" for host, address in zip(HOSTS, ADDRESSES.values(), strict=True)]
    with subprocess.Popen(
        [
            "/usr/sbin/dnsmasq",
            "--keep-in-foreground",
            "--conf-file=/dev/null",
            "--no-resolv",
            "--no-hosts",
            "--local=/#/",
            "--user=root",
            f"--pid-file={folder}/dnsmasq.pid",
            *records,
        ]
    ) as dns:
        try:
            yield
        finally:
            dns.kill()


@contextlib.contextmanager
def cluster(system: System, data: str, first_flags: str = "") -> Iterator[None]:
    """Runs three members during the block, and checks that they load no library of the system but glibc's."""
    with contextlib.ExitStack() as stack:
        members = [
            stack.enter_context(
                system.running(
                    f"conclave --join={','.join(HOSTS)} --cluster-size=3 --certs-dir=certs/member --data-dir={data}-{name} --log-level=warn "
                    + (first_flags if name == "m1" else ""),
                    ["nsenter", f"--net=/run/netns/{name}"],
                )
            )
            for name in ADDRESSES
        ]
        wait_until(lambda: system.succeeds("conclavectl status"), HANG_LIMIT_S, "a healthy cluster", every_s=0.5)
        assert set(re.findall(r"https://(\S+):2380", system.run("conclavectl member list"))) == set(HOSTS)
        check_libraries(pathlib.Path(f"/proc/{members[0].pid}/maps").read_text())
        yield


def back_up_to_a_folder(system: System) -> None:
    with system.running("conclavectl backup run --to archive --interval 1s"):
        wait_until(lambda: any(system.home.glob("archive/*/verified/*")), HANG_LIMIT_S, "the first snapshot")
        system.run("conclavectl put orders/1 paid")
    system.run("conclavectl backup verify archive")


def uses_the_systems_cas_and_time_zones(system: System) -> None:
    """Backs up to S3 over HTTPS and restores a local time. Both the S3 server and the cluster are trusted only through the system's CAs."""
    authority = Authority(f"{system.root}-authority")
    with Mock(authority.issue()) as s3:
        system.variables |= s3.environment | {"TZ": "America/New_York"}
        identity = "env -u ETCDCTL_CERTS_DIR conclavectl --cert certs/clients/root/tls.crt --key certs/clients/root/tls.key get orders/1"
        assert not system.succeeds("conclavectl backup list s3://bucket/prod") and not s3.requests
        assert not system.succeeds(identity)
        shutil.copyfile(authority.cert, system.root / "usr/local/share/ca-certificates/s3.crt")
        system.run("install -m 644 certs/clients/root/ca.crt /usr/local/share/ca-certificates; update-ca-certificates", ROOT)
        assert system.run(identity) == "orders/1\npaid\n"
        with system.running("conclavectl backup run --to s3://bucket/prod --interval 1s"):
            # Read as UTC, this time would be hours before the first snapshot.
            restore = """conclavectl backup restore s3://bucket/prod --time "$(date -d '3 seconds ago' '+%F %T')" --output backup.db"""
            wait_until(lambda: system.succeeds(restore), HANG_LIMIT_S, "a restore from S3", every_s=1)
        # First only the hashed folder has the CA, and then only RHEL's file.
        system.run("mv /etc/ssl/certs/ca-certificates.crt /bundle", ROOT)
        system.run("conclavectl backup list s3://bucket/prod")
        system.run("rm -r /etc/ssl/certs; install -D -m 644 /bundle /etc/pki/tls/certs/ca-bundle.crt", ROOT)
        system.run(f"conclavectl backup list s3://bucket/prod; {identity}")
    system.run("conclavectl snapshot status backup.db")


def check_system(system: System) -> None:
    newcomer_elects_a_leader(system)
    programs_run_through_links(system)
    crash_logs_function_names(system)
    (system.root / "etc/resolv.conf").write_text(f"nameserver {GATEWAY}\n")
    assert not (system.root / "etc/hosts").exists()
    system.run("conclavectl cert init --dir certs")
    system.variables |= {"ETCDCTL_ENDPOINTS": ",".join(f"https://{host}:2379" for host in HOSTS), "ETCDCTL_CERTS_DIR": "certs/clients/root"}
    with cluster(system, "first"):
        assert re.search(r"Authentication: +enabled", system.run("conclavectl status"))
        commands_inherit_nothing(system)
        back_up_to_a_folder(system)
    install(system)
    # From here on, the bundled OpenSSL reads the system's openssl.cnf.
    system.run("DEBIAN_FRONTEND=noninteractive dpkg --install /extras/*.deb && test -e /usr/lib/ssl/openssl.cnf", ROOT)
    with cluster(system, "restored", "--bootstrap-from=archive"):
        assert system.run("conclavectl get orders/1") == "orders/1\npaid\n"
        uses_the_systems_cas_and_time_zones(system)
    print(f"{system.root.name}: ok", flush=True)


def prepare(folder: pathlib.Path, tarball: pathlib.Path | None) -> None:
    if tarball is None:
        checkout = read_checkout()
        first = build_tarball(pathlib.Path(BUILD), checkout, folder).read_bytes()
        tarball = build_tarball(pathlib.Path(BUILD), checkout, folder)
        assert tarball.read_bytes() == first, "two tarballs of one build differ"
    else:
        tarball = pathlib.Path(shutil.copy(tarball, folder))
    check_contents(tarball)
    programs_start_with_the_oldest_glibc(tarball, folder / "oldest")
    for suite in SUITES:
        create_system(suite, folder / suite)


def check(folder: pathlib.Path) -> int:
    (tarball,) = folder.glob("*.tar.gz")
    with machines(folder):
        for suite in SUITES:
            system = System(folder / suite)
            run("install", "--mode=644", tarball, system.home)
            check_system(system)
    return 0


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--tarball", type=pathlib.Path, metavar="FILE", help="test this tarball instead of building one")


def main(options: argparse.Namespace) -> int:
    return run_in_sandbox(check, lambda folder: prepare(folder, options.tarball))
