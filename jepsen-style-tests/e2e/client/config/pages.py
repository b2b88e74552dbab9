"""Extracts the examples from the manual's pages about configurations."""

import pathlib
import re

from e2e import REPOSITORY
from e2e.support.shell import code_blocks

GUIDE = REPOSITORY / "docs/guides/configuration.md"
RENDERING = REPOSITORY / "docs/guides/rendering-files.md"
SCHEMAS = REPOSITORY / "docs/guides/schemas.md"
ROLLOUTS = REPOSITORY / "docs/guides/rollouts.md"
GIT = REPOSITORY / "docs/guides/configuration-from-git.md"
GUIDES = (GUIDE, RENDERING, SCHEMAS, ROLLOUTS, GIT)
REFERENCE = REPOSITORY / "docs/reference/configuration-formats.md"


def blocks(page: pathlib.Path, heading: str, language: str) -> list[str]:
    """Returns the code blocks in the language from one `##` section. Fails if there are none."""
    [section] = re.findall(rf"^## {re.escape(heading)}\n(.*?)(?=^## |\Z)", page.read_text(), re.DOTALL | re.MULTILINE)
    found = [content for name, content in code_blocks(section) if name == language]
    assert found, f"{page.name} has no {language} block under {heading}"
    return found


def all_blocks(page: pathlib.Path, language: str) -> list[str]:
    """Returns the code blocks in the language from a whole page. Fails if there are none."""
    found = [content for name, content in code_blocks(page.read_text()) if name == language]
    assert found, f"{page.name} has no {language} block"
    return found


def all_commands(*pages: pathlib.Path) -> str:
    """Returns the shell commands of the pages as one script."""
    return "".join(block for page in pages for block in all_blocks(page, "sh"))


def commands(page: pathlib.Path, *headings: str) -> str:
    """Returns the shell commands of the sections as one script."""
    return "".join(block for heading in headings for block in blocks(page, heading, "sh"))
