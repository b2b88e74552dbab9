"""Opens the data of every released version with this one, and compares all that it answers.

What a release has stored must open whole: every key of today and of the past, leases with their keys, members, HashKV, users and roles.
Then a write must succeed, the stored passwords must work, and every member must end with status 0 when it is asked to.

    python3 -m e2e released [--release 52b0e14]

A release whose data is not here yet gets it by record.py.
"""

import argparse
import json
import os
import pathlib
import tempfile

from cluster import Binary, Member
from cluster.ports import hold_released_ports
from e2e.compat.released import data, users
from e2e.support import releases, rpc
from e2e.support.settings import SERVER


def differences(member: Member, expected: dict) -> list[str]:
    """The parts of a member's answers that are not what they were."""
    got = data.answers(member, expected["revision"], [int(revision) for revision in expected["past"]])
    return [f"{member.name}: {part} differ" for part in expected if got[part] != expected[part]]


def check(binary: Binary, release: str, cluster: str, folder: pathlib.Path) -> list[str]:
    """What is wrong once this program has opened the data; nothing if all is well."""
    with tempfile.TemporaryDirectory(prefix="conclave-test-released-") as directory:
        releases.unpack(release, releases.DATA, directory, folder)
        with open(os.path.join(directory, f"{cluster}.json"), encoding="utf-8") as file:
            expected = json.load(file)
        passwords = expected.pop("passwords", {})  # the first release had no users
        members = data.members_of(binary, cluster, directory)
        try:
            for member in members:
                member.start()
            for member in members:
                member.wait_healthy()
            faults = [fault for member in members for fault in differences(member, expected)]
            with rpc.Connection(members[-1].client_address) as connection:
                # Only if the key is absent, so that it is safe to repeat after an election.
                key = b"written/later"
                connection.call_until_served(
                    "KV.Txn", compare=[{"key": key, "target": "VERSION", "version": 0}], success=[{"request_put": {"key": key, "value": b"1"}}]
                )
                written = connection.call_until_served("KV.Range", key=key).kvs[0].mod_revision
            if written != expected["revision"] + 1:
                faults.append(f"a write got revision {written} after {expected['revision']}")
            if passwords:
                faults += users.check_passwords(members[0], passwords)
            for member in members:
                if status := member.terminate():
                    faults.append(f"{member.name}: status {status} after SIGTERM")
        finally:
            for member in members:
                member.kill()
    return faults


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--release", action="append", help="only this one; may be given more than once")
    releases.add_folder_option(parser)


def main(options: argparse.Namespace) -> int:
    binary = Binary.of(SERVER)
    well = True
    with hold_released_ports():
        for release in options.release or releases.having(releases.DATA):
            for cluster in data.CLUSTERS:
                faults = check(binary, release, cluster, options.folder)
                well &= not faults
                print(*(f"{release} {cluster}: {fault}" for fault in faults or ["as it was"]), sep="\n", flush=True)
    return 0 if well else 1
