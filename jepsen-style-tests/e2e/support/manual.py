"""Reads the shell blocks of docs/operations, for tests that follow a page."""

import os
import re
import textwrap

from e2e import REPOSITORY

CLEAN_ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("ETCD", "CONCLAVE"))}


def blocks(page: str, heading: str) -> list[str]:
    """Returns the shell blocks between a heading of a page in docs/operations and the next heading."""
    text = (REPOSITORY / "docs/operations" / page).read_text(encoding="utf-8")
    section = text.split(f"# {heading}\n", 1)[1].split("\n##", 1)[0]
    return [textwrap.dedent(block) for block in re.findall(r"```sh\n(.*?) *```", section, re.DOTALL)]


def restore_steps(source: str, addresses: list[str]) -> dict[str, str]:
    """Returns the blocks of "Restore the cluster" in backup.md by name, for this source and these machines."""
    headings = ("1. Stop the nodes and move their data aside", "2. Choose the newest source", "3. List the remaining machines", "4. Start from the source")
    found = [
        block.replace("SOURCE", source).replace("10.0.0.2,10.0.0.3", ",".join(addresses)).replace("SIZE=2", f"SIZE={len(addresses)}")
        for heading in headings
        for block in blocks("backup.md", heading)
    ]
    return dict(zip(("move_aside", "dry_run", "copy_backup", "list_machines", "name_source", "start", "check", "clean_up"), found, strict=True))
