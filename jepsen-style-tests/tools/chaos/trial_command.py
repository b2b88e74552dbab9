"""Runs scenarios in Python: for conclave-chaos, and alone, as a test of this repository."""

import argparse
import importlib.util
import os
import random
import shlex
import sys
import traceback
from types import ModuleType
from typing import Any, Callable, Sequence, TextIO

from cluster import Binary

from chaos import output
from chaos.catalogue import PYTHON, TESTS_ROOT, is_own, path_of, title_of
from chaos.display import Display, plain, summary
from chaos.history import History
from chaos.scenario import ScenarioError
from chaos.settings import find_server
from chaos.target import Refused
from chaos.trial import BROKEN, Trial

SKIPPED = 77  # as test runners know it

AddOptions = Callable[[Any], None]


def given_in_python(words: Sequence[str]) -> str | None:
    """The path of the scenario in Python that a command line of `run` names, if it does."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--scenario", nargs="?")  # the one for people says what is missing
    given = parser.parse_known_args(words)[0].scenario
    path = path_of(given) if given else ""
    return path if path.endswith(PYTHON) else None


def load(path: str) -> ModuleType:
    """Raises ScenarioError, or OSError if it cannot be read."""
    if is_own(path) and TESTS_ROOT not in sys.path:
        sys.path.append(TESTS_ROOT)
    name = f"scenario_{os.path.splitext(os.path.basename(path))[0]}"
    spec = importlib.util.spec_from_file_location(name, path)
    assert spec is not None and spec.loader is not None, path
    module = importlib.util.module_from_spec(spec)
    sys.modules[name] = module  # where its own classes look for it
    try:
        spec.loader.exec_module(module)
    except (SyntaxError, ImportError) as error:
        raise ScenarioError(f"{path}: {error}") from None
    if not callable(getattr(module, "run", None)):
        raise ScenarioError(f"{path}: there is no `def run(trial)`")
    return module


def add_options(parser: argparse.ArgumentParser, own: AddOptions | None, server: str | None) -> None:
    """The options of every scenario, and its own."""
    parser.add_argument("--server", default=server, required=server is None, help="conclave, etcd, or the path of either")
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1, 1_000_000), help="seed for random choices (default: random)")
    parser.add_argument("--keep", action="store_true", help="keep the members' directory")
    output.add_options(parser)
    if own is not None:
        parser.set_defaults(junit_path=None)  # a scenario that is older than --junit may have an option of that name
        own(parser.add_argument_group("options of this scenario", conflict_handler="resolve"))


def run_once(trial: Trial, scenario: Callable[[Trial], None]) -> dict[str, Any]:
    """The result. What the scenario waits for in vain, or finds untrue, is a violation."""
    try:
        scenario(trial)
    except BROKEN as failure:
        traceback.print_exc()
        trial.failed(failure)
    return trial.result()


def run_all(
    title: str, scenario: Callable[[Trial], None], server: Binary, beside: str, options: argparse.Namespace, command: Sequence[str], verdicts: TextIO
) -> int:
    """All runs that the options ask for, with their files; returns the exit status. Verdicts are written to `verdicts`, too."""
    one = ("--runs", "1") if options.runs > 1 else ()
    saving = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    saving.add_argument("--history")
    command = saving.parse_known_args(command)[1]  # a repetition cannot use the same directory

    def once(seed: int, infix: str) -> dict[str, Any]:
        display = Display()
        display.line(f"{title}, seed {seed}")
        history = History(options.history, infix)
        result = run_once(Trial(title, server, beside, options, seed, options.keep, display, history), scenario)
        result["command"] = shlex.join([*command, *one, "--seed", str(seed)])
        history.save(result)
        output.write(result, options, infix)
        print("\n".join(summary(result)), file=verdicts, flush=True)
        if result["verdict"] != "PASS":
            print(f"again: {plain(result['command'])}", file=verdicts, flush=True)
        return result

    return output.run_all(options, options.seed, once)


def run(path: str, words: Sequence[str], parser: argparse.ArgumentParser) -> int:
    """`conclave-chaos run --scenario PATH` with all its words; returns the exit status."""
    module = load(path)
    parser.description = module.__doc__
    parser.add_argument("--scenario", required=True, help="the name or the file")
    add_options(parser, getattr(module, "options", None), "conclave")
    if "--production" in parser.parse_known_args(words)[1]:
        raise Refused("cannot use --production with a scenario in Python, because it starts its own clusters")
    options = parser.parse_args(words)
    server = find_server(options.server)
    return run_all(f"{title_of(path)}: {server.kind}", module.run, server, sys.argv[0], options, ["conclave-chaos", "run", *words], sys.stdout)


def main(path: str, scenario: Callable[[Trial], None], own: AddOptions | None = None, program: Sequence[str] = (), words: Sequence[str] | None = None) -> int:
    """A scenario that is run as a program, without conclave-chaos; returns the exit status.

    `program` and `words` are the two parts of the command line, if sys.argv is not."""
    words = sys.argv[1:] if words is None else words
    parser = argparse.ArgumentParser(prog=" ".join(program) or None, description=title_of(path))
    add_options(parser, own, None)
    options = parser.parse_args(words)
    server = Binary.of(options.server)
    beside = getattr(options, "load", None) or server.path  # an old server's folder has old programs
    try:
        # Some end with a line of JSON, which programs read.
        return run_all(f"{title_of(path)}: {server.kind}", scenario, server, beside, options, [*(program or sys.argv[:1]), *words], sys.stderr)
    except Refused as reason:
        print(f"SKIPPED: {title_of(path)}: {reason}")
        return SKIPPED
