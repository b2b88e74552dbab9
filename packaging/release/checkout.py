"""Reads the version, the commit and the date of a release from the checkout."""

import dataclasses
import re

from release.commands import SOURCE, run


@dataclasses.dataclass(frozen=True)
class Checkout:
    version: str
    commit: str  # eight digits, and -dirty if there are changes
    time: int  # of the commit, in Unix seconds; archives date their files with it
    changes: str  # as `git status` prints them


def read_checkout() -> Checkout:
    """Returns the state of this checkout. Raises ReleaseError if it is not a git repository."""
    (version,) = re.findall(r"^version:[^0-9]*([0-9.]+)", (SOURCE / "packaging/helm/Chart.yaml").read_text(encoding="utf-8"), re.MULTILINE)
    commit, time = run("git", "log", "-1", "--no-show-signature", "--format=%H %ct").split()
    # Untracked files count, because the chart and the wheel would contain them.
    changes = run("git", "status", "--porcelain", "--untracked-files=normal")
    return Checkout(version, commit[:8] + ("-dirty" if changes else ""), int(time), changes)
