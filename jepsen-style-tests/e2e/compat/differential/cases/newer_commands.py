"""Commands and flags that Debian's etcdctl has not. For tools on one kind of server."""

from e2e.compat.differential.cases.commands import OwnText
from e2e.compat.differential.steps import Case, End, Start, ctl

BY_NAME = True

CASES = [
    Case(
        "make-mirror from a revision",
        [
            ctl("put a/1 x"),
            ctl("put a/2 y"),
            ctl("put a/3 z"),
            Start("mirror", "make-mirror --prefix a/ --dest-prefix c/ --rev {rev+2} --max-txn-ops 1 {client0}"),
            ctl("get c/ --prefix", until="(?s)2.*3"),
            End("mirror"),
        ],
    ),
    Case("check perf with keys left", [ctl("put /etcdctl-check-perf/left 1"), ctl("check perf")]),
    Case(
        "completion",
        [OwnText(f"completion {shell}") for shell in ("bash", "zsh", "fish", "powershell")]
        + [
            ctl("completion"),
            ctl("completion nonsense"),
            ctl("completion bash zsh"),
        ],
    ),
    Case("options", [OwnText("options")]),
]
