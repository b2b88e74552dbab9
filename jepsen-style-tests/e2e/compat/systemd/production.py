"""Follows production.md and monitoring.md with the Debian packages, real systemd and Debian's Prometheus. Needs root.

The alerting rules run unchanged, so most of the time is spent waiting for them.
"""

import argparse
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

from cluster import HANG_LIMIT_S, wait_until
from e2e import REPOSITORY, SKIPPED
from e2e.compat.systemd.alert_cases import promtool_cases
from e2e.compat.systemd.machines import Machine, create_network, ensure_base, own_cgroups, run
from e2e.support.manual import blocks, restore_steps
from e2e.support.settings import BUILD

ISOLATED = ("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")
RULES = "/usr/share/conclave/monitoring"
LONGEST_ALERT_DELAY_S = 300
OUTAGE_ALERTS = "Conclave(ClusterDown|NoQuorum|MemberDown|MemberWithoutLeader|VotersMissing|NodeBlocked|BackupAgentDown)"
AGENT = """install -D -m 640 -g conclave-backup -t /etc/conclave-backup certs/clients/root/*
           install -d -m 700 -o conclave-backup /var/backups/conclave
           sed -i -E 's/^#(ETCDCTL_(ENDPOINTS|CERTS_DIR|LISTEN_METRICS)=)/\\1/' /etc/default/conclave-backup
           systemctl start conclave-backup"""


def production(heading: str) -> list[str]:
    return blocks("production.md", heading)


class Site:
    """Three members, a spare, and a workstation that also runs Prometheus and the backup agent."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.packages = folder / "packages"
        self.members = [Machine(folder, f"m{number}", number) for number in (1, 2, 3)]
        self.spare, self.admin = Machine(folder, "m4", 4), Machine(folder, "admin", 9)

    def install(self, machine: Machine, pattern: str) -> None:
        machine.boot()
        for package in self.packages.glob(pattern):
            shutil.copy(package, machine.root / "root")
        machine.run("dpkg --force-unsafe-io -i *.deb; rm *.deb")

    def copy_member_folder(self, machine: Machine) -> None:
        shutil.copytree(self.admin.root / "root/certs/member", machine.root / "root/member")

    def add_node(self, machine: Machine) -> None:
        self.install(machine, "*.deb")
        self.copy_member_folder(machine)
        machine.run(*production("3. Start the members"))

    def query(self, expression: str) -> list[dict[str, str]]:
        """Returns the labels of the series that Prometheus finds."""
        answer = self.admin.run(f"curl -fsS http://127.0.0.1:9090/api/v1/query --data-urlencode 'query={expression}'")
        return [series["metric"] for series in json.loads(answer)["data"]["result"]]

    def wait_for_series(self, expression: str) -> None:
        wait_until(lambda: self.query(expression), HANG_LIMIT_S, expression, every_s=2)

    def wait_for_alerts(self, *expected: str) -> None:
        """Blocks until these alerts fire, and no other outage alert of the members."""

        def firing() -> set[str]:
            found = self.query(f'ALERTS{{alertstate="firing",job="conclave-etcd",alertname=~"{OUTAGE_ALERTS}"}}')
            return {labels["alertname"].removeprefix("Conclave") for labels in found}

        with contextlib.suppress(TimeoutError):
            wait_until(lambda: firing() == set(expected), LONGEST_ALERT_DELAY_S, "the alerts", every_s=2)
        assert firing() == set(expected), (expected, self.query("ALERTS"))


def deploy(site: Site) -> None:
    admin = site.admin
    site.install(admin, "conclave-tools_*.deb")
    admin.run(*production("1. Create the certificates"))
    for machine in site.members:
        site.add_node(machine)
    exports, status = production("Connect as the administrator")
    admin.write("root/.profile", f"cd\n{exports}")
    admin.wait_for(status)
    assert re.search(r"Authentication: +enabled", admin.run(status))
    admin.run(*production("Add a service"))
    accepted, rejected = production("Verify the deployment")
    admin.run(accepted)
    for command, error in zip(rejected.splitlines(), ("permission denied", "curl: "), strict=True):
        assert error in admin.failure_of(command)


def monitor(site: Site) -> None:
    admin = site.admin
    shutil.copytree(f"{site.members[0].root}{RULES}", f"{admin.root}{RULES}")
    admin.write("root/cases.yml", promtool_cases(RULES))
    admin.run("promtool test rules cases.yml")
    page = (REPOSITORY / "docs/operations/monitoring.md").read_text(encoding="utf-8")
    path, settings = re.findall(r"```yaml\n# (/etc/prometheus/\S+)\n(.*?)```", page, re.DOTALL)[0]
    admin.write(path, settings)
    assert "disabled" in admin.failure_of("systemctl is-enabled conclave-backup")
    admin.run(f"{AGENT}; systemctl start prometheus")
    admin.wait_for("curl -fsS http://127.0.0.1:9090/-/ready")
    site.wait_for_series("sum(up) == 4 and sum(conclave:up) == 3 and sum(conclave:backup_up) == 1")
    for gauge in ("target_size", "voters", "voters_connected"):
        site.wait_for_series(f"count(conclave_cluster_{gauge} == 3) == 3")
    site.wait_for_series(f'absent(ALERTS{{alertname=~"{OUTAGE_ALERTS}"}})')
    admin.wait_for("find /var/backups/conclave -type f -user conclave-backup | grep verified")
    admin.run("systemctl stop conclave-backup")


def add_and_purge_a_spare(site: Site) -> None:
    spare, data = site.spare, site.spare.root / "var/lib/conclave"
    data.mkdir()
    run("mount", "-t", "tmpfs", "data", data)
    site.add_node(spare)
    site.wait_for_series("conclave_cluster_spares == 1 and etcd_server_is_leader == 1")
    spare.run("""mkdir -p /target/var/lib/conclave; touch /var/lib/conclave/kept
                 DPKG_ROOT=/target /var/lib/dpkg/info/conclave-server.postrm purge
                 test -e /var/lib/conclave/kept; test ! -e /target/var/lib/conclave
                 mountpoint /var/lib/conclave; dpkg --purge conclave-server""")
    assert not list(data.iterdir())
    spare.cut_power()
    site.wait_for_series("max(conclave_cluster_spares) == 0")


def revoke_a_client(site: Site) -> None:
    site.admin.run("conclavectl cert revoke app")
    for machine in site.members:
        site.copy_member_folder(machine)
        machine.run(*blocks("security.md", "Update the members"))
    site.admin.failure_of("conclavectl --certs-dir certs/clients/app get orders/1")
    first = site.members[0]
    first.wait_for("journalctl -u conclave -p warning | grep 'it is revoked'")
    assert "ready to serve" in first.run("journalctl -u conclave") and "ready to serve" not in first.run("journalctl -u conclave -p warning")


def lose_one_member(site: Site) -> None:
    site.admin.run("conclavectl cert rotate")
    site.members[2].cut_power()
    assert "m3 does not answer" in site.admin.failure_of("conclavectl cert rotate --clients-updated")
    site.wait_for_alerts("MemberDown", "VotersMissing")
    site.admin.run("conclavectl put orders/2 shipped")


def lose_all_members(site: Site) -> None:
    for machine in site.members:
        machine.cut_power()
    site.wait_for_alerts("MemberDown", "ClusterDown")


def start_one_member(site: Site) -> None:
    site.members[0].boot()
    site.members[0].run("systemctl start conclave")
    site.wait_for_alerts("MemberDown", "NoQuorum")
    site.wait_for_series('ALERTS{alertstate="firing",alertname="ConclaveBackupAgentDown",instance="10.0.0.9:2382"}')


def start_the_other_members(site: Site) -> None:
    for machine in site.members[1:]:
        machine.boot()
    site.admin.wait_for("conclavectl status")
    assert site.admin.run("conclavectl get orders/ --prefix --print-value-only").split() == ["paid", "shipped"]
    site.admin.run(AGENT)
    site.wait_for_series(f'absent(ALERTS{{alertname=~"{OUTAGE_ALERTS}"}})')
    for machine in site.members:
        state = machine.run("systemctl show conclave -p NRestarts -p ActiveState -p StatusText")
        assert set(state.splitlines()) == {"NRestarts=0", "ActiveState=active", "StatusText="}, state


def restore_from_the_last_member(site: Site) -> None:
    survivor, *lost = site.members
    site.admin.run("conclavectl endpoint health")  # every member now has every write
    for machine in lost:
        machine.cut_power()
    steps = restore_steps("$(echo /var/lib/conclave/data.old-*)", ["10.0.0.1"])
    survivor.run(steps["move_aside"])
    assert ": 2 keys" in survivor.run(steps["dry_run"])
    survivor.run(steps["list_machines"] + steps["name_source"] + steps["start"])
    site.admin.wait_for("ETCDCTL_ENDPOINTS=https://10.0.0.1:2379 " + steps["check"].strip())
    survivor.run(steps["clean_up"])
    assert site.admin.run("conclavectl get orders/ --prefix --print-value-only").split() == ["paid", "shipped"]


def omit_the_data_from_a_configuration_file(site: Site) -> None:
    machine = site.members[0]
    machine.write("/etc/conclave.yaml", "name: m1\n")
    machine.write("/etc/default/conclave", "ETCD_CONFIG_FILE=/etc/conclave.yaml\n")
    machine.failure_of("systemctl restart conclave")
    machine.wait_for("journalctl -u conclave -p err | grep 'data-dir: /var/lib/conclave/data'")


def run_steps(folder: pathlib.Path) -> None:
    create_network()
    site = Site(folder)
    machines = [*site.members, site.spare, site.admin]
    try:
        for step in (
            deploy,
            monitor,
            add_and_purge_a_spare,
            revoke_a_client,
            lose_one_member,
            lose_all_members,
            start_one_member,
            start_the_other_members,
            restore_from_the_last_member,
            omit_the_data_from_a_configuration_file,
        ):
            began = time.monotonic()
            step(site)
            print(f"{step.__name__}: ok in {time.monotonic() - began:.0f} s", flush=True)
    except Exception:
        for machine in machines:
            with contextlib.suppress(AssertionError):  # The machine may be off.
                print(machine.run("journalctl -n 25 -u conclave -u prometheus -u conclave-backup"), flush=True)
        raise
    finally:
        for machine in machines:
            machine.cut_power()


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--packages", metavar="FOLDER", help="use these Debian packages instead of running cpack")


def main(options: argparse.Namespace) -> int:
    if subprocess.run([*ISOLATED, "true"], check=False).returncode != 0 or not all(os.access(each, os.W_OK) for each in own_cgroups()):
        print("SKIPPED: production_systemd: needs root, with the right to create namespaces and cgroups")
        return SKIPPED
    with tempfile.TemporaryDirectory(prefix="conclave-systemd-") as folder:
        packages = pathlib.Path(folder, "packages")
        if options.packages:
            packages.mkdir()
            for name in ("server", "tools"):
                shutil.copy(next(pathlib.Path(options.packages).glob(f"conclave-{name}_*.deb")), packages)
        else:
            run(
                "cpack",
                "--config",
                f"{BUILD}/CPackConfig.cmake",
                "-B",
                packages,
                "-D",
                "CPACK_COMPONENTS_ALL=server;tools",
                "-D",
                "CPACK_DEBIAN_COMPRESSION_TYPE=none",
            )
        needed = {each.split()[0] for package in packages.glob("*.deb") for each in run("dpkg-deb", "-f", package, "Depends").split(",")}
        ensure_base(needed | {"systemd-sysv", "dbus", "curl", "prometheus"})
        return subprocess.run(
            [*ISOLATED, sys.executable, "-m", __name__, folder], check=False, env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}
        ).returncode


if __name__ == "__main__":
    run_steps(pathlib.Path(sys.argv[1]))
