"""Finds the ports, files and servers that a service would share with a second instance of itself on another cluster."""

import contextlib
import itertools
import os
import re
import tempfile
from typing import Collection, Iterator, Sequence

from chaos.machine import Machine
from chaos.reaper import descendants

LISTENING = "0A"  # the state in /proc/net/tcp
ENTRIES_MAX = 5000  # of each directory tree that is searched for changed files
DEPTH_MAX = 2
SYSTEM = ("/dev/null", "/dev/pts/", "/dev/tty", "/dev/urandom", "/dev/random", "/proc/", "/sys/", "/memfd:")


def _descriptors(pid: int | str) -> Iterator[tuple[str, str]]:
    """Yields the number and the target of each descriptor. The process may exit meanwhile."""
    with contextlib.suppress(OSError):
        for number in os.listdir(f"/proc/{pid}/fd"):
            with contextlib.suppress(OSError):
                yield number, os.readlink(f"/proc/{pid}/fd/{number}")


def _is_written_or_locked(pid: int, number: str) -> bool:
    with contextlib.suppress(OSError), open(f"/proc/{pid}/fdinfo/{number}", encoding="utf-8") as file:
        fields = dict(line.partition(":")[::2] for line in file)
        return "lock" in fields or int(fields["flags"], 8) & os.O_ACCMODE != os.O_RDONLY
    return False


def _has_written_to_disk(pid: int) -> bool:
    with contextlib.suppress(OSError), open(f"/proc/{pid}/io", encoding="utf-8") as file:
        return any(line.startswith("write_bytes") and int(line.split()[1]) for line in file)
    return False


def _foreign_socket(inodes: Collection[str], own_ports: Collection[int]) -> str:
    for table in ("/proc/net/tcp", "/proc/net/tcp6"):
        with contextlib.suppress(OSError), open(table, encoding="utf-8") as file:
            for fields in map(str.split, itertools.islice(file, 1, None)):
                local, remote = (int(address.rpartition(":")[2], 16) for address in fields[1:3])
                if fields[9] in inodes and local not in own_ports and remote not in own_ports:
                    return f"port {local}" if fields[3] == LISTENING else f"a server at port {remote}"
    return ""


def _files_below(top: str, depth: int) -> Iterator[os.DirEntry[str]]:
    with contextlib.suppress(OSError), os.scandir(top) as entries:
        for entry in sorted(entries, key=lambda entry: entry.is_dir(follow_symlinks=False)):
            if entry.is_file(follow_symlinks=False):
                yield entry
            elif depth and entry.is_dir(follow_symlinks=False) and not entry.name.startswith(("__pycache__", "conclave-test-", ".git")):
                yield from _files_below(entry.path, depth - 1)


def _changed_file(tops: dict[str, int], named: Collection[str], since: float) -> str:
    """Returns a file that has changed and is closed again. An open one is either known already, or belongs to another process.
    Each JVM has a file of its own in hsperfdata_USER."""
    paths = [*named, *(entry.path for top, depth in tops.items() for entry in itertools.islice(_files_below(top, depth), ENTRIES_MAX))]
    changed = set()
    for path in paths:
        with contextlib.suppress(OSError):
            if "hsperfdata_" not in path and os.path.isfile(path) and os.stat(path).st_mtime >= since:
                changed.add(os.path.realpath(path))
    if changed:
        changed -= {target for pid in filter(str.isdigit, os.listdir("/proc")) for _, target in _descriptors(pid)}
    return min(changed, default="")


def shared_resource(copies: Sequence[Machine], own_directory: str, own_ports: Collection[int], since: float, scenario_directory: str | None) -> str:
    """Returns a port, server or file that the copies use and that the run has not given them, or "". `since` is the wall-clock time of
    their start. A file that another process has changed meanwhile may be taken for theirs. Without `scenario_directory`, closed files do not count."""
    own_directory = os.path.realpath(own_directory)
    inodes = set()
    pids = [pid for copy in copies for pid in descendants(copy.pid)]
    for pid in pids:
        for number, target in _descriptors(pid):
            if target.startswith("socket:["):
                inodes.add(target.removeprefix("socket:[").removesuffix("]"))
            is_private = target.startswith((own_directory, *SYSTEM)) or target.endswith(" (deleted)") or str(pid) in os.path.basename(target)
            if target.startswith("/") and not is_private and _is_written_or_locked(pid, number):
                return f"the file {target}"
    if (socket := _foreign_socket(inodes, own_ports)) or scenario_directory is None:
        return socket
    words = [word for copy in copies for word in (*copy.spec.command[1:], *copy.spec.env.values())]
    named = {path for word in words for path in re.findall(r"(?<![\w}/])/[^\s:;,'\"{}]+", word)}
    tops = {tempfile.gettempdir(): 0} | dict.fromkeys((*sorted(named), scenario_directory, os.getcwd()), DEPTH_MAX) if copies else {}
    if any(map(_has_written_to_disk, pids)):  # other programs change files here all the time
        tops |= dict.fromkeys((tempfile.gettempdir(), "/var/tmp", os.path.expanduser("~")), DEPTH_MAX)
    return f"the file {path}" if (path := _changed_file(tops, named, since)) else ""
