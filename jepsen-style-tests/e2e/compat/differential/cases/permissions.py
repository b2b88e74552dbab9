"""What users may do, with and without the permission for it, by etcdctl's own commands."""

from e2e.compat.differential.cases.formats import each
from e2e.compat.differential.steps import UNUSED, Await, Call, Case, End, Meant, Run, Send, Start, call, ctl


def granted(kind: str, key: str, range_end: str = "") -> Call:
    """Adds a permission to the role dev."""
    permission = {"permType": kind, "key": key.encode(), "range_end": range_end.encode()}
    return call("Auth.RoleGrantPermission", f"{kind} {key} {range_end}", name="dev", perm=permission)


# ada may read and write app/, read cfg, write log/, and read two ranges that meet; bob may do nothing.
USERS = [
    *[call("Auth.UserAdd", user, name=user, password="p") for user in ("root", "ada", "bob")],
    call("Auth.RoleAdd", "dev", name="dev"),
    granted("READWRITE", "app/", "app0"),
    granted("READ", "cfg"),
    granted("WRITE", "log/", "log0"),
    granted("READ", "m", "n"),
    granted("READ", "n", "o"),
    *[call("Auth.UserGrantRole", f"{role} to {user}", user=user, role=role) for user, role in (("root", "root"), ("ada", "dev"))],
    call("Auth.AuthEnable", "all is ready"),
]


def by(user: str, *commands: str | Run) -> list[Run]:
    """The commands, signed in; their order stays."""
    runs = [ctl(command) if isinstance(command, str) else command for command in commands]
    for run in runs:
        run.title += f" --user {user}:p"
    return runs


CASES = [
    Case(
        "reads and writes",
        [
            ctl("put cfg 1"),
            ctl("put secret 1"),
            ctl("put n 1"),
            *USERS,
            ctl("get app/a"),
            ctl("put app/a 1"),
            ctl("del app/a"),
            *by("ada", "put app/a 1", "put app/a 2 --prev-kv", "get app/a", "get app/ --prefix", "get app/b", "get a b"),
            *by("ada", "get cfg", "put cfg 2", "del cfg", "get cfg --from-key", "get cfg --prefix"),
            *by("ada", "put log/1 x", "get log/1", "put log/1 y --prev-kv", "del log/1 --prev-kv", "del log/ --prefix"),
            *by("ada", "get m o", "get m p", "get n", "get l o", "get z a", "get '' --prefix", "get app/a --consistency s", "get secret --consistency s"),
            *by("bob", *each("get app/a"), "put app/a 1", "del app/ --prefix", "del nothing", "get '' --prefix --consistency s"),
            *by("root", "get '' --prefix"),
        ],
        via="follower",
    ),
    Case(
        "transactions",
        [
            ctl("put secret 1"),
            *USERS,
            *[
                ctl("txn --user ada:p", stdin=text)
                for text in (
                    'value("app/a") = "1"\n\nput app/a 2\n\nput app/a 1\n\n',
                    'value("app/a") = "1"\n\nput app/a 2\nget cfg\n\ndel log/ --prefix\n\n',
                    'value("secret") = "1"\n\nput app/a 3\n\n\n',
                    'value("app/a") = "1"\n\nput app/a 3\n\nput secret 2\n\n',
                    'value("app/a") = "1"\n\nput app/a 3\n\nget secret\n\n',
                    "\nget app/a\nget cfg\n\n\n",
                    "\nget app/a\nget secret\n\n\n",
                    "\ndel app/a --prev-kv\n\n\n",
                )
            ],
            Meant(ctl("txn --user ada:p", stdin="\ndel log/ --prefix --prev-kv\n\n\n"), "permission denied", "3.4 hands out what ada may not read"),
            Meant(ctl("txn", stdin="\n\n\n"), "user name is empty", "etcd answers whoever asks for nothing", defect=True),
            ctl("get '' --prefix --user root:p"),
        ],
    ),
    Case(
        "watches",
        [
            *USERS,
            Start("app", "watch app/ --prefix --rev {rev+1} --user ada:p"),
            *by("ada", "put app/a 1"),
            Await("app", 3),
            Start("all", "watch '' --prefix --user ada:p"),
            End("all", by=None),
            Start("nobody", "watch app/a"),
            End("nobody", by=None),
            # The watch survives the loss of another permission. It is stopped before it loses its own, which only etcd lets it outlive.
            *by("root", "role revoke-permission dev cfg", "put app/a 2"),
            Await("app", 6),
            End("app", heed_stderr=False),
            *by("root", "role revoke-permission dev app/ --prefix"),
            *by("ada", "get app/a"),
            Start("app", "watch app/ --prefix --user ada:p"),
            End("app", by=None),
        ],
        via="follower",
    ),
    Case(
        "watches of one stream",
        [
            *USERS,
            Start("watches", "watch -i --user ada:p"),
            Send("watches", "watch app/a --rev {rev+1}\n"),
            *by("ada", "put app/a 1"),
            Await("watches", 3),
            *by("root", "role revoke-permission dev cfg"),
            Send("watches", "watch cfg\n"),
            *by("root", "put app/b 1", "put app/a 2"),
            Await("watches", 6),
            *by("root", "role grant-permission dev read cfg"),
            Send("watches", "watch app/c --rev {rev+4}\n"),
            *by("ada", "put app/c 1"),
            Await("watches", 9),
            End("watches", heed_stderr=False),
        ],
    ),
    *[
        Case(
            "leases",
            [
                *USERS,
                ctl("lease grant 500 --user bob:p", saves={"of_bob": r"lease (\w+) "}),
                ctl("lease grant 500 --user ada:p", saves={"of_ada": r"lease (\w+) "}),
                *by("ada", "put app/a 1 --lease {of_ada}", "lease timetolive {of_ada} --keys", "lease keep-alive {of_ada} --once"),
                *by("bob", "lease timetolive {of_ada}"),
                Meant(ctl("lease timetolive {of_ada} --keys --user bob:p"), "permission denied", "3.4 tells anybody"),
                Meant(ctl("lease keep-alive {of_ada} --once --user bob:p"), "permission denied", "3.4 lets anybody renew"),
                *by("bob", "lease revoke {of_ada}", "lease revoke 1234", "lease revoke {of_bob}"),
                *by("root", "put secret 1 --lease {of_ada}"),
                *by("ada", "put app/b 1 --lease {of_ada}", "put app/b 1 --lease 1234", "put cfg 1 --lease 1234", "lease revoke {of_ada}"),
                Meant(ctl("lease list --user bob:p"), "permission denied", "3.4 lists all to anybody"),
                *by("root", "lease revoke {of_ada}", "get '' --prefix"),
                ctl("lease list --user bob:p"),
                Meant(ctl("lease grant 500"), "user name is empty", "3.4 grants to anybody"),
            ],
            via,
        )
        for via in ("leader", "follower")
    ],
    Case(
        "the cluster",
        [
            *USERS,
            *by(
                "ada",
                f"member add m3 --peer-urls http://{UNUSED[0]}",
                "member remove 1",
                f"member update 1 --peer-urls http://{UNUSED[0]}",
                "alarm disarm",
                "alarm list",
                "endpoint status",
                "endpoint health",
            ),
            ctl("endpoint health"),
            Meant(ctl("member list"), "user name is empty", "3.4 answers anybody"),
            ctl("member list --user bob:p", any_order=True),
            *by("root", "compaction {rev}", "member list"),
            *[
                Meant(ctl(f"{command} --user ada:p"), "permission denied", "3.4 lets any user, or says it in other words")
                for command in ("compaction {rev}", "defrag", "endpoint hashkv", "move-leader {member1}")
            ],
        ],
    ),
    Case(
        "users about themselves",
        [
            *USERS,
            *by(
                "ada",
                "user get ada",
                "user get bob",
                "user get nobody",
                "user get ada --detail",
                "role get dev",
                "role get nothing",
                "user list",
                "role list",
                "user add eve:p",
                "user delete bob",
                "role add x",
                "role delete dev",
                "user grant-role ada root",
                "user revoke-role ada dev",
                "role grant-permission dev read secret",
                "role revoke-permission dev cfg",
                "auth enable",
                "auth disable",
            ),
            *by("ada", ctl("user passwd ada --interactive=false", stdin="q\n")),
            ctl("user list"),
            ctl("user get ada"),
            ctl("user add eve:p"),
        ],
        via="follower",
    ),
    Case(
        "changes count at once",
        [
            *USERS,
            *by("root", "role grant-permission dev read app/ --prefix"),
            *by("ada", "put app/a 1", "get app/a"),
            *by("root", "role grant-permission dev readwrite app/ --prefix"),
            *by("ada", "put app/a 1"),
            *by("root", "user revoke-role ada dev"),
            *by("ada", "get app/a"),
            *by("root", "user grant-role ada root"),
            *by("ada", "get app/a", "user list"),
            *by("root", "role delete dev", "user get ada", "user delete ada"),
            *by("ada", "get gone"),
        ],
        via="all",
    ),
    Case(
        "locks",
        [
            *USERS,
            *[ctl(f"lock --ttl 600 --user {user}:p app/l echo held") for user in ("ada", "bob")],
            Start("lock", "lock app/l --ttl 600 --user ada:p"),
            Await("lock", 1),
            End("lock"),
        ],
    ),
    Case(
        "who may ask without a name",
        [
            *USERS,
            Meant(call("Maintenance.Alarm", "no name"), "user name is empty", "3.4 answers anybody"),
            call("KV.Range", "malformed and without a name"),
            call("KV.Range", "no name", key=b"k"),
            call("Auth.Authenticate", "wrong", name="ada", password="q"),
        ],
    ),
]
