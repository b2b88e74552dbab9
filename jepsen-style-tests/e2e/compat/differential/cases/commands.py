"""The commands of etcdctl that no other topic runs to their end. For tools on one kind of server."""

from e2e.compat.differential.steps import Case, End, Run, Start, ctl

BY_NAME = True


class OwnText(Run):
    """What each tool tells of itself: compared is only whether it says something, and how it ends."""

    def finish(self, side, begun) -> str:
        code = begun.wait(self.timeout_s)
        return f"says something: {begun.stdout != ''}\n-- exit {code}\n"


CASES = [
    Case(
        "make-mirror",
        [
            ctl("put a/1 x"),
            ctl("put a/2 y"),
            ctl("put other z"),
            Start("mirror", "make-mirror --prefix a/ --dest-prefix b/ {client0}"),
            ctl("get b/ --prefix", until="(?s)b/1.*b/2"),
            ctl("del a/1"),
            ctl("put a/3 x"),
            ctl("get b/ --prefix", until="b/3"),
            End("mirror"),
        ],
    ),
    Case(
        "check datascale",
        [
            ctl("check datascale --load s --auto-compact --auto-defrag"),
            ctl("get '' --prefix --keys-only"),
            ctl("put /etcdctl-check-datascale/left 1"),
            ctl("check datascale"),
        ],
    ),
    Case("help", [OwnText(words) for words in ("help", "help put", "help lease", "--help", "put --help", "lease", "")]),
]
