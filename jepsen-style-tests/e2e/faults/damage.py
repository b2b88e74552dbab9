"""Overwrites the tables of a member that runs, under load: it must end, and come back with its state made anew.

Of three members one loses its tables in each of --rounds rounds, the leader and a follower in turn. A member whose
write needs a damaged block exits, and says why. Started again it must fetch the state of another member, answer a
linearizable read and apply what the others have applied. So must one that has seen all others move to other addresses
since it began. At the end each acknowledged write is read back through each
member and the stores must be equal by HashKV. Then, with --alone, the same of a member by itself: its log is whole, so
that it needs nobody.

Value files are then corrupted, truncated and removed: once each in a cluster of three, and with --alone once each in a
single member. A corrupt value is repaired in place if there is a peer. Otherwise the store is rebuilt.

    conclave-chaos run --scenario damage --rounds 6 --alone
"""

import os
import shutil
from typing import Any, Callable

import grpc

from chaos.trial import Trial
from cluster import HANG_LIMIT_S, Cluster, Member, wait_until
from cluster.cluster import member_id
from cluster.member import HOST
from cluster.ports import reserve_ports
from e2e.support import rpc
from e2e.support.crash_load import CrashTest, now_us
from e2e.support.repair_log import FROM_LOG, FROM_PEER, said
from e2e.support.values import Values, store_files, value_files

# Logs that are let go soon, so that they do not hold the whole state.
SHORT_LOGS = ("--snapshot-count=500", "--snapshot-catchup-entries=100")
VERY_SHORT_LOGS = ("--snapshot-count=20", "--snapshot-catchup-entries=10")
WRITES_BEFORE_DAMAGE = 3000
FOOTER_BYTES = 48
VALUE_KEYS = range(100)


def tables(member: Member) -> list[str]:
    return store_files(member, "*.ldb")


def spoil(path: str) -> None:
    """Overwrites a table except its footer, which is read when it is opened.

    A member would repair scattered errors in place, from its peers' values, and might never exit.
    """
    try:
        with open(path, "r+b", buffering=0) as table:
            table.write(b"\xaa" * (os.fstat(table.fileno()).st_size - FOOTER_BYTES))
    except FileNotFoundError:
        pass  # compacted away meanwhile


def read_everything(member: Member) -> None:
    """From the member's own state; it may well end meanwhile."""
    try:
        with rpc.Connection(member.client_address) as connection:
            connection.call("KV.Range", key=b"\0", range_end=b"\0", serializable=True)
    except grpc.RpcError:
        pass


def compare_everything(member: Member) -> None:
    """Sends a write that reads all keys. Unlike a list, a committed write cannot fail on one member, which exits instead."""
    try:
        with rpc.Connection(member.client_address) as connection:
            connection.call("KV.Txn", compare=[{"key": b"\0", "range_end": b"\0", "target": "VERSION", "result": "GREATER", "version": 0}],
                            success=[{"request_delete_range": {"key": b"no such key"}}])
    except grpc.RpcError:
        pass


def expect_said(member: Member, words: str) -> None:
    assert said(member, words), f"{member.name} does not say {words!r}:\n{member.log_tail()}"


def damage(member: Member) -> None:
    """The member's tables go bad, and it has noticed: it is gone."""
    wait_until(lambda: tables(member), HANG_LIMIT_S, f"a table of {member.name}")

    def ended() -> bool:
        for path in tables(member):
            spoil(path)
        compare_everything(member)
        return not member.is_running()
    wait_until(ended, HANG_LIMIT_S, f"the end of {member.name}")
    member.kill()
    expect_said(member, "Corruption: ")


def flip_first_byte(path: str) -> None:
    """Corrupts one value of a value file, and leaves its index intact."""
    with open(path, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, 0)[0] ^ 1]), 0)


def cut_in_half(path: str) -> None:
    os.truncate(path, os.path.getsize(path) // 2)


# Each way to damage a value file, and the error that the member must log.
VALUE_DAMAGE: tuple[tuple[Callable[[str], None], str], ...] = (
    (flip_first_byte, ".values: checksum mismatch in the value"), (cut_in_half, ".values is truncated"), (os.remove, ".values is missing"))


def repair_value_file(member: Member, values: Values, harm: Callable[[str], None], error: str, note: str) -> None:
    """Damages the member's value files, and checks that the member reports it and recovers every value."""
    status = member.terminate()  # flushes the values, and stops the garbage collector from replacing files
    assert status == 0, f"exit status {status} of {member.name} after SIGTERM"
    assert value_files(member), f"{member.name} has no value file"
    for path in value_files(member):  # all, because one of them may be a replaced file that is never read again
        harm(path)
    os.remove(member.log_path)
    member.start()

    def noticed() -> bool:
        read_everything(member)
        return said(member, error)
    wait_until(noticed, HANG_LIMIT_S, f"{member.name} to log {error!r}")

    def repairs_or_exits() -> bool:
        read_everything(member)
        return said(member, note) or not member.is_running()
    # A member without peers exits when a read finds the damage.
    wait_until(repairs_or_exits, HANG_LIMIT_S, f"{member.name} to exit or to begin the repair")
    if not member.is_running():
        member.start()
    member.wait_healthy()
    expect_said(member, note)
    values.expect_at(member)
    print(f"{member.name} logged {error!r} and recovered all values", flush=True)


class DamageTest(CrashTest):
    """Rounds of damage over one cluster with its load."""

    def await_writes(self, count: int) -> None:
        self._await_writes(now_us(), count)

    def damage_one(self, label: str, member: Member, note: str) -> None:
        """Ends with the member well again."""
        self.await_writes(WRITES_BEFORE_DAMAGE)
        began = now_us()
        damage(member)
        member.start()
        member.wait_healthy()
        expect_said(member, note)
        self.await_writes(1)
        resumed = now_us()
        self._await_rejoined(member)
        assert member.metric("conclave_store_repairs_total") >= 1, f"the metrics of {member.name} do not show the repair"
        self._report(label, f"tables of {member.name} damaged", began, resumed)


def follower(cluster: Cluster) -> Member:
    leader = cluster.leader()
    return next(member for member in cluster.members if member is not leader)


def one_of_three(cluster: Cluster, test: DamageTest, rounds: int) -> None:
    for i in range(rounds):
        member = cluster.leader() if i % 2 == 0 else follower(cluster)
        test.damage_one(f"damage {i + 1}/{rounds}", member, FROM_PEER)


def move(cluster: Cluster, member: Member, port: int) -> None:
    """The member goes to another peer address, as its operator would do it."""
    leader = cluster.leader()
    with rpc.Connection(leader.client_address) as connection:
        connection.call_until_served("Cluster.MemberUpdate", ID=member_id(member.peer_url), peerURLs=[f"http://{HOST}:{port}"])
    member.terminate()
    member.listen_peer_port = port
    member.start()
    member.wait_healthy()


def away_during_a_move(cluster: Cluster, member: Member, moved: Member, leader: Member, port: int) -> None:
    """The member loses its state while another moves: what it knew last is wrong, the state that it fetches is right."""
    member.kill()
    move(cluster, moved, port)
    cluster.move_leader(leader)
    shutil.rmtree(os.path.join(member.data_dir, "member", "db"))
    os.remove(member.log_path)
    member.start()
    member.wait_healthy()
    wait_until(lambda: said(member, f"connected to member {member_id(moved.peer_url):x}"), HANG_LIMIT_S,
               f"{member.name} to find {moved.name}")


def after_a_move(cluster: Cluster, test: DamageTest, _rounds: int) -> None:
    """The state is lost of a member that saw all others move, in entries which its log has let go since."""
    member, *others = cluster.members
    ports = reserve_ports(len(others) + 1)
    for other, port in zip(others, ports):
        move(cluster, other, port.number)
    test.damage_one("after a move", member, FROM_PEER)
    away_during_a_move(cluster, member, others[0], others[1], ports[-1].number)
    for port in ports:
        port.release()


def alone(cluster: Cluster, test: DamageTest, _rounds: int) -> None:
    """Once: its log is cut when its state has been made from it."""
    test.await_writes(WRITES_BEFORE_DAMAGE)
    member = cluster.members[0]
    member.terminate()  # which makes tables of all that it has
    member.start()
    member.wait_healthy()
    test.damage_one("alone", member, FROM_LOG)


def value_files_of_three(trial: Trial) -> None:
    """Damages a value file of each member in another way. There is no load, or a snapshot would replace the file unread."""
    with trial.watched(Cluster(trial.server, 3, trial.keep, VERY_SHORT_LOGS)) as cluster:
        values = Values(trial.seed)
        values.put(cluster.leader(), VALUE_KEYS)
        for member, (harm, error) in zip(cluster.members, VALUE_DAMAGE, strict=True):
            values.expect_at(member)
            repair_value_file(member, values, harm, error, "repaired corrupt data" if harm is flip_first_byte else FROM_PEER)
        trial.compare({member.name: member.client_address for member in cluster.members})
    trial.check("a member with a damaged value file is repaired from its peers", True, "", len(VALUE_DAMAGE), "files")  # else it has raised


def value_files_alone(trial: Trial) -> None:
    """Damages a value file of a single member in each way. Each needs a new member, because a repair truncates the log."""
    for harm, error in VALUE_DAMAGE:
        with trial.watched(Cluster(trial.server, 1, trial.keep)) as cluster:
            values = Values(trial.seed)
            values.put(cluster.members[0], VALUE_KEYS)
            repair_value_file(cluster.members[0], values, harm, error, FROM_LOG)
    trial.check("a single member rebuilds a damaged value file from its log", True, "", len(VALUE_DAMAGE), "files")  # else it has raised


def hold(trial: Trial, members: int, flags: tuple[str, ...], rounds: Callable[[Cluster, DamageTest, int], None]) -> None:
    with trial.watched(Cluster(trial.server, members, trial.keep, flags)) as cluster:
        test = DamageTest(cluster, trial.options.load or trial.program("conclave-crash-load"))
        try:
            rounds(cluster, test, trial.options.rounds)
            load = test.judge(trial)
        finally:
            test.close()
    print(f"{members} members: {load['acknowledged']} writes acknowledged; "
          f"{'all read back' if trial.is_well() else 'NOT ALL READ BACK'}", flush=True)


def options(parser: Any) -> None:
    parser.add_argument("--load", help="conclave-crash-load (default: that of this build)")
    parser.add_argument("--rounds", type=int, default=2, help="how often a member's tables are damaged (default 2)")
    parser.add_argument("--alone", action="store_true", help="and once those of a member by itself")


def run(trial: Trial) -> None:
    hold(trial, 3, SHORT_LOGS, one_of_three)
    hold(trial, 3, SHORT_LOGS, after_a_move)
    value_files_of_three(trial)
    if trial.options.alone:
        hold(trial, 1, (), alone)
        value_files_alone(trial)
