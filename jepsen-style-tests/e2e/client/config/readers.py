"""Dynamic configuration with real servers and processes: the command line, the pages' examples, a service that is killed, a
roll-out whose conductor is killed, and many readers at once.

    python3 -m e2e dynamic_config [--thorough]

It prints how long things took, but checks no latency. --thorough has a thousand readers.
"""

import argparse
import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import time
from typing import Any, Callable

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e import REPOSITORY
from e2e.support.ctl import pause
from e2e.support.settings import BIN, CTL, EXAMPLES, SERVER
from e2e.support.tool import Tool, many_readers, read_until


def commands(tool: Tool) -> None:
    """What an operator does, and what he is told."""
    tool.run("config", "publish", tool.file("shop.json", {"max": 5, "mode": "plain"}), "-m", "first")
    tool.run("config", "schema", "shop", tool.file("schema.json", {"properties": {"max": {"maximum": 10}}}))
    refused = tool.run("config", "publish", tool.file("shop.json", '{\n  "max": 12\n}'), status=3)
    assert "shop:2: /max: " in refused, refused
    refused = tool.run("config", "validate", tool.file("shop.json", '{\n  "max": 12,\n'), status=3)
    assert "line 3" in refused, refused
    tool.run("config", "set", "shop", "/max", "7", "-m", "more")
    assert tool.run("config", "get", "shop", "/max") == "7\n"
    assert tool.run("config", "get", "shop", "/mode") == "plain\n"
    difference = tool.run("config", "diff", "shop", "1", status=1)
    assert re.search(r'^-.*"max": ?5', difference, re.M) and re.search(r'^\+.*"max": ?7', difference, re.M), difference
    tool.run("config", "rollback", "shop", "-m", "too much")
    assert json.loads(tool.run("config", "get", "shop")) == {"max": 5, "mode": "plain"}
    history = json.loads(tool.run("config", "history", "shop", "-w", "json"))
    assert [(each["version"], each["reason"], each["restores"]) for each in history] == [(3, "too much", 1), (2, "more", 0), (1, "first", 0)], history
    flags = {"flags": {"new": {"state": "ENABLED", "variants": {"on": True}, "defaultVariant": "on", "targeting": {"shell": ["ls"]}}}}
    refused = tool.run("config", "publish", tool.file("flags.json", json.dumps(flags, indent=1)), status=3)
    assert re.search(r"flags:\d+: /flags/new/targeting.*shell", refused), refused
    # As people save files.
    for name, text in (
        ("lines", '{"a": 1,\r\n "b": "ü"}\r\n'.encode()),
        ("mark", b'\xef\xbb\xbf{"a": 1, "b": "\xc3\xbc"}'),
        ("wide", '{"a": 1, "b": "ü"}'.encode("utf-16")),
        ("limits.yaml", "a: 1\nb: ü\n".encode()),
    ):
        tool.run("config", "publish", tool.file(name if "." in name else name + ".json", text))
        assert json.loads(tool.run("config", "get", name, "-w", "json")) == {"a": 1, "b": "ü"}, name
    print("an operator's commands", flush=True)


def editing(tool: Tool) -> None:
    """The editor's text is checked; somebody who was faster is named, and the text is kept."""
    change = "sed -i s/5/6/"
    tool.run("config", "edit", "shop", "-y", "-m", "by editor", EDITOR=change)
    assert tool.run("config", "get", "shop", "/max") == "6\n"
    bad = tool.run("config", "edit", "shop", "-y", EDITOR="sed -i s/6/66/", status=3)
    assert "/max: " in bad, bad
    other = f"{tool.program} config set shop /max 8 -m faster --author ada >&2; sed -i s/6/9/"
    late = tool.run("config", "edit", "shop", "-y", EDITOR=f"sh -c '{other} \"$1\"' sh", status=1)
    assert "by ada (faster)" in late, late
    kept = re.search(r"Your text is in (\S+)", late)
    assert kept and "9" in pathlib.Path(kept[1]).read_text(), late
    assert tool.run("config", "get", "shop", "/max") == "8\n"
    print("two editors at once", flush=True)


def texts_stay_texts(tool: Tool) -> None:
    """Control characters and markup are shown, in whatever people can write."""
    nasty = "\x1b[2J<b>$(reboot)\x07"
    tool.run("config", "publish", tool.file("nasty.json", {"text": nasty}), "-m", nasty, "--author", nasty)
    history = subprocess.run(
        ["script", "-qec", f"{tool.program} config history nasty", "/dev/null"],
        text=True,
        stdout=subprocess.PIPE,
        env=tool.environment | {"TERM": "xterm", "NO_COLOR": "1"},
        check=True,
    )
    assert "\x1b" not in history.stdout and "<b>$(reboot)" in history.stdout, history.stdout
    bad = tool.file("bad.json", '{"\\u001b[2J": 1, "\\u001b[2J": 2}')
    refused = subprocess.run(
        ["script", "-qec", f"{tool.program} config publish {bad}; true", "/dev/null"],
        text=True,
        stdout=subprocess.PIPE,
        env=tool.environment | {"TERM": "xterm", "NO_COLOR": "1"},
        check=True,
    )
    assert "\x1b" not in refused.stdout and "Error:" in refused.stdout, refused.stdout
    assert json.loads(tool.run("config", "get", "nasty"))["text"] == nasty
    print("texts stay texts", flush=True)


def pages(tool: Tool, examples: str) -> None:
    """The code that the pages show runs, and the reader in Python sees what the library sees."""
    for program in ("snippets", "config_snippets", "flag_snippets"):
        arguments = [str(tool.folder / "cache")] if program == "config_snippets" else []
        subprocess.run(
            [f"{examples}/{program}", tool.endpoints, *arguments],
            check=True,
            stdout=subprocess.DEVNULL,
            timeout=HANG_LIMIT_S,
            env=os.environ | {"CONCLAVECTL": CTL},
        )
    page = (REPOSITORY / "docs/internals/configuration.md").read_text()
    code = re.findall(r"^```python\n(.*?)^```$", page, re.DOTALL | re.M)
    assert len(code) == 1 and code[0].count("\n") <= 50
    module: dict[str, Any] = {}
    exec(code[0], module)  # noqa: S102
    host, port = tool.endpoints.split(",")[0].rsplit(":", 1)
    store = module["etcd3"].client(host=host.removeprefix("http://"), port=int(port))
    tool.run("config", "publish", tool.file("p.json", {"a": {"b": 1, "c": 2}, "d": None}), tool.file("p@eu.json", {"a": {"b": None, "e": [1]}}))
    wanted = json.loads(tool.run("config", "get", "p", "--layers", "eu", "-w", "json"))
    assert module["read"](store, "p", ["eu"]) == wanted == {"a": {"c": 2, "e": [1]}, "d": None}
    # In a roll-out both must draw the same instances: the library's say so in the store.
    staged = tool.start("config", "publish", tool.file("p.json", {"new": True}), "--stages", "50", "--bake", "1h", "--force")
    try:
        wait_until(lambda: '"below":5000' in tool.run("get", "config.stage/p", "--print-value-only"), HANG_LIMIT_S, "the first step")
        took = [module["read"](store, "p", [], f"host{number}") == {"new": True} for number in range(100)]
        assert 30 <= sum(took) <= 70, sum(took)
        assert [module["murmur3"](text) for text in (b"", b"a", b"hello, world")] == [0, 0x3C2569B2, 0x149BBB7F]
    finally:
        staged.kill()
        staged.wait()
    tool.run("config", "rollback", "p", "-m", "over")
    print("the pages' code runs", flush=True)


def service(tool: Tool, cluster: Cluster, examples: str) -> None:
    """The example: its limits are changed, broken and rolled back; then it starts while no server answers."""
    tool.run("config", "publish", tool.file("limits.json", {"per_second": 1}))

    def start() -> subprocess.Popen:
        return subprocess.Popen([f"{examples}/limits", tool.endpoints, "one", str(tool.folder / "cache")], text=True, stdout=subprocess.PIPE)

    def serves(process: subprocess.Popen, limit: int) -> None:
        # The limits are small because a busy machine lets the example make only a few requests a second.
        read_until(process, f"served {limit}, refused [1-9]")

    def has_passed_its_trial() -> bool:
        trials = json.loads((tool.folder / "cache" / "limits.json").read_text())["content"]
        return not trials["running"]

    running = start()
    serves(running, 1)
    tool.run("config", "publish", tool.file("limits.json", {"per_second": 2}), "-m", "sale")
    serves(running, 2)
    tool.run("put", "config/limits", '{"per_second": 0}')
    read_until(running, "not used: limits: per_second must be at least 1")
    serves(running, 2)
    tool.run("config", "rollback", "limits", "1")
    serves(running, 1)
    wait_until(has_passed_its_trial, HANG_LIMIT_S, "the version to pass its trial of ten seconds")
    cluster.kill()
    running.kill()
    running.wait()
    running = start()
    read_until(running, "of the last good file")
    cluster.start()
    tool.run("config", "publish", tool.file("limits.json", {"per_second": 3}))
    serves(running, 3)
    running.kill()
    running.wait()
    # The reports of the killed processes would stay for ten seconds, and count as instances in the next step.
    tool.run("del", "--prefix", "config.seen/limits@")
    print("a service lives through bad documents and without servers", flush=True)


def roll_out(tool: Tool, examples: str) -> None:
    """A version that its readers refuse is given up, though its conductor is killed."""
    tool.run("config", "publish", tool.file("limits.json", {"per_second": 1}))
    services = [
        subprocess.Popen([f"{examples}/limits", tool.endpoints, f"host{number}", str(tool.folder / f"cache{number}")], stdout=subprocess.DEVNULL)
        for number in range(3)
    ]
    others: list[subprocess.Popen] = []
    try:

        def states() -> list[str]:
            status = json.loads(tool.run("config", "status", "limits", "-w", "json"))
            return [each["state"] for each in status["instances"]]

        wait_until(lambda: states() == 3 * ["applied"], HANG_LIMIT_S, "all run the version in force")
        # Each of them refuses 0. They are paused so that the roll-out cannot end before its conductor is killed.
        for process in services:
            pause(process)
        first = tool.start("config", "publish", tool.file("limits.json", {"per_second": 0}), "--stages", "50", "--bake", "1h")
        others.append(first)
        wait_until(lambda: tool.run("get", "--prefix", "config.conductor/limits/", "--keys-only"), HANG_LIMIT_S, "a conductor")
        others.append(tool.start("config", "conduct"))
        read_until(others[-1], "limits: conducting")
        first.kill()
        first.wait()
        for process in services:
            process.send_signal(signal.SIGCONT)
        begun = time.monotonic()
        wait_until(lambda: "given up" in tool.run("config", "history", "limits"), HANG_LIMIT_S, "the version is given up")
        took = time.monotonic() - begun
        assert tool.run("config", "get", "limits", "/per_second") == "1\n"
        wait_until(lambda: states() == 3 * ["applied"], HANG_LIMIT_S, "all run the version in force")
        print(f"a bad version is given up {took:.1f} s after its conductor was killed", flush=True)
    finally:
        for process in services + others:
            process.kill()
            process.wait()


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--thorough", action="store_true", help="more of everything")


def main(arguments: argparse.Namespace) -> int:

    def give_up(*_: object) -> None:
        raise TimeoutError("not within the time limit")

    signal.signal(signal.SIGALRM, give_up)
    with tempfile.TemporaryDirectory() as folder, Cluster(Binary.of(SERVER), size=3) as cluster:
        tool = Tool(CTL, cluster, pathlib.Path(folder))
        steps: list[Callable[[], None]] = [
            lambda: commands(tool),
            lambda: editing(tool),
            lambda: texts_stay_texts(tool),
            lambda: pages(tool, EXAMPLES),
            lambda: service(tool, cluster, EXAMPLES),
            lambda: roll_out(tool, EXAMPLES),
            lambda: many_readers(tool, f"{BIN}/conclave-config-readers", *((1000, 10, 1) if arguments.thorough else (100, 2, 0))),
        ]
        for step in steps:
            step()
    return 0
