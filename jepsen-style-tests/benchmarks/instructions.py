"""How many instructions an operation costs a member, which does not depend on how busy the machine is.

One member runs under callgrind, once with --operations of a load and once with three times as many; the difference is
what the additional ones took. Each load has a figure in instructions.json: more than that by a twentieth is a
failure, less by a twentieth asks for a new figure. With --record the figures of this run are written there.

    python3 -m e2e --bin ../build/release/bin instructions
"""

import argparse
import dataclasses
import json
import os
import re
import subprocess

from cluster import HANG_LIMIT_S, Binary, Cluster, Member
from e2e.support.settings import BENCH, SERVER

RECORDED = os.path.join(os.path.dirname(os.path.abspath(__file__)), "instructions.json")
TOLERANCE = 0.05
WRAPPER = ("valgrind", "--tool=callgrind", "--callgrind-out-file=/dev/null")
COMMON = ("--warm-up=0", "--duration=600", "--key-space=1000", "--value-size=256", f"--timeout={HANG_LIMIT_S}")


@dataclasses.dataclass(frozen=True)
class Load:
    """A load of conclave-bench; of a watch load each event is an operation."""

    what: str
    flags: tuple[str, ...]
    operations: int
    outstanding: int = 64


LOADS = (
    Load("put", ("--op=put",), 2000),
    Load("linearizable get", ("--op=range",), 3000),
    Load("serializable get", ("--op=range", "--serializable"), 3000),
    Load("range of 100 keys", ("--op=range", "--range-keys=100"), 300),
    Load("transaction", ("--op=txn",), 1500),
    Load("watch event", ("--op=watch", "--watchers=200", "--connections=4"), 10_000, 1),
)


def collected(member: Member) -> int:
    """What callgrind says at its end."""
    with open(member.log_path, encoding="utf-8", errors="replace") as log:
        found = re.search(r"^==\d+== Collected : (\d+)$", log.read(), re.MULTILINE)
    assert found, f"{member.name} was not counted:\n{member.log_tail()}"
    return int(found[1])


def instructions_of(load: Load, operations: int) -> int:
    """Of a whole run of a member with so many operations."""
    binary = dataclasses.replace(Binary.of(SERVER), wrapper=WRAPPER)
    with Cluster(binary) as cluster:
        command = [BENCH, f"--endpoints={cluster.endpoints[0]}", "--json", *COMMON, *load.flags,
                   f"--outstanding={load.outstanding}", f"--ops={operations}"]
        said = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout)
        assert not said["errors"], f"{load.what}: {said['first_error']}"
        member = cluster.members[0]
        member.terminate()
        return collected(member)


def measure(load: Load) -> int:
    few = instructions_of(load, load.operations)
    many = instructions_of(load, 3 * load.operations)
    return round((many - few) / (2 * load.operations))


def verdict(measured: int, recorded: int | None) -> str:
    """"ok", or what is wrong; the second kind begins with "more"."""
    if recorded is None:
        return "no figure recorded"
    if measured > recorded * (1 + TOLERANCE):
        return f"more than {recorded:,} by over {TOLERANCE:.0%}"
    if measured < recorded * (1 - TOLERANCE):
        return f"less than {recorded:,}: record it"
    return "ok"


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--short", action="store_true", help="measure only puts and linearizable gets")
    parser.add_argument("--record", action="store_true", help="write this run's figures down")


def main(options: argparse.Namespace) -> int:
    with open(RECORDED, encoding="utf-8") as file:
        recorded = json.load(file)
    figures, failed = dict(recorded), False
    for load in LOADS[:2] if options.short else LOADS:
        figures[load.what] = measure(load)
        said = verdict(figures[load.what], recorded.get(load.what))
        failed |= said.startswith("more")
        print(f"{load.what:18} {figures[load.what]:10,} instructions  {said}", flush=True)
    if options.record:
        with open(RECORDED, "w", encoding="utf-8") as file:
            json.dump(figures, file, indent=2)
            file.write("\n")
    return 1 if failed and not options.record else 0
