"""The Lock and Election services by gRPC, beside etcdctl's own recipes on the same names."""

from e2e.support.rpc import election_pb, lock_pb
from e2e.compat.differential.steps import Answered, Ask, Await, Call, Case, End, GiveUp, Meant, Run, Silent, Start, call, ctl

SOON_S = 0.3


def lock(name: str, lease: int) -> Ask:
    return Ask(name, "Lock.Lock", lock_pb.LockRequest(name=b"q", lease=lease))


def campaign(name: str, lease: int) -> Ask:
    return Ask(name, "Election.Campaign", election_pb.CampaignRequest(name=b"q", lease=lease, value=name.encode()))


def queued(count: int) -> Run:
    """Waits until the queue has so many keys."""
    return ctl("get q --prefix --keys-only", until=f"(?s)(q/.*){{{count}}}", any_order=True)


def by_leader(method: str, note: str, key: bytes, rev: str, **fields) -> Call:
    """Proclaim or Resign by the owner of this key; `rev` names the variable with its create_revision."""

    def request(variables: dict[str, str]):
        who = election_pb.LeaderKey(name=b"q", key=key, rev=int(variables[rev]), lease=17)
        return getattr(election_pb, f"{method}Request")(leader=who, **fields)

    return Call(f"Election.{method}", request, note)


def leader(note: str) -> Call:
    return Call("Election.Leader", lambda _: election_pb.LeaderRequest(name=b"q"), note)


LEASES = [call("Lease.LeaseGrant", "for the queue", ID=number, TTL=600) for number in (17, 34, 51)]
EVERYTHING = call("KV.Range", "everything", key=b"\0", range_end=b"\0")

CASES = [
    Case(
        "locks",
        [
            *LEASES,
            lock("first", 17),
            Answered("first"),
            EVERYTHING,
            lock("second", 34),
            queued(2),
            Answered("second", SOON_S),
            lock("third", 51),
            queued(3),
            Answered("third", SOON_S),
            EVERYTHING,
            GiveUp("second"),
            ctl("get q --prefix --keys-only", until="(?s)^q/11\\s+q/33\\s*$"),
            call("Lock.Unlock", "the first", key=b"q/11"),
            Answered("third"),
            EVERYTHING,
            call("Lock.Unlock", "a key that is gone", key=b"q/11"),
            call("Lock.Unlock", "no key", key=b""),
            lock("nobody", 99),
            Answered("nobody"),
            call("Lease.LeaseRevoke", "the owner's", ID=51),
            EVERYTHING,
        ],
        via="follower",
    ),
    Case(
        "a lock beside etcdctl's",
        [
            *LEASES,
            Start("etcdctl", "lock q --ttl 600"),
            Await("etcdctl", 1),
            lock("first", 17),
            queued(2),
            Answered("first", SOON_S),
            End("etcdctl"),
            Answered("first"),
            Start("next", "lock q --ttl 600"),
            queued(2),
            Silent("next", 0, SOON_S),
            call("Lock.Unlock", "the first", key=b"q/11"),
            Await("next", 1),
            End("next"),
        ],
    ),
    Case(
        "elections",
        [
            *LEASES,
            leader("nobody leads"),
            campaign("first", 17),
            Answered("first"),
            leader("the first"),
            ctl("get q/11 -w fields", saves={"rev": r'"CreateRevision" : (\d+)'}),
            by_leader("Proclaim", "the first", b"q/11", "rev", value=b"busy"),
            by_leader("Proclaim", "somebody else", b"q/22", "rev", value=b"busy"),
            Call("Election.Proclaim", lambda _: election_pb.ProclaimRequest(value=b"x"), "who"),
            Call("Election.Resign", lambda _: election_pb.ResignRequest(), "who"),
            campaign("second", 34),
            queued(2),
            Answered("second", SOON_S),
            leader("still the first"),
            by_leader("Resign", "the first", b"q/11", "rev"),
            by_leader("Resign", "again", b"q/11", "rev"),
            Meant(Answered("second"), r"leader \{", "the revision is that of the turn", defect=True),
            EVERYTHING,
        ],
        via="follower",
    ),
]
