#!/usr/bin/python3
"""The report of a run: one HTML file that works offline.

    report.py result.json -o report.html

`write_report` is for conclave-chaos. The page's parts are in the folder `page`.
"""

import argparse
import json
import os
import sys
from typing import Any

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

from chaos.headline import facts, had_effect, has_workloads, headline, leader_spans, load_rows, origin  # noqa: E402
from chaos.overload import Overload  # noqa: E402
from chaos.report_data import UnreadableResult, read_result  # noqa: E402
from chaos.report_page import chip, escaped, facts_list, write_page  # noqa: E402

SCRIPTS = ("elements.js", "numbers.js", "series.js", "lanes.js", "service.js", "timeline.js", "violation.js", "tables.js", "report.js")


def write_report(result: dict[str, Any], path: str) -> None:
    """Raises UnreadableResult, which names what is wrong, and OSError."""
    shown = read_result(result)
    body = (
        f'<header>\n<p class="title">{escaped(shown["title"])}</p>\n'
        f"<h1>{chip(shown['verdict'])} {escaped(headline(shown))}</h1>\n{facts_list(facts(shown))}\n"
        f'<p class="quiet">{escaped(origin(shown))}</p>\n</header>\n'
        '<div id="report"><noscript><p>The plots and tables need JavaScript.</p></noscript></div>'
    )
    overloaded = Overload(shown.pop("cpu_waits")).spans(shown["seconds"])
    faults = [fault | {"had_effect": had_effect(fault, has_workloads(shown))} for fault in shown["faults"]]
    data = shown | {"faults": faults, "clients": load_rows(shown), "leaders": leader_spans(shown), "overloaded": overloaded}
    write_page(path, f"{shown['verdict']}: {shown['title']}", shown["verdict"], body, SCRIPTS, data)


def main() -> int:
    parser = argparse.ArgumentParser(description="Writes the HTML report of a run.")
    parser.add_argument("result", help="the result.json of conclave-chaos")
    parser.add_argument("-o", "--output", default="report.html", help="the file to write (default: %(default)s)")
    arguments = parser.parse_args()
    try:
        with open(arguments.result, encoding="utf-8") as file:
            write_report(json.load(file), arguments.output)
    except (json.JSONDecodeError, RecursionError) as error:
        print(f"report: {arguments.result} is not valid JSON: {error}", file=sys.stderr)
        return 2
    except (UnreadableResult, UnicodeDecodeError, OSError) as error:
        print(f"report: {arguments.result}: {error}", file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
