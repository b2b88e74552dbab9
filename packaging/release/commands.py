"""Runs the tools that build a release."""

import os
import pathlib
import shlex
import subprocess

SOURCE = pathlib.Path(__file__).resolve().parents[2]
ERROR_LINES_MAX = 30


class ReleaseError(Exception):
    """A part of the release cannot be built. The text says why."""


def run(*command: object, cwd: pathlib.Path = SOURCE, **variables: str) -> str:
    """Returns the standard output of a command, which also gets these environment variables. Raises ReleaseError if it fails."""
    words = [str(word) for word in command]
    try:
        done = subprocess.run(
            words, cwd=cwd, env=os.environ | variables, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace", check=False
        )
    except FileNotFoundError as error:
        raise ReleaseError(f"{words[0]} is not installed; run scripts/install-deps --release") from error
    if done.returncode != 0:
        last_lines = (done.stdout + done.stderr).splitlines()[-ERROR_LINES_MAX:]
        raise ReleaseError("\n".join([f"`{shlex.join(words)}` exited with status {done.returncode}", *last_lines]))
    return done.stdout.strip()
