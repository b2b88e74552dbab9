"""Changes that an operator makes while clients work: a member is replaced by an empty one, or goes on as another version."""

import contextlib
import itertools
import shutil
import time
from typing import Any, Sequence

from cluster import HANG_LIMIT_S, Binary, Member
from cluster.production import ProductionMember

from chaos.store import NoAnswer, ask, ask_any, encoded

CHANGED_WITHIN_S = HANG_LIMIT_S
CHANGE_TAKES_MAX_S = 5.0
COLD_START_S = 5.0  # to start, and for two elections with the default timeout of 1 to 2 s


def _listed(others: Sequence[Member]) -> list[dict[str, Any]]:
    """The members as the cluster knows them; raises NoAnswer."""
    failure = NoAnswer("no other member")
    for other in others:
        try:
            return list(ask(other.client_address, "cluster/member/list")["members"])
        except NoAnswer as error:
            failure = error
    raise failure


def _change(others: Sequence[Member], peer_url: str, wanted: bool) -> None:
    """Until the cluster has, or has not, a member at this URL. It may refuse for a while after a change or an election, and an
    answer may be lost, so it is asked again."""
    deadline = time.monotonic() + CHANGED_WITHIN_S
    refusal = ""
    for attempt in range(1_000_000):
        try:
            found = [member["ID"] for member in _listed(others) if peer_url in member["peerURLs"]]
            if bool(found) == wanted:
                return
            address = others[attempt % len(others)].client_address
            if wanted:
                ask(address, "cluster/member/add", CHANGE_TAKES_MAX_S, peerURLs=[peer_url])
            else:
                ask(address, "cluster/member/remove", CHANGE_TAKES_MAX_S, ID=found[0])
        except NoAnswer as error:
            refusal = str(error)
            time.sleep(0.1)
        if time.monotonic() > deadline:
            raise TimeoutError(f"{peer_url} not {'added' if wanted else 'removed'} within {CHANGED_WITHIN_S:g} s: {refusal}")


def _wait_until_it_takes_part(member: Member) -> None:
    deadline = time.monotonic() + CHANGED_WITHIN_S
    while time.monotonic() < deadline:
        with contextlib.suppress(NoAnswer):
            if ask(member.client_address, "maintenance/status").get("leader", "0") != "0":
                return
        time.sleep(0.1)
    raise TimeoutError(f"{member.name} has found no leader within {CHANGED_WITHIN_S:g} s of its start without data")


def wait_for_election(members: Sequence[Member]) -> None:
    """Blocks until a member knows a leader, for at most COLD_START_S. Members that start together wait for a whole election
    timeout, so a correct cluster can need more than the default recovery time."""
    deadline = time.monotonic() + COLD_START_S
    for member in itertools.cycle(members):
        with contextlib.suppress(NoAnswer):
            if ask(member.client_address, "maintenance/status", 0.5).get("leader", "0") != "0":
                return
        if time.monotonic() > deadline:
            return
        time.sleep(0.05)


def replace(member: Member, others: Sequence[Member]) -> None:
    """As for a machine that is lost: removed, and added again without data. With --join, the cluster does both by itself."""
    if isinstance(member, ProductionMember):
        member.kill()
        shutil.rmtree(member.data_dir)
        member.start()
        member.wait_healthy()
        return
    _change(others, member.peer_url, wanted=False)
    member.kill()
    shutil.rmtree(member.data_dir)
    _change(others, member.peer_url, wanted=True)
    member.cluster_flags = [
        "--initial-cluster=" + ",".join(f"{one.name}={one.peer_url}" for one in (*others, member)),
        "--initial-cluster-state=existing",
        *(flag for flag in member.cluster_flags if not flag.startswith(("--initial-cluster=", "--initial-cluster-state="))),
    ]
    member.start()
    _wait_until_it_takes_part(member)


def exchange(member: Member, versions: Sequence[Binary]) -> None:
    """Stops the member and starts it as the other one of two versions."""
    member.terminate()
    member.binary = versions[member.binary == versions[0]]
    member.start()


def compact(members: Sequence[Member], revision_max: int | None) -> None:
    """Compacts the store's history at its current revision, or at `revision_max`. Does nothing if the cluster does not answer."""
    addresses = [member.client_address for member in members]
    with contextlib.suppress(NoAnswer):  # also if that revision is compacted already
        current = int(ask_any(addresses, "kv/range", 0, key=encoded("any"), count_only=True)["header"]["revision"])
        ask_any(addresses, "kv/compaction", 0, revision=current if revision_max is None else revision_max)
