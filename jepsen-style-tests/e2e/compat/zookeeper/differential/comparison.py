"""Sends the same seeded random requests to three Conclave members and to ZooKeeper, and compares every reply and notification.

    python3 -m e2e zookeeper_differential [--seed 1] [--seeds 20] [--steps 500] [--reference 3.8] [--subject 3.9]

Four sessions, on different members, send every opcode in pipelines, with invalid paths, flags and ACLs and truncated bodies. They
authenticate, set every kind of watch, reconnect and close. Only zxids, times, session IDs and the order of unordered lists are normalized.

Conclave follows ZooKeeper 3.9. Against 3.8, the requests avoid the differences between the two releases. --subject puts a release of
ZooKeeper in Conclave's place. After a change to the requests, `--subject 3.9` must pass with both references.
"""

import argparse
import collections
import contextlib
import difflib
import random
from collections.abc import Sequence

from e2e import SKIPPED
from e2e.compat.zookeeper.differential.requests import SUPER_USER, Generator, Step
from e2e.compat.zookeeper.differential.side import Line, Side
from e2e.support.packages import UnavailableError
from e2e.support.zookeeper.listening import ListeningCluster
from e2e.support.zookeeper.reference import RELEASES, Reference
from e2e.support.zookeeper.wire import Address, Op, digest

# Neither server may reap containers and TTL nodes during the run, because they would do so at different moments.
REAP_INTERVAL_MS = 24 * 3600 * 1000
PROPERTIES = {
    "znode.container.checkIntervalMs": REAP_INTERVAL_MS,
    "org.slf4j.simpleLogger.defaultLogLevel": "error",
    "zookeeper.DigestAuthenticationProvider.superDigest": digest(*SUPER_USER),
}
FLAGS = (f"--zookeeper-reap-interval={REAP_INTERVAL_MS}ms", f"--zookeeper-super-digest={digest(*SUPER_USER)}")
LINE_WIDTH_MAX = 1200


def start(release: str | None, cleanups: contextlib.ExitStack) -> list[Address]:
    """Starts Conclave, or this release of ZooKeeper."""
    if release:
        return [cleanups.enter_context(Reference(RELEASES[release](), PROPERTIES)).address]
    cluster = cleanups.enter_context(ListeningCluster(flags=FLAGS, steady=True))
    return [cluster.address(member) for member in cluster.members]


def name_of(op: int) -> str:
    return Op(op).name if op in set(Op) else "unknown"


def print_difference(step: Step, expected: list[Line], got: list[Line]) -> None:
    print(f"session {step.session} {'reconnected and ' if step.reconnects else ''}sent", *(name_of(op) for op, _ in step.requests))
    replies = ([line for line in lines if line[1] == "reply"] for lines in (expected, got))
    for (op, body), expected_reply, reply in zip(step.requests, *replies, strict=False):
        if reply != expected_reply or len(step.requests) == 1:
            print(f"{name_of(op)} ({op}): {body!r}"[:LINE_WIDTH_MAX])
    for line in difflib.unified_diff(list(map(repr, expected)), list(map(repr, got)), "reference", "subject", lineterm="", n=0):
        print(line[:LINE_WIDTH_MAX], flush=True)


def compare(seed: int, options: argparse.Namespace, servers: Sequence[list[Address]], counts: collections.Counter[str]) -> bool:
    """Runs one seed below a root of its own, until the first difference. Returns true if there was none."""
    root, old = f"/{seed}/r", "3.8" in (options.reference, options.subject)  # a sequential create of the root makes a sibling
    generator = Generator(seed, root, old)
    with contextlib.ExitStack() as cleanups:
        reference, subject = (cleanups.enter_context(contextlib.closing(Side(addresses, root, old))) for addresses in servers)
        for number in range(1, options.steps + 1):
            step = generator.step()
            expected, got = reference.run(step), subject.run(step)
            if got != expected:
                print(f"\nDIFFERENT: --seed {seed} --seeds 1 --steps {number} --reference {options.reference}")
                print_difference(step, expected, got)
                return False
            for path in reference.created:
                generator.learn(path)
            counts.update(f"error {line[3]}" if line[1] == "reply" else str(line[1]) for line in expected)
            counts["requests"] += len(step.requests)
        if reference.zxid_order() != subject.zxid_order():
            print(f"\nDIFFERENT: the order of the zxids of --seed {seed} --seeds 1")
            return False
    return True


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--seed", type=int, default=random.randrange(10**9), help="the first seed (default: a random one)")
    parser.add_argument("--seeds", type=int, default=20, help="the number of seeds (default: 20)")
    parser.add_argument("--steps", type=int, default=500, help="the number of pipelines of a seed (default: 500)")
    parser.add_argument("--reference", choices=RELEASES, default="3.9", help="3.9 comes from Maven (default), and 3.8 from Debian")
    parser.add_argument("--subject", choices=RELEASES, help="test this release of ZooKeeper instead of Conclave")


def main(options: argparse.Namespace) -> int:
    counts: collections.Counter[str] = collections.Counter()
    seeds = range(options.seed, options.seed + options.seeds)
    print(f"seeds {seeds[0]} to {seeds[-1]}", flush=True)
    try:
        with contextlib.ExitStack() as cleanups:
            servers = [start(release, cleanups) for release in (options.reference, options.subject)]
            different = [seed for seed in seeds if not compare(seed, options, servers, counts)]
    except UnavailableError as error:
        print(f"SKIPPED: zookeeper_differential: {error}")
        return SKIPPED
    print("equal:", ", ".join(f"{name}: {count}" for name, count in counts.most_common()))
    print(f"{len(different)} of {len(seeds)} seeds differ")
    return 1 if different else 0
