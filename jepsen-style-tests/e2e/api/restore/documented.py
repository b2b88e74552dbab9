"""Runs the commands of the manual's pages on deployment, membership, upgrades, backups, deleted keys and static clusters.

The machines are simulated (machines.py), and an upgrade restarts the same program. Run the test as root to check file ownership too.

    python3 -m e2e restore_documented
"""

import json
import re
import shutil
import tempfile
from pathlib import Path

from cluster import HANG_LIMIT_S, wait_until
from cluster.steady import LONG_ELECTION_TIMEOUT
from e2e import REPOSITORY
from e2e.api.restore.machines import DATA_DIR, SERVICE_UID, STATE_DIR, Machine, Site
from e2e.support.manual import blocks, restore_steps

REFERENCE = "../reference/backup.md"
STATIC = "../reference/static-clusters.md"
MOVE_ASIDE = restore_steps("", [])["move_aside"]
ALL_ORDERS = "conclavectl get orders/ --prefix"
ORDERS = "orders/1\npaid\norders/2 b\ntwo lines\n\n\n"


def production(heading: str) -> str:
    return blocks("production.md", heading)[0]


def reference(heading: str) -> str:
    return blocks(REFERENCE, heading)[0]


def header(machine: Machine) -> dict:
    """Returns the cluster ID and the revision of a linearizable read."""
    return json.loads(machine.run("conclavectl get orders/1 -w json"))["header"]


def expect_cluster_of_three(machines: list[Machine]) -> None:
    for machine in machines:
        machine.wait_ready()
        endpoint = f" --endpoints https://{machine.address}:2379"
        assert machine.run(ALL_ORDERS + endpoint) == ORDERS
        members = json.loads(machine.run("conclavectl member list -w json" + endpoint))["members"]
        assert len(members) == 3, members


def expect_exit(machine: Machine, message: str) -> None:
    wait_until(lambda: not machine.is_running() or machine.is_healthy(), HANG_LIMIT_S, "the member to exit")
    assert not machine.is_running() and machine.exit_status == 1 and message in machine.log(), machine.log()


def move_leader(machine: Machine, target: Machine) -> None:
    """Retries until the target leads. A member that has just joined cannot lead before the leader has made it a voter."""
    command = f"conclavectl move-leader {target.name}"
    wait_until(lambda: machine.shell(command).returncode == 0, HANG_LIMIT_S, f"{target.name} to lead", every_s=0.25)


def pages_use_the_data_directory_of_the_unit() -> None:
    found = [
        (page.name, path)
        for page in [REPOSITORY / "README.md", *(REPOSITORY / "docs").rglob("*.md")]
        for path in re.findall(rf"data-dir(?: |=|: )({STATE_DIR}[\w/.-]*)", page.read_text(encoding="utf-8"))
    ]
    assert found and all(path == DATA_DIR for _, path in found), found


def a_single_member_is_restored(site: Site) -> None:
    with site.machines(1) as (machine,):
        machine.run("systemctl start conclave\nconclavectl put orders/1 paid")
        machine.run(reference("Save a snapshot") + "conclavectl del orders/1")
        machine.run(MOVE_ASIDE + reference("Restore a single member"))
        assert machine.run(ALL_ORDERS) == "orders/1\npaid\n"
        assert f"--peer-urls={machine.peer_url}" in machine.log(), machine.log()


def a_restore_one_level_too_high_is_noticed(site: Site) -> None:
    wrong = reference("Restore a single member").replace(DATA_DIR, STATE_DIR).replace("systemctl start", "systemctl start --no-block")
    with site.machines(1) as (machine,):
        machine.run(wrong)
        expect_exit(machine, "cannot start an empty cluster")
    with site.machines(1) as (machine,):
        # Without the chown, the service's user cannot look into what root has restored.
        machine.run(f"mkdir {STATE_DIR}\nchown {SERVICE_UID} {STATE_DIR}\n" + re.sub(r"chown.*\n", "", wrong))
        expect_exit(machine, "cannot start an empty cluster")


def the_examples_of_the_settings_file_form_a_cluster(site: Site) -> None:
    settings = (REPOSITORY / "packaging/debian/conclave.default").read_text(encoding="utf-8")
    examples = "".join(re.findall(r"^#(ETCD_(?:NAME|LISTEN_PEER_URLS|INITIAL_\w+)=.*\n)", settings, re.MULTILINE))
    with site.machines(3) as machines:
        for machine in machines:
            own = examples.replace("NAME=m1", f"NAME={machine.name}").replace("URLS=http://10.0.0.1", f"URLS=http://{machine.address}")
            machine.run(f"cat >> /etc/default/conclave <<END\n{own}END\nsystemctl start --no-block conclave")
        for machine in machines:
            machine.wait_ready()
        members = json.loads(machines[0].run("conclavectl member list -w json"))["members"]
        assert sorted(member["name"] for member in members) == ["m1", "m2", "m3"], members


def wait_voting(machines: list[Machine]) -> None:
    for machine in machines:
        command = f"curl -fsS http://{machine.address}:2381/readyz"
        try:
            wait_until(lambda: machine.shell(command).returncode == 0, HANG_LIMIT_S, f"{machine.name} to vote", every_s=0.25)  # noqa: B023
        except TimeoutError as error:
            raise machine.failure(str(error)) from None


def three_steps_deploy_a_secure_cluster(site: Site, machines: list[Machine]) -> None:
    first = machines[0]
    first.run(production("1. Create the certificates"))
    for machine in reversed(machines):
        machine.cluster_flags = [LONG_ELECTION_TIMEOUT]
        machine.run(production("2. Copy them to each machine") + production("3. Start the members"))
    wait_voting(machines)
    site.exports, status = blocks("production.md", "Connect as the administrator")
    assert re.search(r"Authentication: +enabled", first.run(status))
    first.run(production("Add a service"))
    accepted, rejected = blocks("production.md", "Verify the deployment")
    first.run(accepted)
    outside_the_role, without_certificate = rejected.splitlines()
    assert "permission denied" in first.shell(outside_the_role).stderr
    assert first.shell(without_certificate).returncode != 0
    first.run(without_certificate.replace("curl", "curl --cert certs/clients/app/tls.crt --key certs/clients/app/tls.key"))
    first.run(r"printf 'two lines\n\n' | conclavectl put 'orders/2 b'")
    expect_cluster_of_three(machines)


def members_are_upgraded_one_by_one(_: Site, machines: list[Machine]) -> None:
    prepare, install, wait = blocks("upgrading.md", "Rolling upgrade")
    machines[0].run(prepare)
    for machine in machines:
        machine.run(install + wait)
    expect_cluster_of_three(machines)


def the_scheduled_backup_replaces_old_ones(_: Site, machines: list[Machine]) -> None:
    machine = machines[0]
    machine.run("cp -r certs/clients/root /etc/conclave\nmkdir -p /var/backups/conclave\ntouch -d '8 days ago' /var/backups/conclave/old.db.gz")
    machine.run(reference("Schedule backups"))
    (saved,) = machine.path("/var/backups/conclave").iterdir()
    machine.run(f"gzip -dc /var/backups/conclave/{saved.name} > backup.db")


def deleted_keys_are_copied_back(_: Site, machines: list[Machine]) -> None:
    machine = machines[0]
    undelete = blocks("undelete.md", "Restore deleted keys")[0]
    before = header(machine)["revision"]
    machine.run(
        "conclavectl backup run --to /var/backups/conclave &\ntrap 'kill $!; wait' EXIT\n"
        "until conclavectl backup list /var/backups/conclave | grep ', verified'; do sleep 0.2; done"
    )
    assert machine.run("conclavectl del orders/ --prefix") == "2\n"
    machine.run(undelete.replace("--rev 41", f"--rev {before}"))
    assert machine.run(ALL_ORDERS) == ORDERS

    assert machine.run("conclavectl del orders/ --prefix") == "2\n"
    machine.run(f"conclavectl compaction {header(machine)['revision']}")
    extract, start, undelete = blocks("undelete.md", "If the history is compacted")
    machine.run((extract.replace("41", str(before)) + start).replace("backup.db", "before.db"))
    temporary = "--endpoints https://10.0.0.1:12379"
    wait_until(lambda: machine.shell(f"{ALL_ORDERS} {temporary}").returncode == 0, HANG_LIMIT_S, "the temporary member to serve")
    machine.run(undelete)
    machine.stop_foreground()
    assert machine.run(ALL_ORDERS) == ORDERS


def a_rehearsal_changes_neither_the_cluster_nor_the_archive(_: Site, machines: list[Machine]) -> None:
    machine = machines[0]
    (rehearsal,) = blocks("backup.md", "Rehearse a restore")
    assert len(rehearsal.splitlines()) <= 10
    machine.path("/var/tmp").mkdir()
    files = "find /var/backups/conclave /var/tmp -printf '%p %s\\n' | sort"
    listing, revision = machine.run(files), header(machine)["revision"]
    settings = "set -a\n. /etc/default/conclave\nETCD_WAL_DIR=/var/tmp/wal ETCDCTL_NAMESPACE=other/ CONCLAVE_CONTEXT=production\n"
    output = machine.run(settings + rehearsal)
    assert re.search(r"Authentication: +enabled", output) and output.endswith("orders/1\n\norders/2 b\n\n"), output
    for source in ("backup.db", "/etc/default/conclave"):
        from_file = re.sub(r"conclavectl backup restore .*", f'cp "$(cd - >/dev/null; realpath {source})" backup.db', rehearsal)
        done = machine.shell(from_file)
        assert (done.returncode == 0) == (source == "backup.db") == ("orders/1" in done.stdout), done
    assert machine.run(files) == listing
    assert header(machine)["revision"] == revision


def a_certificate_resets_the_root_password(_: Site, machines: list[Machine]) -> None:
    machine = machines[0]
    machine.run(reference("The root password is lost"), typed="new\nnew\n")
    machine.run("conclavectl --certs-dir certs/clients/app --user root:new user list")


def a_member_without_its_data_rejoins(_: Site, machines: list[Machine]) -> None:
    machines[2].run(blocks("membership.md", "Replace a member")[0])
    wait_voting(machines)
    expect_cluster_of_three(machines)


def a_survivor_recovers_the_cluster(_: Site, machines: list[Machine]) -> None:
    survivor, *lost = machines
    cluster_id = header(survivor)["cluster_id"]
    # A leader without peers would wait for the long election timeout before it stops.
    move_leader(survivor, lost[0])
    for machine in lost:
        machine.kill()
    look_up, restart = blocks(REFERENCE, "Recover in place")
    cluster, member = re.findall(r"^(?:Cluster:|m1) +(\w+)", survivor.run(look_up), re.MULTILINE)
    survivor.run(restart.replace("CLUSTER_ID", cluster).replace("MEMBER_ID", member))
    for machine in lost:
        machine.run(blocks("membership.md", "Replace a member")[0])
    wait_voting(machines)
    expect_cluster_of_three(machines)
    assert header(survivor)["cluster_id"] != cluster_id


def restore(machines: list[Machine], backup: str = "") -> None:
    """Follows backup.md on these machines. The source is `backup`, or else the data of the first one."""
    first = machines[0]
    moved = [machine.run(MOVE_ASIDE) for machine in machines]
    source = f"{STATE_DIR}/" + ("backup" if backup else re.findall(r"data\.old-\d+", moved[0])[0])
    steps = restore_steps(source, [machine.address for machine in machines])
    if backup:
        first.run(steps["copy_backup"].replace("BACKUP", backup))
    assert ": 2 keys" in first.run(steps["dry_run"])
    for machine in machines:
        machine.run(steps["list_machines"])
    settings = first.run("cat /etc/default/conclave")
    # An operator who corrects the list repeats step 3.
    first.run(steps["name_source"] + steps["list_machines"])
    for machine in machines:
        machine.run(steps["start"])
    wait_voting(machines)
    endpoints = ",".join(f"https://{machine.address}:2379" for machine in machines)
    first.run(f"ETCDCTL_ENDPOINTS={endpoints} {steps['check']}{steps['clean_up']}")
    assert first.run("cat /etc/default/conclave") == settings
    assert first.run(ALL_ORDERS) == ORDERS
    first.run(f"rm -r {source}")


def expect_successor(machine: Machine, before: dict[str, int]) -> None:
    after = header(machine)
    assert after["cluster_id"] != before["cluster_id"] and after["revision"] > before["revision"], (before, after)


def one_machine_restores_its_data_and_the_others_return(_: Site, machines: list[Machine]) -> None:
    *lost, survivor = machines
    before = header(survivor)
    for machine in machines:
        machine.kill()
    restore([survivor])
    expect_successor(survivor, before)
    for machine in lost:
        steps = restore_steps("", [survivor.address])
        machine.run(MOVE_ASIDE + steps["list_machines"] + steps["start"])
    survivor.run("conclavectl cluster resize 3")
    wait_voting(machines)
    expect_cluster_of_three(machines)


def backups_are_restored_after_a_total_loss(_: Site, machines: list[Machine]) -> None:
    first = machines[0]
    first.run("echo ETCD_BOOTSTRAP_MEMBER=none >> /etc/default/conclave")
    for backup, remaining in (("backup.db", machines), ("/var/backups/conclave", machines[:2])):
        first.run("conclavectl put orders/3 'not in the backup'")
        before = header(first)
        for machine in machines:
            machine.kill()
            shutil.rmtree(machine.path(DATA_DIR))
        restore(remaining, backup)
        expect_successor(first, before)
        assert header(first)["revision"] < 10**14


def a_static_cluster_is_deployed(site: Site, machines: list[Machine]) -> None:
    first = machines[0]
    first.run(blocks(STATIC, "Create the certificates with OpenSSL")[0])
    for machine in machines:
        # Only the first member can win the first election. After its restart, a stalled machine causes no election.
        machine.cluster_flags = [] if machine is first else [LONG_ELECTION_TIMEOUT]
        own = f"name={machine.name} address={machine.address}"
        machine.run(blocks(STATIC, "Configure and start the members")[0].replace("name=m1 address=10.0.0.1", own))
    for machine in machines:
        machine.wait_ready()
    first.cluster_flags = [LONG_ELECTION_TIMEOUT]
    first.run("systemctl restart conclave")
    site.exports, enable = blocks(STATIC, "Enable authentication")
    first.run(enable, typed="secret\nsecret\n")
    assert re.search(r"Authentication: +enabled", first.run("conclavectl status"))
    first.run("conclavectl put orders/1 paid\n" r"printf 'two lines\n\n' | conclavectl put 'orders/2 b'")
    first.run("conclavectl --endpoints https://10.0.0.1:2379 snapshot save backup.db")
    expect_cluster_of_three(machines)


def a_lost_member_is_replaced(_: Site, machines: list[Machine]) -> None:
    remove, rejoin = blocks(STATIC, "Replace a member")
    machines[2].terminate()
    shutil.rmtree(machines[2].path(DATA_DIR))
    machines[0].run(remove)
    machines[2].run(rejoin)
    expect_cluster_of_three(machines)


def a_survivor_forms_a_new_cluster(_: Site, machines: list[Machine]) -> None:
    survivor, *lost = machines
    cluster_id = header(survivor)["cluster_id"]
    # A leader without peers would wait for the long election timeout before it stops.
    move_leader(survivor, lost[0])
    for machine in lost:
        machine.kill()
    survivor.run(reference("Force a new cluster"))
    rejoin = blocks(STATIC, "Replace a member")[1]
    for machine in lost:
        machine.run(rejoin.replace("m3", machine.name).replace("10.0.0.3", machine.address))
    # Stopping the survivor costs the quorum unless both others are voters, and only a voter can lead.
    for machine in lost:
        move_leader(survivor, machine)
    # This would remove the others again if the setting were still there.
    survivor.run("systemctl restart conclave")
    expect_cluster_of_three(machines)
    assert header(survivor)["cluster_id"] == cluster_id


def a_cluster_is_restored_and_rejects_an_old_member(_: Site, machines: list[Machine]) -> None:
    first, second, old = machines
    first.run("conclavectl put orders/3 'not in the backup'")
    move_leader(first, old)
    before = header(first)
    # The old member keeps leading with a longer log than the restored ones, so it would overwrite theirs.
    for machine in (first, second):
        machine.run(MOVE_ASIDE)
        machine.cluster_flags = []
    commands = reference("Restore a static cluster").replace("UNIX_TIME", first.run("date +%s").strip())
    first.run(commands)
    wait_until(lambda: "wrong cluster" in first.log(), HANG_LIMIT_S, "the restored and the old member to reject each other")
    second.run(commands)
    first.wait_ready()
    old.kill()
    old.run(MOVE_ASIDE + commands)
    expect_cluster_of_three(machines)
    after = header(first)
    assert after["cluster_id"] != before["cluster_id"] and after["revision"] > before["revision"], (before, after)
    for machine in machines:
        assert "--initial-cluster: ignored" not in machine.log(), machine.log()


# Each step continues with the cluster that the previous one has left.
JOIN_STEPS = (
    three_steps_deploy_a_secure_cluster,
    members_are_upgraded_one_by_one,
    the_scheduled_backup_replaces_old_ones,
    deleted_keys_are_copied_back,
    a_rehearsal_changes_neither_the_cluster_nor_the_archive,
    a_certificate_resets_the_root_password,
    a_member_without_its_data_rejoins,
    a_survivor_recovers_the_cluster,
    one_machine_restores_its_data_and_the_others_return,
    backups_are_restored_after_a_total_loss,
)
STATIC_STEPS = (
    a_static_cluster_is_deployed,
    a_lost_member_is_replaced,
    a_survivor_forms_a_new_cluster,
    a_cluster_is_restored_and_rejects_an_old_member,
    one_machine_restores_its_data_and_the_others_return,
)


def main() -> None:
    pages_use_the_data_directory_of_the_unit()
    with tempfile.TemporaryDirectory(prefix="conclave-test-documented-") as directory:
        site = Site(Path(directory))
        for test in (a_single_member_is_restored, a_restore_one_level_too_high_is_noticed, the_examples_of_the_settings_file_form_a_cluster):
            test(site)
            print(f"ok: {test.__name__}", flush=True)
        for steps in (JOIN_STEPS, STATIC_STEPS):
            with site.machines(3) as machines:
                for step in steps:
                    step(site, machines)
                    print(f"ok: {step.__name__}", flush=True)
