"""Pages of one file that work offline, and that run and fetch nothing but what is written here."""

import base64
import hashlib
import html
import json
import pathlib
from typing import Any, Sequence

from chaos.headline import Fact

PARTS = pathlib.Path(__file__).with_name("page")
SIGNS = {"PASS": "✓", "FAIL": "✗", "UNKNOWN": "?", "INVALID": "!"}
COLORS = {"PASS": "#00775a", "FAIL": "#c23b12"}  # of the icon; report.css has those of the page
PAGE = """\
<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; img-src data:; style-src '{style_hash}'; \
script-src {script_hash}; base-uri 'none'; form-action 'none'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>{title}</title>
<link rel="icon" href="{icon}">
<style>{style}</style>
</head>
<body>
<main>
{body}
</main>
{scripts}</body>
</html>
"""


def escaped(text: object) -> str:
    return html.escape(str(text))


def chip(verdict: str) -> str:
    """A verdict that can be told by its sign and word as well as by its colour."""
    return f'<span class="chip {escaped(verdict)}">{SIGNS.get(verdict, "·")} {escaped(verdict)}</span>'


def facts_list(facts: Sequence[Fact]) -> str:
    rows = "".join(f"<div><dt>{escaped(fact.name)}</dt><dd>{escaped(fact.value)}<small>{escaped(fact.detail)}</small></dd></div>" for fact in facts)
    return f'<dl class="facts">{rows}</dl>'


def embedded(data: Any) -> str:
    """JSON for a <script> element, which no text in it can end."""
    return json.dumps(data, separators=(",", ":"), allow_nan=False).replace("<", "\\u003c")


def _hash_of(text: str) -> str:
    return "sha256-" + base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()


def _icon(verdict: str) -> str:
    image = (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32"><circle cx="16" cy="16" r="16" '
        f'fill="{COLORS.get(verdict, "#8a6100")}"/><text x="16" y="24" font-size="22" text-anchor="middle" fill="#fff">'
        f"{SIGNS.get(verdict, '·')}</text></svg>"
    )
    return "data:image/svg+xml;base64," + base64.b64encode(image.encode()).decode()


def write_page(path: str, title: str, verdict: str, body: str, scripts: Sequence[str] = (), data: Any = None) -> None:
    """`body` is markup. `scripts` are files of the folder `page`; they find `data` in the element "result"."""
    style = (PARTS / "report.css").read_text("utf-8")
    script = "".join((PARTS / name).read_text("utf-8") for name in scripts)
    elements = f'<script type="application/json" id="result">{embedded(data)}</script>\n<script>{script}</script>\n' if scripts else ""
    page = PAGE.format(
        title=escaped(title),
        body=body,
        scripts=elements,
        style=style,
        style_hash=_hash_of(style),
        script_hash=f"'{_hash_of(script)}'" if scripts else "'none'",
        icon=_icon(verdict),
    )
    with open(path, "w", encoding="utf-8", newline="\n") as file:
        file.write(page)
