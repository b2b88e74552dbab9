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
