"""Where scenarios are: files of users, and those that came with this program, which have names."""

import ast
import os

import yaml

from chaos.scenario import ScenarioError

_CHAOS = os.path.dirname(os.path.abspath(__file__))
GALLERY = os.path.join(_CHAOS, "gallery")
PYTHON = ".py"
YAML = (".yaml", ".yml")
# The tests of Conclave's own promises. They need gRPC for Python and the build folder, so that packages leave them out.
TESTS_ROOT = os.path.dirname(os.path.dirname(_CHAOS))  # in a checkout, the folder of the package e2e
_FAULTS = os.path.join(TESTS_ROOT, "e2e", "faults")
_OWN = {
    "catchup": "catchup.py",
    "compaction": "crash/compaction.py",
    "crash": "crash/scenario.py",
    "damage": "damage.py",
    "disk": "disk/scenario.py",
    "election": "election/scenario.py",
    "lifetime": "lifetime/scenario.py",
    "membership": "membership/scenario.py",
}


def _named(folder: str, endings: tuple[str, ...]) -> dict[str, str]:
    return {os.path.splitext(file)[0]: os.path.join(folder, file) for file in sorted(os.listdir(folder)) if file.endswith(endings)}


def gallery() -> dict[str, str]:
    """Returns the paths of the scenarios of the services with a classic mistake, by name."""
    return _named(GALLERY, YAML)


def scenarios() -> dict[str, str]:
    """The paths of those that came with this program, by name."""
    found = _named(os.path.join(_CHAOS, "scenarios"), (PYTHON, *YAML))
    own = {name: os.path.join(_FAULTS, path) for name, path in _OWN.items()}
    return dict(sorted({**found, **{name: path for name, path in own.items() if os.path.exists(path)}}.items()))


def is_own(path: str) -> bool:
    """Returns true for a scenario of this repository's tests, which imports modules from TESTS_ROOT."""
    return os.path.abspath(path).startswith(_FAULTS + os.sep)


def path_of(name: str) -> str:
    """The file of a scenario that was given by name or path; raises ScenarioError."""
    known = scenarios() | gallery()
    if name not in known and not os.path.exists(name):
        raise ScenarioError(f"no scenario {name!r} (expected a file, or one of {', '.join(known)})")
    return known.get(name, name)


def title_of(path: str) -> str:
    """One line about a scenario."""
    with open(path, encoding="utf-8") as file:
        text = file.read()
    if path.endswith(PYTHON):
        return (ast.get_docstring(ast.parse(text)) or os.path.basename(path)).splitlines()[0].rstrip(".:")
    return str((yaml.safe_load(text) or {}).get("title", os.path.basename(path)))
