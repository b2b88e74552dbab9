"""Calls to one member, for the tests of corrupt stores."""

from typing import Any

from cluster import Member
from e2e.support import rpc
from e2e.support.ctl import run_ctl

SHORT_LOG = ("--snapshot-count=20", "--snapshot-catchup-entries=10")


def call(member: Member, method: str, **fields: Any) -> Any:
    """Returns the response, once the member serves the call."""
    with rpc.Connection(member.client_address) as connection:
        return connection.call_until_served(method, **fields)


def doctor(member: Member, *flags: str) -> str:
    """Returns the report of `conclavectl doctor` on one line."""
    return " ".join(run_ctl(f"--endpoints={member.client_url}", "doctor", *flags, check=False).stdout.split())
