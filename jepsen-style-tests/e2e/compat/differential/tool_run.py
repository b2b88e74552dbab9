"""Runs the cases with conclavectl beside etcdctl, each on a cluster of its own. Exit status 1 when any answer differs.

    python3 -m e2e ctl_differential
    python3 -m e2e ctl_differential --newest       beside etcdctl of today instead of Debian's: 77 unless newest_etcd.py has built it

Debian's is of 3.4: what etcdctl itself has changed since is left out of its comparison.
"""

import argparse
import dataclasses
import os
import re
import time

from cluster import Binary, Cluster, Pair
from e2e import SKIPPED
from e2e.compat.differential.comparison import Comparison, cases_of, clusters, grouped
from e2e.compat.differential.newest_etcd import path_of
from e2e.compat.differential.side import ETCDCTL, Side
from e2e.compat.differential.steps import Case, Meant, Run
from e2e.support.settings import CTL, SERVER, TIMING

TOPICS = [
    "certificates",
    "cluster",
    "commands",
    "compaction",
    "delete",
    "errors",
    "formats",
    "get",
    "lease",
    "permissions",
    "put",
    "recipes",
    "txn",
    "users",
    "watch",
]
NEWER_TOPICS = ["newer_commands"]

# Commands whose answers are meant to differ, and why.
MEANT = {
    "put far-beyond": "etcdctl refuses to send more than 2 MiB; here the store says what is too large",
    "endpoint health --dial-timeout 500ms --command-timeout 1s": "asks a port that belongs to nobody here",
    "version": "they are two programs",
    **{
        f"get {words}": "ends with 2, for etcdctl signs in as it connects, and with 1 here"
        for words in (
            "k --user root:wrong",
            "k --user root:before",
            "k --user nobody:p",
            "k --user certified:p",
            "gone --user ada:p",
            "app/a --user ada:p --cert {ada} --key {ada_key}",
            "app/a --user bob:wrong --cert {ada} --key {ada_key}",
        )
    },
}
# With 3.4 these differ, too.
MEANT_OLD = {
    "alarm disarm -w fields": "3.4 crashes",
    "lock m --ttl 600 -- sh -c 'exit 3'": "3.4 ends with 1, later versions with the command's status",
    "role get root --user root:p": "3.4 does not know what root may do",
    **{f"downgrade {words}": "3.4 has none" for words in ("enable", "enable 1 2", "validate")},
}
# Here etcdctl leaves the lease of a lock or an election to run out, and conclavectl revokes it. Their keys end in the
# lease's id, which is drawn by lot, and so is their order.
HOLDS = ["lock around a command", "lock held, and two who want it", "elect, observe, succeed"]

# What is no answer: etcdctl's log, and the help that it prints for a flag that is wrong.
ALWAYS = [
    (re.compile(pattern, re.MULTILINE), text)
    for pattern, text in (
        (r'^\{"level":.*\n', ""),
        (r"^Usage:\n(?:.*\n)*", ""),
        (r"\A(Error: unknown command .*\n)(?:.*\n)*\Z", r"\1"),
        (r'for "(etcdctl|conclavectl)( \w+)?"', r'for "the tool\2"'),
        (r"^(memberID:\d+) +(alarm:\w+) *$", r"\1 \2"),  # Go's text format has one space or two, by the build
        (r"\. took [\d.]+[mnµ]?s\b", ". took <time>"),
        (r"(system memory used :) -?[\d.]+ MB", r"\1 <own> MB"),
        (r"^\s*\d+ / \d+ .*\n?", ""),  # a bar that grows
        (r"^[┌├└].*\n", ""),
        ("│", "|"),
    )
]
# Where etcdctl prints an error of Go's library, conclavectl has its own words (docs/reference/conclavectl.md). Compared are the kind
# of error, the rejected text, the flag and the exit status.
NOT_PARSED = r'strconv\.Parse\w+: parsing (".*"): (?:invalid syntax|value out of range)'
NOT_A_NUMBER = r"(?:expected an? (?:integer|hexadecimal number|duration .*)|the number is out of range|unknown unit .*)"
REWORDED = [
    (re.compile(pattern, re.MULTILINE), text)
    for pattern, text in (
        (rf'^(Error: invalid argument ".*" for ".*" flag): (?:{NOT_PARSED}|time: .*|{NOT_A_NUMBER})$', r"\1: <bad value>"),
        (rf"^Error: (?:bad [\w ]+ \()?{NOT_PARSED}(?:\)(?:, expecting ID in Hex)?)?$", r"Error: <bad argument> \1"),
        (rf'^Error: bad (?:TTL|lease ID|revision) (".*"): {NOT_A_NUMBER}$', r"Error: <bad argument> \1"),
        (r'^Error: no member has the name or ID (".*"); the members are .*$', r"Error: <bad argument> \1"),
        (r"^Error: (?:context canceled|the request was canceled)$", "Error: <canceled>"),
        (r'^Did you mean ".*"\?\n', ""),
    )
]
# Sizes, terms and indexes are the servers' own. For 3.4, whose columns are others, Normaliser knows them.
OWN_NUMBERS = [
    (re.compile(pattern, re.MULTILINE), text)
    for pattern, text in (
        (r"[\d.]+ [kM]?B, [\d.]+ [kM]?B, \d+%,", "<own>,"),
        (r"\| +[\d.]+ [kM]?B \| +[\d.]+ [kM]?B \| +\d+% \|", "| <own> |"),
        (r"((?:true|false), (?:true|false)), [1-9]\d*, [1-9]\d*, [1-9]\d*,", r"\1, <own>,"),
        (r"((?:true|false) \| +(?:true|false)) \| +[1-9]\d* \| +[1-9]\d* \| +[1-9]\d* \|", r"\1 | <own> |"),
    )
]
# Lines and parts that only one of the versions prints.
NEWER = [
    (re.compile(pattern, re.MULTILINE), text)
    for pattern, text in (
        (r',"CancelReason":"[^"]*"', ""),
        (r"^(Finished .*)\. took <time>$", r"\1"),
        (r"^(Failed to defragment .*)\. took <time>\.", r"\1"),
        (r'^("(?:Prev)?Lease" : )0+$', r"\g<1>0"),
        (r" added as learner to ", " added to "),
        (r"(snapshot save expects one argument) <filename>", r"\1"),
        (r'"Events":null', '"Events":[]'),
        (r'("RaftIndex" : \d+\n)"RaftTerm" : \d+\n', r"\1"),
        (r'"response_(put|range|delete_range)"', lambda match: '"Response' + match[1].title().replace("_", "") + '"'),
        (r'^"Revision" : 0\n', ""),
        (r'^"(StorageVersion|DBSizeInUse|DBSizeQuota|DowngradeTargetVersion|DowngradeEnabled|HashRevision)" : .*\n', ""),
        (r',"(storageVersion":"[^"]*"|dbSizeQuota":\d+|downgradeInfo":\{[^}]*\}|hash_revision":\d+)', ""),
        (r"^.* is healthy: .*\n", ""),  # on the standard error once, on the output now
        (r"^Warning: Keys between .*\n", ""),
        (r"^Error: Error reading watch", "Error: error reading watch"),
        # endpoint status: storage version, in use, percentage not in use, quota; downgrade target version and enabled
        (r"^(\S+, [0-9a-f]+, [^,]*), [^,]*, ([^,]* [kMG]?B), [^,]*, \d+%, [^,]*, (.*), [^,]*, (?:true|false)$", r"\1, \2, \3"),
        (r"^(\|[^|]*\|[^|]*\|[^|]*)\|[^|]*(\|[^|]*)\|[^|]*\|[^|]*(?:%|USE) \|[^|]*(\|.*)\|[^|]*\|[^|]*\|$", r"\1\2\3|"),
        (r"^(\S+:\d+, \d+), \d+$", r"\1"),  # endpoint hashkv: its revision
        (r"^(\|[^|]*\|[^|]*)\| (?: *\d+|HASH REVISION) \|$", r"\1|"),
        (r"^\+[-+]+\+\n", ""),  # as wide as the columns
        # A flag that is wrong: its complaint once, without all of the help.
        (r"\A(NAME:\n(?:.*\n)*)\Z", ""),
        (r"\A(Error: .*\n)\n(?:Error: .*\n)\Z", r"\1"),
    )
]


class ToolSide(Side):
    """A cluster whose commands are run by one of the tools."""

    def __init__(self, cluster: Cluster, certificates: dict[str, Pair], tool: str, rules: list[tuple[re.Pattern, str]]):
        super().__init__(cluster, certificates)
        self._tool = tool
        self._rules = rules

    @property
    def name(self) -> str:
        return os.path.basename(self._tool)

    def program(self, _arguments: str) -> str:
        return self._tool

    def normalise(self, text: str, any_order: bool = False) -> str:
        for pattern, replacement in self._rules:
            text = pattern.sub(replacement, text)
        return super().normalise(re.sub(r'^(ETCD_INITIAL_CLUSTER=")(.*)"$', in_order, text, flags=re.MULTILINE), any_order)


def in_order(cluster: re.Match) -> str:
    """The members that a new one is told of, which come in the order of their ids."""
    return cluster[1] + ",".join(sorted(cluster[2].split(","))) + '"'


def without(meant: dict[str, str], case: Case) -> Case:
    """The case without the steps whose answers are meant to differ."""
    steps = []
    for step in case.steps:
        if isinstance(step, Meant):  # of two servers; here both are ours
            step = step.step
        if isinstance(step, Run):
            if step.title in meant or (case.name in HOLDS and step.title == "lease list"):
                continue
            step = dataclasses.replace(step, any_order=step.any_order or case.name in HOLDS)
        steps.append(step)
    return dataclasses.replace(case, steps=steps)


def compare(server: str, tools: list[str], newest: bool, topics: list[str], verbose: bool, timing: bool) -> bool:
    """Whether both tools say the same."""
    began = time.monotonic()
    rules = ALWAYS + REWORDED + (OWN_NUMBERS if newest else NEWER)
    chosen = [(topic, without(MEANT if newest else MEANT | MEANT_OLD, case)) for topic, case in cases_of(topics, timing)]
    binary = Binary.of(server)
    comparison = Comparison(verbose)
    for part in grouped(chosen):
        with clusters((binary, binary), part[0][1]) as (reference, subject, certificates):
            comparison.run_all(part, ToolSide(reference, certificates, tools[0], rules), ToolSide(subject, certificates, tools[1], rules))
    print(
        f"tools at {binary.kind}: {comparison.steps} steps of {len(chosen)} cases, {comparison.differences} differ, {time.monotonic() - began:.0f} s",
        flush=True,
    )
    return comparison.differences == 0


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--newest", action="store_true", help="compare with the newest etcdctl, not with Debian's")
    parser.add_argument("--topic", action="append", default=[], help="only this topic; may be repeated")
    parser.add_argument("--verbose", action="store_true", help="print every answer of etcdctl")


def main(options: argparse.Namespace) -> int:
    etcdctl = path_of("etcdctl") if options.newest else ETCDCTL
    if options.newest and not os.path.exists(etcdctl):
        print("SKIPPED: ctl_differential_newest: the newest etcdctl is not built; run scripts/install-deps --full")
        return SKIPPED
    topics = TOPICS + (NEWER_TOPICS if options.newest else [])
    same = compare(SERVER, [etcdctl, CTL], options.newest, options.topic or topics, options.verbose, TIMING)
    return 0 if same else 1
