"""What operators do to a cluster, with the commands of docs/operations. Each step leaves the cluster healthy."""

import pathlib
import re
import shutil
import time
from collections.abc import Callable

from e2e.faults.lifetime.admin import Done
from e2e.faults.lifetime.checker import Rollback
from e2e.faults.lifetime.life import Life
from e2e.faults.lifetime.machines import Machine
from e2e.faults.lifetime.users.elections import HAND_OVER_EVERY_S
from e2e.faults.lifetime.users.user import USER
from e2e.faults.lifetime.users.zookeeper_client import SESSION_TIMEOUT_S
from e2e.support.values import store_files

LOST_WORK_S = 2 * HAND_OVER_EVERY_S + 1  # so that a rollback also undoes an election
FULL_DISK_S = 8.0


def _any_member(life: Life) -> Machine:
    return life.dice.pick([*life.fleet.voters, life.fleet.replica])


def _shuffled(life: Life, machines: list[Machine]) -> list[Machine]:
    return life.dice.some(machines, len(machines))


def _fail(life: Life, machine: Machine) -> None:
    life.trial.happened(f"  {machine.node_name} is switched off")
    life.admin.switch_off(machine)
    life.admin.expect_finding("members", machine)


# ---- Machines ----


def wipe(life: Life) -> None:
    """A member loses its disk, and returns empty."""
    machine = _any_member(life)
    _fail(life, machine)
    machine.discard_data()
    life.admin.start(machine)
    life.admin.wait_ready(machine)


def replace(life: Life) -> None:
    """A machine with another name and address takes the place of a dead member."""
    admin, machine = life.admin, _any_member(life)
    _fail(life, machine)
    dead = machine.node_name
    machine.discard_data()
    machine.generation += 1
    life.fleet.give_new_address(machine)
    admin.start(machine)
    others = [voter for voter in life.fleet.voters if voter is not machine]
    admin.repeat("member", "remove", dead, via=others, until=lambda done: done.status == 0 or dead not in admin.nodes(others))
    admin.wait_ready(machine)


def renumber(life: Life) -> None:
    """One member or all get new addresses."""
    everybody = life.fleet.switched_on()
    moved = everybody if life.dice.chance(0.3) else [_any_member(life)]
    life.trial.happened(f"  new addresses for {' and '.join(machine.node_name for machine in moved)}")
    for machine in moved:
        life.admin.stop(machine)
    for machine in moved:
        life.fleet.give_new_address(machine)
    life.admin.start(*moved)
    life.admin.wait_members()


def clone(life: Life) -> None:
    """A copy of a member's disk is started on another machine."""
    admin, original, copy = life.admin, life.dice.pick(life.fleet.voters), life.fleet.clone
    life.trial.happened(f"  {copy.name} is a copy of {original.node_name}")
    admin.stop(original)
    shutil.copytree(original.data_dir, copy.data_dir)
    admin.start(original)
    admin.wait_ready(original)
    admin.start(copy)

    def waits_as_copy() -> bool:
        status, reason = copy.request("/readyz")
        assert status != 200, f"a copy of {original.node_name} serves clients beside the original"
        return "is a copy of member" in reason

    admin.until(waits_as_copy, f"{copy.name} to find out that it is a copy")
    admin.expect_finding("members", copy)
    admin.stop(copy)
    copy.discard_data()


def resize(life: Life) -> None:
    """The cluster grows from three voters to five, or shrinks again."""
    admin, fleet = life.admin, life.fleet
    if len(fleet.voters) == 3:
        fleet.set_voters([*fleet.voters, *fleet.extras])
        admin.start(*fleet.extras)
        admin.repeat("cluster", "resize", "5", "--wait", via=fleet.voters[:3])
        return
    names, staying = [machine.node_name for machine in fleet.extras], fleet.voters[:3]
    admin.repeat("cluster", "resize", "3", f"--remove={','.join(names)}", via=staying)
    admin.until(lambda: all(node["role"] == "spare" for name, node in admin.nodes(staying).items() if name in names), f"the removal of {names}", 0.5)
    for machine in fleet.extras:
        admin.stop(machine)
        machine.discard_data()
    fleet.set_voters(staying)


def upgrade(life: Life) -> None:
    """The members get the new release one at a time, and the backup agent after them."""
    admin, fleet = life.admin, life.fleet
    fleet.install(life.trial.server)
    for number, machine in enumerate(_shuffled(life, fleet.switched_on())):
        machine.binary = life.trial.server
        admin.restart(machine)
        admin.repeat("status")
        if number == 0:
            admin.expect_finding("versions")
    admin.wait_calm()
    life.archive.upgrade()


# ---- Certificates ----


def _update_members(life: Life, expects_finding: bool) -> None:
    """Copies the members' folder to all machines. doctor must report the last member until it has the files too."""
    last = _any_member(life)
    for machine in life.fleet.members:
        if machine is not last:
            life.fleet.update_certificates(machine)
    if expects_finding:
        life.admin.expect_finding("trust", last)
    life.fleet.update_certificates(last)


def rotate(life: Life) -> None:
    """Both CAs are rotated."""
    admin, folder, checked = life.admin, f"--dir={life.fleet.certs}", life.dice.pick(range(3))
    for step in range(3):
        admin.repeat("cert", "rotate", folder, *(("--clients-updated",) if step else ()))
        life.reload_certificates()
        _update_members(life, step == checked)
    admin.repeat("cert", "rotate", folder, "--clients-updated")


def revoke(life: Life) -> None:
    """The users' certificate has leaked, so it is replaced and revoked, and the members restart."""
    admin, fleet = life.admin, life.fleet
    leaked = pathlib.Path(fleet.directory, "leaked")
    shutil.copytree(fleet.certs / "clients" / USER, leaked, dirs_exist_ok=True)
    admin.must("cert", "client", USER, f"--dir={fleet.certs}")
    admin.must("cert", "revoke", USER, "--keep-current", f"--dir={fleet.certs}")
    _update_members(life, True)
    for machine in _shuffled(life, fleet.switched_on()):
        admin.restart(machine)
    admin.wait_calm()
    for machine in fleet.switched_on():
        admin.repeat("get", "ledger/", f"--certs-dir={leaked}", "--command-timeout=2s", via=[machine], until=_is_rejected)


def _is_rejected(done: Done) -> bool:
    assert done.status != 0, "a member accepted a revoked certificate"
    return "rejected the client certificate" in done.output


# ---- Disks ----


def fill_disk(life: Life) -> None:
    """Another program fills a voter's disk, and is removed."""
    admin, machine, began_s = life.admin, life.dice.pick(life.fleet.voters), life.trial.clock()
    life.trial.happened(f"  the disk of {machine.node_name} is full")
    admin.faults.fill_disk(machine)
    admin.expect_finding("disk", machine)
    admin.sleep(FULL_DISK_S)
    admin.faults.fill_disk(None)
    admin.repeat("endpoint", "health")
    life.full_disks.append((began_s, life.trial.clock()))


def damage(life: Life) -> None:
    """An old value rots in a file of a member, which must repair it."""
    admin, machine = life.admin, _any_member(life)
    key = life.dice.pick(sorted(life.ledger.cold))
    life.trial.happened(f"  {key} rots on {machine.node_name}")
    admin.wait_calm()  # a crash would clear the report of the repair before doctor has seen it
    admin.stop(machine)
    damaged = 0
    for path in store_files(machine, "*.*"):
        content = pathlib.Path(path).read_bytes()
        for found in re.finditer(re.escape(life.ledger.cold[key][20:60]), content):
            with open(path, "r+b") as file:
                file.seek(found.start())
                damaged += file.write(bytes([content[found.start()] ^ 1]))
    assert damaged, f"no file of {machine.name} holds {key}"
    admin.start(machine)
    life.ledger.read_through(machine.client_address)
    admin.until(
        lambda: re.search(r"^conclave_scrub_passes_total [1-9]", machine.request("/metrics")[1], re.MULTILINE),
        "the scrubber, which finds the copy in the history",
    )
    admin.expect_finding("files", machine)
    life.resume_faults()
    admin.restart(machine)  # doctor's remedy


# ---- Disasters ----


def _wait_for_old_leases(life: Life) -> None:
    """Lets the locks of the old cluster run out, as the manual asks before the start of a new one."""
    life.admin.sleep(SESSION_TIMEOUT_S)


def _restart_replica_if_lost(life: Life) -> None:
    """A replica finds the new cluster by itself, unless no address of the --join that it runs with is left."""
    replica = life.fleet.replica
    if not any(voter.peer_address in replica.running_join for voter in life.fleet.voters):
        life.admin.stop(replica)
        life.admin.start(replica)


def _delete_old_data_of_replica(life: Life) -> None:
    """Deletes the copy of the old cluster's data, as doctor advises."""
    life.admin.wait_calm()
    life.admin.wait_members()
    life.admin.expect_finding("history", life.fleet.replica)
    shutil.rmtree(pathlib.Path(life.fleet.replica.data_dir, "removed"))


def _return_with_old_data(life: Life, lost: list[Machine]) -> None:
    """The lost machines boot by themselves, and must not serve. The operator then stops them and discards their data."""
    life.admin.start(*lost)
    life.admin.until(lambda: all("has stopped serving" in machine.request("/readyz")[1] for machine in lost), "the old voters to stay out")
    for machine in lost:
        life.admin.stop(machine)
        machine.discard_data()


def recover(life: Life) -> None:
    """All voters but one are lost until after the recovery, and the survivor lacks their last writes."""
    admin, fleet = life.admin, life.fleet
    survivor = life.dice.pick(fleet.voters[:3])
    lost = [machine for machine in fleet.voters if machine is not survivor]
    life.before_rollback()
    life.trial.happened(f"  only {survivor.node_name} survives")
    kept_until_s = life.trial.clock()
    admin.repeat("get", "ledger/", via=[survivor])
    for machine in [*lost, fleet.replica]:
        fleet.faults.cut(survivor, machine)
    admin.sleep(LOST_WORK_S)
    for machine in lost:
        admin.switch_off(machine)
    life.rollbacks.append(Rollback(kept_until_s, life.trial.clock()))
    fleet.faults.heal()
    admin.expect_finding("quorum")
    status = admin.repeat("cluster", "status", "-w", "json", via=[survivor]).json()
    admin.stop(survivor)
    _wait_for_old_leases(life)
    survivor.set_flag("--recover", f"{status['cluster_id']}:{next(node['id'] for node in status['nodes'] if node['name'] == survivor.node_name)}")
    admin.start(survivor)
    admin.wait_ready(survivor)
    life.after_rollback()
    _return_with_old_data(life, lost)
    life.resume_faults()
    admin.start(*lost)
    _restart_replica_if_lost(life)
    admin.wait_members()
    _delete_old_data_of_replica(life)


def restore(life: Life) -> None:
    """One machine is restored from the archive to a time a few seconds earlier, and the others return later."""
    admin, fleet = life.admin, life.fleet
    life.before_rollback()
    kept_until_s = life.trial.clock()
    life.archive.catch_up()
    point, undone_from_s = int(time.time()) + 1, life.trial.clock() + 2
    admin.sleep(2 + LOST_WORK_S)
    life.archive.catch_up()
    for machine in fleet.voters:
        admin.stop(machine)
    life.rollbacks.append(Rollback(kept_until_s, life.trial.clock(), undone_from_s))
    first, file = fleet.voters[0], pathlib.Path(fleet.directory, "backup.db")
    file.unlink(missing_ok=True)
    admin.must("backup", "restore", admin.archive, "--timeline=latest", f"--time=@{point}", f"--output={file}")
    _wait_for_old_leases(life)
    first.set_flag("--bootstrap-from", file)
    first.set_flag("--join", first.peer_url)
    first.set_flag("--cluster-size", 1)
    first.discard_data()
    admin.start(first)
    admin.wait_ready(first)
    _return_with_old_data(life, fleet.voters[1:])
    first.set_flag("--bootstrap-from", None)
    fleet.set_voters(fleet.voters)
    admin.restart(first)
    life.resume_faults()
    admin.repeat("cluster", "resize", str(len(fleet.voters)), via=[first])
    admin.start(*fleet.voters[1:])
    _restart_replica_if_lost(life)
    admin.wait_members()
    admin.wait_calm()
    life.after_rollback()
    _delete_old_data_of_replica(life)


STEPS: dict[str, Callable[[Life], None]] = {
    step.__name__.replace("_", "-"): step for step in (wipe, replace, renumber, clone, resize, rotate, revoke, fill_disk, damage, recover, restore)
}
