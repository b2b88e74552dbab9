"""Lints TypeScript and JavaScript with Biome, and checks the console's types. Both tools are packages of server/console."""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

CONSOLE = pathlib.Path("server/console")
TOOLS = pathlib.Path(__file__).resolve().parent.parent / CONSOLE
REPORT = pathlib.Path("jepsen-style-tests/tools/chaos/report.py")
PAGE = REPORT.with_name("page")
JOINED = "report-scripts.cjs"  # with this extension, Biome reads a script instead of a module
FINDING = re.compile(r"^::\w+ title=([^,]+),file=(.+?),line=(\d+),.*?::(.*)", re.MULTILINE)


def is_source(path: str) -> bool:
    return path.endswith((".ts", ".tsx", ".js", ".mjs")) and not pathlib.Path(path).resolve().is_relative_to((CONSOLE / "site").resolve())


def run(tool: str, *arguments: str) -> str:
    """Runs a tool in the console's folder, and returns its output only if it fails. Exits if the tool is missing."""
    program = TOOLS / "node_modules/.bin" / tool
    if not program.exists() or not shutil.which("node"):
        sys.exit(f"lint: {tool} or Node.js is missing: run scripts/install-deps --ci")
    done = subprocess.run([str(program), *arguments], cwd=CONSOLE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return "" if done.returncode == 0 else done.stdout or f"{tool} exited with status {done.returncode}"


def lint(*paths: str) -> str:
    """Returns Biome's findings as `PATH:LINE: RULE: message`, or its whole output if it fails for another reason."""
    absolute = [os.path.abspath(path) for path in paths]
    output = run("biome", "lint", "--error-on-warnings", "--max-diagnostics=none", "--reporter=github", *absolute)
    return "".join(f"{os.path.relpath(path)}:{line}: {rule}: {text}\n" for rule, path, line, text in FINDING.findall(output)) or output


def lint_report() -> str:
    """Lints the fault report's scripts as the one script that report.py makes of them, because they use each other's names."""
    order = REPORT.read_text()
    scripts = sorted(PAGE.glob("*.js"), key=lambda script: order.find(f'"{script.name}"'))
    lines = {f"{script}:{number}": line for script in scripts for number, line in enumerate(script.read_text().splitlines(), 1)}
    places = list(lines)
    with tempfile.TemporaryDirectory() as folder:
        joined = pathlib.Path(folder, JOINED)
        joined.write_text("\n".join(lines.values()))
        return re.sub(rf".*{re.escape(JOINED)}:(\d+)", lambda match: places[int(match[1]) - 1], lint(str(joined)))


def biome(paths: list[str]) -> str:
    modules = [path for path in paths if pathlib.Path(path).resolve().parent != PAGE.resolve()]
    return (lint(*modules) if modules else "") + (lint_report() if modules != paths else "")


def tsc(paths: list[str]) -> str:
    """Checks the whole console if any path is TypeScript, because a changed type affects other files."""
    return run("tsc", "--pretty", "false") if any(path.endswith((".ts", ".tsx")) for path in paths) else ""
