"""Bounds the work of `.ci/lint --changed`, by trusting C++ files that this machine has not checked but that landed long ago.

The first run on a machine stores the files of the base commit as its baseline, before it checks anything. The baseline never
advances, so a later change stays untrusted until it passes, however many commits follow. A trusted file gets no record.
"""

import json
import os
import re
import subprocess
import tempfile

import lint_memory

RECENT_COMMITS = 30
OLD_FILES = ".ci/lint-old-files"
CHECKS = ".clang-tidy"
BASELINE = "baseline.json"
CPP = (".cc", ".h")
INCLUDE = re.compile(r'^#include [<"](?:[^>"\n]*/)?([^>"\n]+)[>"].*', re.MULTILINE)


def git(*arguments: str) -> str:
    """Returns the output of git, which is empty if a commit or a file does not exist."""
    return subprocess.run(["git", *arguments], capture_output=True, text=True, check=False).stdout


def content_of(path: str, text: str) -> str:
    """Returns a hash that ignores the file's name, and the folders and order of its includes, so that a move needs no check."""
    lines = filter(None, INCLUDE.sub("", text).splitlines())
    return lint_memory.digest(os.path.splitext(path)[1], *sorted(INCLUDE.findall(text)), "", *lines)


def contents_at(commit: str) -> dict[str, str]:
    """Returns content_of for each C++ file of a commit."""
    paths = [path for path in git("ls-tree", "-rz", "--name-only", commit).split("\0") if path.endswith(CPP)]
    names = "".join(f"{commit}:{path}\n" for path in paths).encode()
    output = subprocess.run(["git", "cat-file", "--batch"], input=names, stdout=subprocess.PIPE, check=True).stdout
    contents, end = {}, -1
    for path in paths:
        begin = output.index(b"\n", end + 1) + 1
        end = begin + int(output[end + 1 : begin].split()[2])  # the line `HASH blob SIZE`
        contents[path] = content_of(path, output[begin:end].decode(errors="surrogateescape"))
    return contents


def last_landed() -> str:
    """Returns the commit where the work left the main branch or LINT_BASE. Returns HEAD if the clone shows neither."""
    for ref in filter(None, (os.environ.get("LINT_BASE"), "upstream/main", "origin/main", "main")):
        if base := git("merge-base", "HEAD", ref).strip():
            return base
    return "HEAD"


def base_commit(landed: str) -> str | None:
    """Returns the commit before the recent ones, or `landed` if that is older. Returns None if there are no commits."""
    commits = git("rev-list", "--first-parent", f"--max-count={RECENT_COMMITS + 1}", "HEAD").split()
    return (git("merge-base", commits[-1], landed).strip() or commits[-1]) if commits else None


def is_stored() -> bool:
    return (lint_memory.folder() / BASELINE).exists()


def has_recent_commits() -> bool:
    return bool(git("rev-parse", "--verify", "--quiet", f"HEAD~{RECENT_COMMITS}"))


def is_too_shallow() -> bool:
    """Returns true if neither the machine nor the clone can show which committed files are new."""
    return not is_stored() and git("rev-parse", "--is-shallow-repository").strip() == "true" and not has_recent_commits()


def stored_baseline(files: dict[str, list[str]], base: str) -> dict[str, list[str]]:
    """Returns the machine's baseline. Stores `files` as the baseline if there is none, unless the clone is too shallow."""
    if is_too_shallow():
        return files
    path = lint_memory.folder() / BASELINE
    if not is_stored():
        path.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.NamedTemporaryFile("w", dir=path.parent, delete=False) as stream:
            json.dump(files, stream)
            stream.flush()
            os.fsync(stream.fileno())
        os.replace(stream.name, path)
        print(f"lint: this machine has no records, so --changed trusts the files of {base}", flush=True)
    baseline: dict[str, list[str]] = json.loads(path.read_text())
    return baseline


def trusted(present: dict[str, str]) -> tuple[set[str], set[str]]:
    """Returns the contents that tier 2 trusts to compile alone, and those that it trusts to pass clang-tidy.

    `present` has content_of for the working tree, which stands in for the base commit if there are no commits.
    """
    landed = last_landed()
    if base := base_commit(landed):
        contents, old, checks = contents_at(base), git("show", f"{base}:{OLD_FILES}"), git("show", f"{landed}:{CHECKS}")
    else:
        contents, old, checks = present, lint_memory.read(OLD_FILES), lint_memory.read(CHECKS)
    linted = {contents[path] for path in contents.keys() - old.splitlines()}
    compiled = set(contents.values())
    baseline = stored_baseline({"alone": sorted(compiled), lint_memory.digest(checks): sorted(linted)}, base or "the checkout")
    if not has_recent_commits():
        print(f"lint: the clone has under {RECENT_COMMITS} commits of history, so --changed can miss older changes", flush=True)
    # Recent changes are never trusted, even if the baseline comes from an archive or a newer branch that had them.
    return compiled.intersection(baseline["alone"]), linted.intersection(baseline.get(lint_memory.digest(lint_memory.read(CHECKS)), ()))
