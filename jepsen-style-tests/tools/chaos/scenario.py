"""Scenario files: programs to start beside the cluster, what they must keep, and what shall break."""

import contextlib
import dataclasses
import os
import re
import shlex
import shutil
import sys
from typing import Any, Mapping, Sequence

from cluster.programs import find_beside

from chaos.leader_probe import LeaderProbe
from chaos.liveness import Cache
from chaos.properties import PROPERTIES, Property, keys_of
from chaos.times import seconds_of
from chaos.yaml_text import parse_yaml

COPIES_MAX = 100
LEASE_MAX_S = 300.0
ZOOKEEPER_VARIABLE = "CONCLAVE_ZOOKEEPER"
ZOOKEEPER_PLACE = r"(?<!\$)\{zookeeper\}"
TREE = "zk/"  # the keys of ZooKeeper's nodes
PATTERNS = {"token": 1, "writer": 1, "number": 1, "id": 1, "line": 0}  # settings that are regular expressions, and the groups that they need


class ScenarioError(Exception):
    """The file says something that cannot be done; the text names it."""


@dataclasses.dataclass(frozen=True)
class Ready:
    """A copy is up when the command succeeds with output that matches `line`. Without a command, the copy itself must print such a line."""

    run: Sequence[str] = ()
    line: str = ""
    within: float = 120.0


@dataclasses.dataclass(frozen=True)
class ProgramSpec:
    """The command and `env` still contain the placeholders that differ between runs or copies."""

    name: str
    command: tuple[str, ...]
    copies: int = 1
    restart: bool = False  # whenever it ends by itself, as a service manager does
    env: Mapping[str, str] = dataclasses.field(default_factory=dict)
    ready: Ready | None = None
    faults: bool = True  # generated schedules hit it
    preload: bool = False  # with the library for disk and clock faults

    def names(self) -> list[str]:
        return [self.name] if self.copies == 1 else [f"{self.name}-{number}" for number in range(1, self.copies + 1)]

    def mentions(self, pattern: str) -> bool:
        """Returns true if the regular expression occurs in the command or in a value of `env`."""
        return any(re.search(pattern, text) for text in (*self.command, *self.env.values()))


@dataclasses.dataclass(frozen=True)
class Scenario:
    """Settings are named as the options of `run` are, which go before them."""

    path: str
    title: str
    programs: tuple[ProgramSpec, ...]
    properties: tuple[Property, ...]
    settings: Mapping[str, Any]
    lease_max_s: float = LEASE_MAX_S  # longer leases are not waited for

    @property
    def calm_s(self) -> float:
        """How long a heal must last for its properties to be judged."""
        return max((wanted.within for wanted in self.properties), default=0.0)

    @property
    def uses_zookeeper(self) -> bool:
        """Whether a program asks for the ZooKeeper addresses, or a property names a node."""
        return any(spec.mentions(rf"{ZOOKEEPER_PLACE}|\b{ZOOKEEPER_VARIABLE}\b") for spec in self.programs) or any(
            keys.text.startswith(TREE) for keys in map(keys_of, self.properties) if keys is not None
        )

    def with_env(self, assignments: Sequence[str]) -> "Scenario":
        """Returns the scenario with these variables, each "NAME=VALUE", for all its programs. Raises ScenarioError."""
        for assignment in assignments:
            if "=" not in assignment:
                raise ScenarioError(f"--env {assignment}: expected NAME=VALUE")
        env = _env("--env", dict(assignment.split("=", 1) for assignment in assignments))
        return dataclasses.replace(self, programs=tuple(dataclasses.replace(spec, env={**spec.env, **env}) for spec in self.programs))


SETTINGS = (
    "time",
    "members",
    "faults",
    "workload",
    "seed",
    "rate",
    "schedule",
    "recovery-max",
    "flags",
    "production",
    "tls",
    "auth",
    "user",
    "grants",
    "zookeeper",
    "fail-fast",
    "jobs",
)


def _fields(what: str, fields: Any, needed: tuple[str, ...], optional: tuple[str, ...], switches: tuple[str, ...] = ()) -> dict[str, Any]:
    if not isinstance(fields, dict):
        raise ScenarioError(f"{what}: expected {', '.join(needed + optional)}, not {fields!r}")
    for name in fields:
        if name not in needed + optional:
            raise ScenarioError(f"{what}: unknown `{name}` (expected {', '.join(needed + optional)})")
        if name in switches and not isinstance(fields[name], bool):
            raise ScenarioError(f"{what}: `{name}` is {fields[name]!r} (expected true or false)")
    for name in needed:
        if name not in fields:
            raise ScenarioError(f"{what}: `{name}` is missing")
    return fields


def _command(what: str, command: Any, directory: str) -> tuple[str, ...]:
    """A program with a slash in its name is looked for from where the file is, which is also what `{directory}` stands for. Other programs
    are looked for on the PATH, and then among Conclave's own."""
    words = shlex.split(command) if isinstance(command, str) else command
    if not isinstance(words, list) or not words or not all(isinstance(word, str) for word in words):
        raise ScenarioError(f"{what}: the command is {command!r} (expected words; put numbers and words such as {{name}} in quotes)")
    program, *arguments = (word.replace("{directory}", directory) for word in words)
    if "/" in program:
        program = os.path.join(directory, program)
    elif shutil.which(program) is None:
        with contextlib.suppress(FileNotFoundError):  # reported when the run is planned
            program = find_beside(sys.argv[0], program)
    return (program, *arguments)


def _env(what: str, env: Any) -> dict[str, str]:
    if not isinstance(env, dict):
        raise ScenarioError(f"{what}: `env` is {env!r} (expected names with values, as in {{MODE: test}})")
    for name, value in env.items():
        if not isinstance(name, str) or not re.fullmatch(r"[^=\0]+", name):
            raise ScenarioError(f"{what}: {name!r} is not the name of a variable")
        if not isinstance(value, (str, int)) or isinstance(value, bool):
            raise ScenarioError(f"{what}: put the value of {name} in quotes")
    return {name: str(value) for name, value in env.items()}


def _program(name: str, fields: Any, directory: str) -> ProgramSpec:
    what = f"program {name}"
    fields = _fields(what, fields, ("command",), ("copies", "restart", "env", "ready", "faults", "preload"), ("faults", "preload"))
    copies = fields.get("copies", 1)
    if not isinstance(copies, int) or not 1 <= copies <= COPIES_MAX:
        raise ScenarioError(f"{what}: copies are {copies!r} (expected 1 to {COPIES_MAX})")
    env = {variable: value.replace("{directory}", directory) for variable, value in _env(what, fields.get("env", {})).items()}
    ready = Ready(**_settings(f"{what}: ready", Ready, fields["ready"], directory)) if "ready" in fields else None
    if ready is not None and not ready.run and not ready.line:
        raise ScenarioError(f"{what}: `ready` needs `run` or `line`")
    return ProgramSpec(
        name,
        _command(what, fields["command"], directory),
        copies,
        bool(fields.get("restart", False)),
        env,
        ready,
        fields.get("faults", True),
        fields.get("preload", False),
    )


def _pattern(what: str, pattern: Any, groups: int) -> str:
    try:
        if re.compile(pattern).groups < groups:
            raise ScenarioError(f"{what}: {pattern!r} has no capture group, as in 'by (\\d+)'")
    except (re.error, TypeError) as error:
        raise ScenarioError(f"{what}: {pattern!r} is not a valid regular expression: {error}") from None
    return str(pattern)


def _settings(kind: str, wanted: type[Property | Ready], fields: Any, directory: str) -> dict[str, Any]:
    """Returns the validated arguments for the class."""
    known = dataclasses.fields(wanted)
    needed = tuple(field.name for field in known if field.default is dataclasses.MISSING)
    settings = dict(_fields(kind, fields, needed, tuple(field.name for field in known if field.name not in needed), ("minority",)))
    for name in settings.keys() & {"within", "lease", "overlap", "every"}:
        settings[name] = seconds_of(settings[name])
    for name in settings.keys() & {"key", "prefix", "program"}:
        if not isinstance(settings[name], str) or (name == "key" and not settings[name]):
            raise ScenarioError(f"{kind}: `{name}` is {settings[name]!r} (expected text; put a number in quotes)")
    for name, groups in PATTERNS.items():
        if name in settings:
            settings[name] = _pattern(f"{kind}: {name}", settings[name], 1 if wanted is Cache else groups)
    if "run" in settings:
        settings["run"] = _command(kind, settings["run"], directory)
    return settings


def _property(fields: Any, programs: set[str], directory: str) -> Property:
    if not isinstance(fields, dict) or len(fields) != 1 or next(iter(fields)) not in PROPERTIES:
        raise ScenarioError(f"invalid property {fields!r} (expected one of {', '.join(PROPERTIES)}, with its settings)")
    ((kind, settings),) = fields.items()
    settings = _settings(kind, PROPERTIES[kind], settings, directory)
    if "program" in settings and settings["program"] not in programs:
        raise ScenarioError(f"{kind}: there is no program {settings['program']!r}")
    return PROPERTIES[kind](**settings)


def parse(programs: Any, properties: Any, directory: str) -> tuple[tuple[ProgramSpec, ...], tuple[Property, ...]]:
    """Of what a file says; raises ScenarioError or ValueError."""
    if not isinstance(programs, dict) or not isinstance(properties, list):
        raise ScenarioError("`programs` must map names to programs, and `properties` must be a list, with a dash before each property")
    specs = tuple(_program(str(name), program, directory) for name, program in programs.items())
    wanted = tuple(_property(one, {spec.name for spec in specs}, directory) for one in properties)
    probes = [one for one in wanted if isinstance(one, LeaderProbe)]
    if len({probe.program for probe in probes}) < len(probes):
        raise ScenarioError("leader-probe: a program can have only one")
    if any(not 0 < probe.every < probe.within for probe in probes):
        raise ScenarioError("leader-probe: `every` must be above 0 and below `within`")
    return specs, wanted


def load(path: str) -> Scenario:
    """Raises ScenarioError, or OSError if it cannot be read."""
    directory = os.path.dirname(os.path.abspath(path))
    with open(path, "rb") as file:
        text = file.read()
    try:
        fields = _fields("a scenario", parse_yaml(text), ("programs", "properties"), ("title", "lease-max", *SETTINGS))
        programs, properties = parse(fields["programs"], fields["properties"], directory)
        lease_max_s = seconds_of(fields.get("lease-max", LEASE_MAX_S))
    except (ScenarioError, ValueError) as error:
        raise ScenarioError(f"{path}: {error}") from None
    settings = {name: fields[name] for name in SETTINGS if name in fields}
    return Scenario(path, str(fields.get("title", os.path.basename(path))), programs, properties, settings, lease_max_s)
