"""Extracts the examples from the manual's pages about configurations."""

import pathlib
import re

from e2e import REPOSITORY
from e2e.support.shell import code_blocks

GUIDE = REPOSITORY / "docs/guides/configuration.md"
REFERENCE = REPOSITORY / "docs/reference/configuration-formats.md"


def blocks(page: pathlib.Path, heading: str, language: str) -> list[str]:
    """Returns the code blocks in the language from one `##` section. Fails if there are none."""
    [section] = re.findall(rf"^## {re.escape(heading)}\n(.*?)(?=^## |\Z)", page.read_text(), re.DOTALL | re.MULTILINE)
    found = [content for name, content in code_blocks(section) if name == language]
    assert found, f"{page.name} has no {language} block under {heading}"
    return found


def commands(page: pathlib.Path, *headings: str) -> str:
    """Returns the shell commands of the sections as one script."""
    return "".join(block for heading in headings for block in blocks(page, heading, "sh"))
