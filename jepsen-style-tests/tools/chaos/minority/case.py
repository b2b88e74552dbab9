"""Holds one fault on one member of a new cluster, and measures the others."""

import contextlib
import dataclasses
import pathlib
import resource
import secrets
import time
from collections.abc import Iterator, Sequence

from cluster import HANG_LIMIT_S, Binary, Member, MemberFailed, wait_until

from chaos.kinds import KINDS, Hit, Kind
from chaos.leaders import LeaderWatch
from chaos.load import compared
from chaos.minority.probes import KEY, Probes
from chaos.minority.verdict import SESSION_S, Measured
from chaos.programs import Program
from chaos.run import last_words
from chaos.security import ROOT, Security
from chaos.store import Credentials, NoAnswer, ask_any, prefix_range
from chaos.target import Target, started

VOTERS = 3
MIB = 1 << 20
SAMPLE_EVERY_S = 1.0
ROLES = ("follower", "leader")
# With the defaults, a light load would cause neither a log compaction nor a snapshot within minutes.
SHORT_LOG = ("--snapshot-count=200", "--snapshot-catchup-entries=200")


@dataclasses.dataclass(frozen=True)
class Variant:
    """A kind of fault with its strength and direction."""

    kind: Kind
    amount: float = 0.0
    one_way: bool = False
    inbound: bool = False
    ballast_kib: int | None = None  # replaces that of the run


VARIANTS = {
    name: Variant(kind, min(kind.amounts) if name == "slow" else max(kind.amounts))
    for name, kind in KINDS.items()
    if kind.hits != "program" and name not in ("upgrade", "compact")
} | {
    "partition-out": Variant(KINDS["partition"], one_way=True),
    "partition-in": Variant(KINDS["partition"], one_way=True, inbound=True),
    # A large entry silences a slow link, which causes an election. Small entries keep arriving, later and later.
    "slow-queue": Variant(KINDS["slow"], min(KINDS["slow"].amounts), ballast_kib=10),
    "clock-back": Variant(KINDS["clock"], min(KINDS["clock"].amounts)),
}


@dataclasses.dataclass(frozen=True)
class Case:
    """`ctl` and `clients` are the paths of conclavectl and conclave-chaos-clients."""

    fault: str
    role: str
    server: Binary
    ctl: str
    clients: str
    hold_s: float
    ballast_kib: int
    flags: tuple[str, ...]
    keep: bool


def measure(case: Case) -> Measured:
    """Runs the case, on the main thread of a process. Raises MemberFailed or OSError if the cluster does not start."""
    measured = Measured(case.fault, case.role)
    is_conclave = case.server.kind == "conclave"
    security = Security(Credentials(tls=True, user=ROOT, password=secrets.token_hex(16)), production=is_conclave)
    with started(case.server, VOTERS, case.keep, (*(SHORT_LOG if is_conclave else ()), *case.flags), security) as target:
        try:
            _run(case, target, measured)
        except (TimeoutError, MemberFailed, NoAnswer) as error:
            measured.errors.append(str(error))
        measured.text += f", kept in {target.directory}" if case.keep else ""
    return measured


def _leader_of(target: Target) -> str | None:
    with LeaderWatch(target.addresses, time.monotonic) as leaders:
        return wait_until(leaders.now, HANG_LIMIT_S, "a leader")


def _run(case: Case, target: Target, measured: Measured) -> None:
    assert target.faults is not None
    variant, leader = VARIANTS[case.fault], _leader_of(target)
    voters = sorted(target.members[:VOTERS], key=lambda member: bool(member.name == leader) != (case.role == "leader"))
    sick = voters[: 2 if variant.kind.hits == "pair" else 1]
    healthy = [member for member in target.members if member not in sick]
    sources, others = (healthy, sick) if variant.inbound else (sick, healthy)
    hit = Hit(target.faults, sources, others, variant.amount, variant.one_way)
    measured.text, measured.targets = variant.kind.tells(hit), [member.name for member in sick]
    endpoints = dict(zip(target.addresses, target.endpoints, strict=True))
    probes = Probes({member.name: endpoints[member.name] for member in voters if member in healthy}, variant.ballast_kib or case.ballast_kib)
    with _holding_locks(case.ctl, target, voters, measured), probes.running():
        wait_until(probes.all_served, HANG_LIMIT_S, "all operations to succeed before the fault")
        _hold(variant.kind, hit, case.hold_s, healthy, measured)
        measured.gaps = probes.gaps(measured.from_s, measured.to_s)
        measured.logged_mib = probes.logged_bytes(measured.from_s) / MIB
        waits_for_space = variant.kind.fills_disk and sick[0].binary.kind == "conclave"
        must_run = healthy if (variant.kind.ends_member and not waits_for_space) or case.fault == "kill" else target.members
        measured.errors += [last_words(member) for member in must_run if not member.is_running()]
        measured.text += ", and it exited" if variant.kind.fills_disk and not sick[0].is_running() else ""
        target.faults.heal()  # unlike the nemesis, this clears no alarm
        for member in target.members:
            member.wait_healthy()
            ask_any([endpoints[member.name]], "kv/put", HANG_LIMIT_S, key=KEY)
        measured.return_s = time.monotonic() - measured.to_s
    measured.errors += probes.errors.values()
    if (same := compared(case.clients, endpoints))["verdict"] != "PASS":
        measured.errors.append(f"the comparison of the members failed: {same['explanation']}")


def _hold(kind: Kind, hit: Hit, seconds: float, healthy: Sequence[Member], measured: Measured) -> None:
    """Keeps the fault in force, and records the largest sizes of the healthy members."""
    before = {member: _resident_bytes(member) for member in healthy}
    measured.from_s = measured.to_s = time.monotonic()
    kind.begin(hit)
    while measured.to_s < measured.from_s + seconds:
        time.sleep(SAMPLE_EVERY_S)
        if kind.name == "reset":  # it has no duration
            kind.begin(hit)
        for member in healthy:
            with contextlib.suppress(FileNotFoundError):  # a segment was just released
                measured.growth_mib = max(measured.growth_mib, (_resident_bytes(member) - before[member]) / MIB)
                segments = pathlib.Path(member.data_dir).glob("member/wal/*.wal")
                measured.wal_mib = max(measured.wal_mib, sum(path.stat().st_size for path in segments) / MIB)
        measured.to_s = time.monotonic()


def _resident_bytes(member: Member) -> int:
    return int(pathlib.Path(f"/proc/{member.pid}/statm").read_text(encoding="ascii").split()[1]) * resource.getpagesize()


@contextlib.contextmanager
def _holding_locks(ctl: str, target: Target, voters: Sequence[Member], measured: Measured) -> Iterator[None]:
    """Starts a `conclavectl lock` on each voter, and records the locks that are lost when the block ends.

    The client of the first voter is given all endpoints. The others are given their own, and discover the rest."""
    assert target.faults is not None
    holders = {}
    with contextlib.ExitStack() as stack:
        for member in target.members:
            if member is not voters[0]:
                target.faults.cut_clients(member)  # a client chooses its endpoint at random
        for member in voters:
            own = f"https://{target.endpoints[target.members.index(member)]}"
            environment = {**target.environment, **({} if member is voters[0] else {"CONCLAVE_ENDPOINTS": own, "ETCDCTL_ENDPOINTS": own})}
            command = [ctl, "lock", f"--ttl={SESSION_S}s", f"--dial-timeout={HANG_LIMIT_S}s", f"minority/lock/{member.name}"]
            holder = holders[member.name] = Program(f"holder-{member.name}", command, environment, target.directory, time.monotonic)
            stack.callback(holder.kill)
            holder.start()
            wait_until(lambda: all(one.lines for one in holders.values()), HANG_LIMIT_S, f"a lock through {member.name}")
            target.faults.heal()
        yield
        for name, holder in holders.items():
            keys = ask_any(target.endpoints, "kv/range", HANG_LIMIT_S, **prefix_range(f"minority/lock/{name}/")).get("kvs")
            if not keys or not holder.is_running():
                measured.errors.append(f"the client that started on {name} lost its session: {' '.join(text for _, text in holder.errors[-3:])}")
