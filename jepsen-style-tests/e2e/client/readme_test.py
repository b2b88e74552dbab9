"""Runs the README's examples of elections and settings. The test chaos_lost_lease covers its example of faults."""

import pathlib
import re
import shlex
import tempfile

from cluster import Binary, ProductionCluster
from e2e import REPOSITORY
from e2e.support.settings import EXAMPLES, SERVER
from e2e.support.shell import Shell, code_blocks

LEADS = re.compile(r"^leading with token (\d+)\n", re.MULTILINE)


def block_with(words):
    (block,) = [text for language, text in code_blocks((REPOSITORY / "README.md").read_text(encoding="utf-8")) if language == "sh" and words in text]
    return block


def check_commands_take_turns(shell):
    lines = re.findall(r"^[AB] (?:leads|is done)$", shell.run(block_with("elect run")), re.MULTILINE)
    assert lines in (["A leads", "A is done", "B leads", "B is done"], ["B leads", "B is done", "A leads", "A is done"]), lines


def check_rollback(shell):
    output = shell.run(block_with("config rollback"))
    assert output.splitlines()[-1] == "10", output


def check_second_copy_takes_over(shell):
    assert "build/release/bin/examples/leader " in block_with("scripts/build leader")
    leader = f"{shlex.quote(EXAMPLES)}/leader"
    shell.run(f"{leader} & first=$!")
    first = LEADS.search(shell.wait_for(LEADS.search, "the first copy to lead"))[1]
    shell.run(f"{leader} & kill $first; wait $first")
    second = LEADS.search(shell.wait_for(LEADS.search, "the second copy to lead"))[1]
    assert int(second) > int(first)


def main():
    with (
        tempfile.TemporaryDirectory() as folder,
        ProductionCluster(Binary.of(SERVER)) as cluster,
        Shell(pathlib.Path(folder), cluster.environment | {"ETCDCTL_ENDPOINTS": cluster.members[0].client_url}) as shell,
    ):
        check_commands_take_turns(shell)
        check_rollback(shell)
        check_second_copy_takes_over(shell)
