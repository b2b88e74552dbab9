"""Finds conclavectl, and runs it with the settings of one election or configuration."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ._errors import Error

# Only the platform wheel has this file.
BUNDLED = os.path.join(os.path.dirname(os.path.abspath(__file__)), "_helper", "bin", "conclavectl")


class Leader(NamedTuple):
    """The leader of an election: its value and its fencing token."""

    value: str
    token: int


def find_program(given: str | os.PathLike[str] | None) -> str:
    """Returns the absolute path of conclavectl, or its name for a search of PATH."""
    program = os.fspath(given or os.environ.get("CONCLAVECTL") or (BUNDLED if os.path.exists(BUNDLED) else "conclavectl"))
    return os.path.abspath(program) if "/" in program else program


def connection_settings(
    endpoints: str | Sequence[str] | None, certs_dir: str | os.PathLike[str] | None, user: str | None, password: str | None, env: Mapping[str, str] | None
) -> tuple[dict[str, str | None], dict[str, str]]:
    """Returns the connection flags, with None for those that are not given, and the whole environment of conclavectl."""
    variables = {"ETCDCTL_USER": user, "ETCDCTL_PASSWORD": password, "ETCDCTL_AUTH_JWT_TOKEN": "" if user else None}
    flags = {
        "--endpoints": endpoints if endpoints is None or isinstance(endpoints, str) else ",".join(endpoints),
        "--certs-dir": None if certs_dir is None else os.fspath(certs_dir) and os.path.abspath(certs_dir),
    }
    return flags, {**os.environ, **(env or {}), **{key: text for key, text in variables.items() if text is not None}}


def start_error(error: OSError) -> Error:
    """Returns the exception for a conclavectl that cannot be started."""
    return Error(f"cannot run {error.filename or 'conclavectl'}: {error.strerror}; check PATH or set CONCLAVECTL")


def read_leader(command: list[str], environment: dict[str, str], name: str) -> Leader | None:
    """Returns the leader, or None if there is none. `command` has the program and its connection flags. Raises Error."""
    try:
        done = subprocess.run(
            [*command, "elect", "--write-out=json", "--status=true", "--", name],
            env=environment,
            check=False,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            start_new_session=True,
        )
        leader = json.loads(done.stdout)["leader"]
    except OSError as error:
        raise start_error(error) from error
    except ValueError:
        raise Error(f"cannot read the leader of {name!r}: {done.stderr.decode(errors='replace').strip()}") from None
    return Leader(leader["value"], leader["token"]) if leader else None
