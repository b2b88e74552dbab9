"""Lists the files that changed since the last commit whose C++ files all passed .ci/lint and .ci/alone.

.ci/clean-commit names that commit, and .ci/record-clean advances it.
"""

import pathlib
import subprocess

RECORD = pathlib.Path(".ci/clean-commit")
OLD_FILES = ".ci/lint-old-files"
CHECKS = ".clang-tidy"


def git(*arguments: str) -> str | None:
    """Returns the output of git, or None if it fails."""
    done = subprocess.run(["git", *arguments], capture_output=True, text=True, check=False)
    return done.stdout if done.returncode == 0 else None


def among(paths: list[str]) -> list[str]:
    """Returns the paths that need a new check: changed, untracked, or taken off the list of old files.

    Returns all of them if the recorded commit cannot vouch for any, as in a shallow clone.
    """
    commit = RECORD.read_text().strip() if RECORD.exists() else ""
    differing = git("diff", "--name-only", "--no-renames", "-z", f"{commit}^{{commit}}", "--") if commit else None
    if differing is None:
        print(f"{RECORD} names no commit of this clone, so every file counts as changed", flush=True)
        return paths
    changed = set(differing.split("\0"))
    if CHECKS in changed:
        print(f"{CHECKS} has changed, so every file counts as changed", flush=True)
        return paths
    changed.update((git("ls-files", "-z", "--others", "--exclude-standard") or "").split("\0"))
    if OLD_FILES in changed:
        old_before = set((git("show", f"{commit}:{OLD_FILES}") or "").splitlines())
        changed.update(old_before - set(pathlib.Path(OLD_FILES).read_text().splitlines()))
    return [path for path in paths if path in changed]
