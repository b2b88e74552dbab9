"""Lists the C++ files that are new or changed since the last landed commit.

That commit is the merge base with the main branch. A clone whose main branch already contains the work has no such base, so
.ci/base-commit names one. A stale value only selects more files. A value that was advanced after the last C++ change would select none,
so the file's previous value applies instead.
"""

import os
import pathlib
import re
import subprocess

RECORD = pathlib.Path(".ci/base-commit")
OLD_FILES = ".ci/lint-old-files"
CHECKS = ".clang-tidy"
CPP = ("*.cc", "*.h")
INCLUDE = re.compile(r'^#include [<"](?:[^>"\n]*/)?([^>"\n]+)[>"].*', re.MULTILINE)


def git(*arguments: str) -> str:
    """Returns the output of git. Raises CalledProcessError."""
    return subprocess.run(["git", *arguments], stdout=subprocess.PIPE, text=True, check=True).stdout


def is_ancestor(commit: str) -> bool:
    """Returns true for the hash of a commit in HEAD's history. A name such as HEAD~1 moves with the work, and is rejected."""
    command = ["git", "merge-base", "--is-ancestor", commit, "HEAD"]
    return bool(re.fullmatch("[0-9a-f]{7,}", commit)) and subprocess.run(command, capture_output=True, check=False).returncode == 0


def diff(commit: str, *options: str) -> set[str]:
    return set(git("diff", "--name-only", "--no-renames", "-z", commit, *options).split("\0")) - {""}


def differing_cpp(commit: str) -> set[str]:
    """Returns the C++ files that differ from the commit, including deleted and untracked ones."""
    untracked = git("ls-files", "-z", "--others", "--exclude-standard", "--", *CPP).split("\0")
    return diff(commit, "--", *CPP) | set(untracked) - {""}


def merge_base() -> str | None:
    """Returns the commit where the work left the main branch or the commit in LINT_BASE, or None if the clone does not show it."""
    for ref in filter(None, (os.environ.get("LINT_BASE"), "upstream/main", "origin/main", "main")):
        base = subprocess.run(["git", "merge-base", "HEAD", ref], capture_output=True, text=True, check=False).stdout.strip()
        # The current branch does not show which of its commits have landed. Nor does a ref that contains all the work.
        if base and ref != git("branch", "--show-current").strip() and (diff(base, "HEAD") or differing_cpp(base)):
            return base
    return None


def recorded_base() -> str | None:
    """Returns the newest value of the record that a C++ change follows, or None if there is no such commit in this clone."""
    if not RECORD.exists():
        return None
    updates = git("rev-list", "HEAD", "--", str(RECORD)).split()
    earlier = [git("show", f"{update}:{RECORD}") for update in updates if git("ls-tree", update, str(RECORD))]
    for commit in dict.fromkeys(value.strip() for value in (RECORD.read_text(), *earlier)):
        if not is_ancestor(commit):
            return None
        if differing_cpp(commit):
            return commit
        print(f"{RECORD}: no C++ change follows {commit[:8]}, so it may have been advanced too late; using its previous value", flush=True)
    return None


def without_include_paths(text: str) -> tuple[str, ...]:
    """Returns the lines of a file in a form that ignores the folders, order and grouping of its includes."""
    return (*sorted(INCLUDE.findall(text)), "", *filter(None, INCLUDE.sub("", text).splitlines()))


def among(paths: list[str]) -> list[str]:
    """Returns the paths that need a check: new, changed, or taken off the list of old files.

    Leaves out files that only moved or changed include paths. Returns all paths if there is no base, as in a shallow clone.
    """
    base = merge_base() or recorded_base()
    if base is None:
        print(f"{RECORD} names no usable commit of this clone, so every file counts as changed", flush=True)
        return paths
    if diff(base, "--", CHECKS):
        print(f"{CHECKS} has changed, so every file counts as changed", flush=True)
        return paths
    old_before = set(git("show", f"{base}:{OLD_FILES}").splitlines())
    old_now = set(pathlib.Path(OLD_FILES).read_text().splitlines())
    differing = differing_cpp(base)
    origins = {without_include_paths(git("show", f"{base}:{path}")): path for path in sorted(diff(base, "--diff-filter=MD", "--", *CPP))}

    def needs_check(path: str) -> bool:
        origin = origins.get(without_include_paths(pathlib.Path(path).read_text())) if path in differing else path
        return origin is None or (origin in old_before and path not in old_now)

    chosen = list(filter(needs_check, paths))
    print(f"{len(chosen)} of {len(paths)} C++ files are new or changed since {base[:8]}", flush=True)
    return chosen
