"""The page of several runs: how each ended, the worst first, with links to their reports."""

import os
import urllib.parse
from typing import Any, Sequence

from chaos.headline import Fact, checks, counted, effective_faults, headline, operations, slowest_recovery
from chaos.report_data import UnreadableResult, read_result
from chaos.report_page import chip, escaped, facts_list, write_page

WORST_FIRST = ("FAIL", "INVALID", "UNKNOWN", "PASS")
BAR_PIXELS = 120
COLUMNS = ("verdict", "run", "result", "faults#", "operations#", "slowest recovery#", "")


def _rank(result: dict[str, Any]) -> int:
    return WORST_FIRST.index(result["verdict"]) if result["verdict"] in WORST_FIRST else 0


def _headline(runs: Sequence[dict[str, Any]]) -> str:
    counts = {verdict: sum(run["verdict"] == verdict for run in runs) for verdict in WORST_FIRST}
    if counts["FAIL"]:
        return f"{counts['FAIL']} of {counted(len(runs), 'run')} found a violation"
    if counts["PASS"] < len(runs):
        return f"No violation found, but {len(runs) - counts['PASS']} of {counted(len(runs), 'run')} did not pass"
    return f"No violation found in {counted(len(runs), 'run')}" if runs else "There was no run"


def _facts(runs: Sequence[dict[str, Any]]) -> list[Fact]:
    slowest = [length for length in map(slowest_recovery, runs) if length is not None]
    return [
        Fact("runs passed", f"{sum(run['verdict'] == 'PASS' for run in runs)} of {len(runs)}"),
        Fact("checks", f"{sum(len(checks(run)) for run in runs):,}"),
        Fact("operations", f"{sum(operations(run, 'ok', 'fail', 'info') for run in runs):,}"),
        Fact("faults", f"{sum(len(effective_faults(run)) for run in runs):,}"),
        *([Fact("slowest recovery", _length(max(slowest)))] if slowest else []),
        Fact("total duration", f"{sum(run['seconds'] for run in runs):,.0f} s"),
    ]


def _length(seconds: float) -> str:
    return "never" if seconds == float("inf") else f"{seconds:.3f} s"


def _row(link: str, run: dict[str, Any], slowest_s: float) -> str:
    recovery = slowest_recovery(run)
    width = 0.0 if recovery is None else BAR_PIXELS * min(1, recovery / slowest_s)
    bar = f'<svg class="length{" never" if recovery == float("inf") else ""}" width="{BAR_PIXELS}" height="10" aria-hidden="true"><rect width="{width:.1f}" height="10"/></svg>'
    name = f"seed {run['seed']}" if run["seed"] else run["title"] or "report"
    return (
        f'<tr><td>{chip(run["verdict"])}</td><td><a href="{escaped(link)}">{escaped(name)}</a></td><td>{escaped(headline(run))}</td>'
        f'<td class="number">{len(effective_faults(run)):,}</td><td class="number">{operations(run, "ok", "fail", "info"):,}</td>'
        f'<td class="number">{"–" if recovery is None else _length(recovery)}</td><td>{bar if width else ""}</td></tr>'
    )


def write_index(results: Sequence[tuple[str, dict[str, Any]]], path: str) -> None:
    """`results` are the runs in their order, each with the path of its report. Raises UnreadableResult and OSError."""
    directory = os.path.dirname(os.path.abspath(path))
    runs = []
    for report, result in results:
        try:
            runs.append((urllib.parse.quote(os.path.relpath(report, directory)), read_result(result)))
        except UnreadableResult as error:
            raise UnreadableResult(f"the result of {report}: {error}") from None
    runs.sort(key=lambda run: _rank(run[1]))
    shown = [run for _, run in runs]
    verdict = shown[0]["verdict"] if shown else "INVALID"
    finite = [length for length in map(slowest_recovery, shown) if length is not None and length != float("inf")]
    head = "".join(f'<th scope="col"{" class=number" if name.endswith("#") else ""}>{name.rstrip("#")}</th>' for name in COLUMNS)
    rows = "\n".join(_row(link, run, max(finite, default=1) or 1) for link, run in runs)
    titles = {run["title"] for run in shown}
    body = (
        f'<header>\n<p class="title">{escaped(titles.pop() if len(titles) == 1 else "")}</p>\n<h1>{chip(verdict)} {escaped(_headline(shown))}</h1>\n'
        f"{facts_list(_facts(shown))}\n</header>\n"
        f'<section><h2>Runs</h2>\n<div class="scrolls" tabindex="0"><table class="runs"><thead><tr>{head}</tr></thead>\n'
        f"<tbody>\n{rows}\n</tbody></table></div></section>"
    )
    write_page(path, f"{verdict}: {counted(len(runs), 'run')}", verdict, body)
