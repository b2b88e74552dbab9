"""Sends the same random changes of users and roles, and requests of users who hold them, to two servers, one after the
other, and compares all replies.

    python3 -m e2e differential_random_users --seed 7                     beside Debian's etcd
    python3 -m e2e differential_random_users --reference ETCD --seed 7    beside another etcd

Exit status 1 when anything differs.
"""

import argparse
import collections
import random
import time

import grpc

from cluster import Binary, Cluster
from e2e.support import rpc
from e2e.support.caller import Caller, password_of
from e2e.support.settings import SERVER

USERS = ("root", "ada", "bob", "eve")
ROLES = ("one", "two", "three")
KEYS = (b"a", b"b", b"b\0", b"c", b"d", b"e")
ENDS = (b"", b"", b"\0", b"a", b"b", b"b\0", b"c", b"d", b"e", b"f")
LEASES = (7, 8)


class Generator:
    """Draws who asks for what, as (user, method, fields). What etcd 3.4 does not judge, or not rightly, `old` leaves out."""

    def __init__(self, seed: int, old: bool):
        self._random = random.Random(seed)
        self._old = old
        self._granted: dict[tuple[str, bytes], dict] = {}  # by role and key

    def next(self) -> tuple[str, str, dict]:
        """The next request."""
        draw = self._random
        if draw.random() < 0.35:
            return "root", *self._change()
        user = draw.choice(USERS[1:])
        kind = draw.choice(("KV.Range", "KV.Range", "KV.Put", "KV.Put", "KV.DeleteRange", "KV.Txn", "KV.Txn", "lease", "auth"))
        if kind == "KV.Range":
            return user, kind, self._range()
        if kind == "KV.Put":
            return user, kind, self._put() | {"lease": draw.choice((0, 0, 0, *LEASES))}
        if kind == "KV.DeleteRange":
            return user, kind, self._range() | {"prev_kv": draw.random() < 0.3}
        if kind == "KV.Txn":
            return user, kind, self._txn(nested=not self._old)
        if kind == "auth":
            return user, *draw.choice((("Auth.UserGet", {"name": draw.choice(USERS)}), ("Auth.RoleGet", {"role": draw.choice(ROLES)})))
        lease = {"ID": draw.choice(LEASES)}
        methods = [("Lease.LeaseGrant", lease | {"TTL": 1000}), ("Lease.LeaseRevoke", lease)]
        return user, *draw.choice(methods if self._old else [*methods, ("Lease.LeaseLeases", {})])

    def _change(self) -> tuple[str, dict]:
        draw, role, user = self._random, self._random.choice(ROLES), self._random.choice(USERS)
        keys = self._range(of_grant=True)
        match draw.choice(("grant", "grant", "grant", "withdraw", "give", "give", "take", "add", "add", "delete", "get")):
            case "grant":
                # etcd appends a second permission for a key, so that the first one stays in force beside it.
                if (role, keys["key"]) in self._granted:
                    return "Auth.UserList", {}
                self._granted[role, keys["key"]] = keys
                return "Auth.RoleGrantPermission", {"name": role, "perm": {"permType": draw.choice((0, 1, 2)), **keys}}
            case "withdraw":
                if self._granted and draw.random() < 0.8:
                    role, key = draw.choice(list(self._granted))
                    keys = self._granted.pop((role, key))
                return "Auth.RoleRevokePermission", {"role": role, **keys}
            case "give":
                return "Auth.UserGrantRole", {"user": user, "role": role}
            case "take":
                return "Auth.UserRevokeRole", {"name": user, "role": draw.choice((*ROLES, "root"))}
            case "add":
                return "Auth.RoleAdd", {"name": role}
            case "delete":
                if draw.random() < 0.5:
                    return "Auth.RoleList", {}
                self._granted = {each: keys for each, keys in self._granted.items() if each[0] != role}
                return "Auth.RoleDelete", {"role": role}
        return "Auth.RoleGet", {"role": role}

    def _range(self, of_grant: bool = False) -> dict:
        """Keys, or none of them. Which inverted ranges etcd lets somebody read depends on the shape of its tree; but nobody may
        grant one, nor an empty one, if it is not of 3.4."""
        key, end = self._random.choice(KEYS), self._random.choice(ENDS)
        if end not in (b"", b"\0") and (end <= key if of_grant and self._old else end < key and not of_grant):
            end = b""
        return {"key": key, "range_end": end}

    def _put(self) -> dict:
        return {"key": self._random.choice(KEYS), "value": b"v", "prev_kv": self._random.random() < 0.3}

    def _txn(self, nested: bool) -> dict:
        """One that writes at most once in each branch, for etcd overlooks some that write a key twice."""

        def branch() -> list[dict]:
            draw = self._random
            previous = {"prev_kv": False} if self._old else {}
            writes = [{"request_put": self._put() | previous}, {"request_delete_range": self._range()}]
            if nested:
                writes.append({"request_txn": self._txn(nested=False)})
            return [{"request_range": self._range()}] * draw.randrange(2) + draw.sample(writes, draw.randrange(2))

        # Without any of them etcd would ask for no user.
        compares = [{"target": "VERSION", "result": "GREATER", **self._range()} for _ in range(self._random.choice((1, 1, 2)))]
        return {"compare": compares, "success": branch(), "failure": branch()}


class Side:
    """One server, and its users."""

    def __init__(self, cluster: Cluster):
        member = cluster.members[0]
        self.old = cluster.binary.kind == "etcd" and rpc.status_or_none(member.client_address).version.startswith("3.4.")
        with Caller(member) as nobody:
            for user in USERS:
                nobody.call("Auth.UserAdd", name=user, password=password_of(user))
            nobody.call("Auth.UserGrantRole", user="root", role="root")
            nobody.call("Auth.AuthEnable")
        self._callers = {user: Caller(member, user) for user in USERS}

    def answer(self, user: str, method: str, fields: dict) -> str:
        """The response with no more of its header than the revision, or the status."""
        try:
            response = self._callers[user].call(method, **fields)
        except grpc.RpcError as error:
            return f"{error.code().name}: {error.details()}"
        revision = response.header.revision
        response.ClearField("header")
        return f"ok, revision {revision}\n{response}"


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--reference", default="etcd", help="server program to compare with (default: etcd)")
    parser.add_argument("--seed", type=int, help="default: a fresh one")
    parser.add_argument("--requests", type=int, default=4000)


def main(options: argparse.Namespace) -> int:
    seed = random.SystemRandom().randrange(1 << 32) if options.seed is None else options.seed
    began = time.monotonic()
    counts: collections.Counter = collections.Counter()
    flags = ("--bcrypt-cost=4",)
    with Cluster(Binary.of(options.reference), flags=flags) as reference, Cluster(Binary.of(SERVER), flags=flags) as subject:
        sides = [Side(reference), Side(subject)]
        generator = Generator(seed, any(side.old for side in sides))
        for number in range(options.requests):
            user, method, fields = generator.next()
            answers = [side.answer(user, method, fields) for side in sides]
            counts[f"{method}: {answers[0].partition(', rev')[0]}"] += 1
            if answers[0] != answers[1]:
                print(
                    f"== request {number}: {user} {method} {fields}\n-- reference\n{answers[0]}\n-- subject\n{answers[1]}\n"
                    f"-- again: python3 -m e2e differential_random_users --reference {options.reference} --server {SERVER} "
                    f"--seed {seed} --requests {options.requests}"
                )
                return 1
    for what, count in sorted(counts.items()):
        print(f"{count:8} {what}")
    print(f"random_users: seed {seed}, {options.requests} requests, no difference, {time.monotonic() - began:.0f} s")
    return 0
