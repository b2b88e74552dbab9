"""Each etcdctl command in each output format. For tools on one kind of server: how servers answer, other topics ask."""

from e2e.compat.differential.steps import UNUSED, Case, Decoded, ctl

BY_NAME = True
TEXTS = ("simple", "json", "fields", "table")
WRITERS = (*TEXTS, "protobuf")
TXN = 'version("k") > "0"\n\nput k v --prev-kv\nget k\ndel l --prev-kv\nget absent\n\nput m 1\n\n'


def each(arguments: str, **options) -> list:
    """The command in each format but protobuf's, which is bytes."""
    return [ctl(f"{arguments} -w {writer}", **options) for writer in TEXTS]


CASES = [
    Case(
        "keys",
        [
            ctl("put k v"),
            *each("put k v --prev-kv"),
            Decoded("put k v --prev-kv", "KV.Put"),
            *each("get k"),
            *each("get k --hex"),
            Decoded("get k", "KV.Range"),
            *each("del k --prev-kv"),
            ctl("put k v"),
            Decoded("del k --prev-kv", "KV.DeleteRange"),
        ],
    ),
    Case(
        "txn",
        [
            ctl("put k v"),
            ctl("put l v"),
            *each("txn", stdin=TXN),
            *each("txn --hex", stdin=TXN),
            Decoded("txn", "KV.Txn", stdin=TXN),
            ctl("txn -i", stdin=TXN),
        ],
    ),
    Case(
        "maintenance",
        [
            ctl("put k v"),
            ctl("put k v"),
            ctl("put k v"),
            ctl("put k v"),
            ctl("put k v"),
            *[ctl(f"compaction {{rev+{i}}} -w {writer}") for i, writer in enumerate(WRITERS, 1)],
            *[ctl(f"defrag -w {writer}") for writer in WRITERS],
            ctl("defrag --cluster"),
            *each("alarm list"),
            *each("alarm disarm"),
            *[ctl(f"move-leader {{member{1 + i % 2}}} -w {writer}", endpoints="{all}") for i, writer in enumerate(WRITERS)],
            ctl("move-leader {member0}", endpoints="{all}"),
        ],
    ),
    Case(
        "members",
        [
            *[
                step
                for writer in TEXTS
                for step in (
                    ctl(f"member add new --learner --peer-urls=http://{UNUSED[0]},http://{UNUSED[1]} -w {writer}"),
                    ctl("member list", saves={"new": r"([0-9a-f]+), unstarted"}, any_order=True),
                    ctl(f"member update {{new}} --peer-urls=http://{UNUSED[2]} -w {writer}"),
                    ctl("member promote {new}"),
                    ctl(f"member remove {{new}} -w {writer}"),
                )
            ],
        ],
        via="follower",
    ),
    Case(
        "wrong words",
        [
            ctl(arguments)
            for arguments in (
                "txn x",
                "compaction",
                "compaction x",
                "compaction 1 2",
                "compaction 9000000",
                "defrag x",
                "move-leader",
                "move-leader zz",
                "move-leader 1 2",
                "alarm list x",
                "alarm disarm x",
                "member add",
                "member add x",
                "member add x y",
                "member remove",
                "member remove zz",
                "member remove 1 2",
                "member update 1",
                "member update zz",
                "member promote",
                "member promote zz",
                "member promote 1",
                "make-mirror",
                "make-mirror a b",
                f"make-mirror --no-dest-prefix --dest-prefix=a {UNUSED[0]}",
                "check perf --load x",
                "check datascale --load x",
                "snapshot save",
                "snapshot save a b",
                "downgrade enable",
                "downgrade enable 1 2",
                "downgrade validate",
            )
        ],
    ),
    Case(
        "wrong lines of txn",
        [
            ctl("txn", stdin=line + "\n\n\n\n")
            for line in (
                'value k = "v"',
                'value(k) = "v"',
                'value("k")="v"',
                'value("k") = v',
                'foo("k") = "v"',
                "\nget",
                "\nfoo k",
                "\nget k --consistency=q",
                "\nget a b --prefix",
                "\nput k",
                "\nput k --lease=zz 1",
                "\ndel a b c",
                '\nget "k\\q"',
            )
        ]
        + [ctl("txn", stdin="\n\nget k")],
    ),
]
