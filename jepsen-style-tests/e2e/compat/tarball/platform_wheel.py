"""Builds the platform wheel as scripts/release does, and wins elections with it in Debian 12 and 13 systems that have only Python.

The member runs outside those systems, and requires mutual TLS. Needs root, Debian's archive and PyPI.
"""

import argparse
import pathlib
import shlex
import shutil
import subprocess
import zipfile

from cluster import HANG_LIMIT_S, wait_until
from e2e.compat.tarball.bare_debian import ROOT, SUITES, check_libraries, check_notices, commands_inherit_nothing
from e2e.compat.tarball.system import System
from e2e.support.sandbox import run, run_in_sandbox
from e2e.support.settings import BUILD, SERVER
from release.checkout import read_checkout
from release.wheels import HELPER, build_platform_wheel

SERVICE = """
import os, pathlib, conclave
with conclave.lead("scheduler", fast_failover=True) as lead:
    lead.put("owner", "wheel")
    helper = pathlib.Path(f"/proc/{lead.child_pid}")
    assert f"PPid:\\t{os.getpid()}\\n" in (helper / "status").read_text()
    assert "/leases1." in pathlib.Path("/proc/self/maps").read_text(), "the helper sent no lease record"
    print((helper / "maps").read_text())
"""


def service_leads(system: System) -> None:
    check_libraries(system.run(f"PATH=/usr/bin /venv/bin/python -c {shlex.quote(SERVICE)}"))
    assert system.run("conclavectl get owner") == "owner\nwheel\n"
    assert not system.succeeds("env -u ETCDCTL_CERTS_DIR conclavectl --cacert certs/clients/root/ca.crt get owner")


def command_leads_as_pid_1(system: System) -> None:
    first = system.run("unshare --pid --fork --mount-proc --propagation unchanged conclavectl elect run --fast-failover job -- readlink /proc/1/exe", ROOT)
    assert first.endswith(f"/{HELPER}/bin/conclavectl\n"), first
    ignored = "elect run job -- grep SigIgn /proc/self/status"
    assert system.run(f"conclavectl {ignored}") == system.run(f"{first.strip()} {ignored}")


def check(folder: pathlib.Path) -> int:
    (wheel,) = folder.glob("*.whl")
    for suite in SUITES:
        system = System(folder / suite)
        shutil.copy(wheel, system.home)
        system.run("umask 022; python3 -m venv /venv; /venv/bin/pip install --no-index *.whl", ROOT)
        system.variables["PATH"] += ":/venv/bin"
        system.run("conclavectl cert init --dir certs")
        system.variables |= {"ETCDCTL_ENDPOINTS": "https://127.0.0.1:2379", "ETCDCTL_CERTS_DIR": "certs/clients/root"}
        with subprocess.Popen([SERVER, "--certs-dir=certs/member", "--log-level=warn"], cwd=system.home) as member:
            try:
                wait_until(lambda system=system: system.succeeds("conclavectl get owner"), HANG_LIMIT_S, "the member", every_s=0.5)
                command_leads_as_pid_1(system)
                commands_inherit_nothing(system)
                service_leads(system)
            finally:
                member.kill()
        print(f"{suite}: ok", flush=True)
    return 0


def prepare(folder: pathlib.Path, wheel: pathlib.Path | None) -> None:
    with zipfile.ZipFile(shutil.copy(wheel, folder) if wheel else build_platform_wheel(pathlib.Path(BUILD), read_checkout(), folder)) as archive:
        check_notices({name.removeprefix(f"{HELPER}/"): archive.read(name) for name in archive.namelist()})
    for suite in SUITES:
        run("mmdebstrap", "--variant=essential", "--include=python3-venv", suite, folder / suite)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--wheel", type=pathlib.Path, metavar="FILE", help="test this wheel instead of building one")


def main(options: argparse.Namespace) -> int:
    return run_in_sandbox(check, lambda folder: prepare(folder, options.wheel))
