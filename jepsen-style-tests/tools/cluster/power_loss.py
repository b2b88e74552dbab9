"""Rolls a data directory back to its last synced state, as a power loss does.

The preloaded library writes the undo journal. jepsen-style-tests/tools/preload/journal.h describes it.
"""

import contextlib
import os
import pathlib
import shutil
import stat
import struct

_HEADER = struct.Struct("=qq")  # the synced size, and the end of the chunks
_CHUNK = struct.Struct("=qii")  # offset, size, stored size


def _is_directory(path: str) -> bool:
    return os.path.isdir(path) and not os.path.islink(path)


def _restore_names(directory: str, records: str) -> None:
    for name in os.listdir(records):
        path, record = os.path.join(directory, name), os.path.join(records, name)
        if _is_directory(path):
            shutil.rmtree(path)
        elif os.path.lexists(path):
            os.unlink(path)
        if not _is_directory(record):
            os.rename(record, path)


def _restore_content(path: str, log_path: str) -> None:
    with open(log_path, "rb") as log, open(path, "r+b") as file:
        synced_size, end = _HEADER.unpack(log.read(_HEADER.size) or bytes(_HEADER.size))
        if end == 0:
            return
        chunks = []
        while log.tell() < end:
            offset, size, stored_size = _CHUNK.unpack(log.read(_CHUNK.size))
            chunks.append((offset, size, stored_size, log.tell()))
            log.seek(stored_size, os.SEEK_CUR)
        for offset, size, stored_size, position in reversed(chunks):  # the oldest bytes win
            file.seek(offset)
            file.write(os.pread(log.fileno(), size, position) if stored_size else bytes(size))
        file.truncate(synced_size)


def _restore(path: str, journal: str) -> None:
    found = os.lstat(path)
    if stat.S_ISDIR(found.st_mode):
        if os.path.exists(records := os.path.join(journal, f"names-{found.st_ino}")):
            _restore_names(path, records)
        for name in os.listdir(path):
            _restore(os.path.join(path, name), journal)
    elif stat.S_ISREG(found.st_mode) and os.path.exists(log := os.path.join(journal, f"content-{found.st_ino}")):
        os.chmod(path, found.st_mode | stat.S_IRUSR | stat.S_IWUSR)
        _restore_content(path, log)
        os.chmod(path, found.st_mode)


def untracked_files(data_dir: str, journal: str, since_ns: int) -> list[str]:
    """Returns the relative paths of the files that were written since that time, but only by calls that the journal does not track."""
    return sorted(
        str(path.relative_to(data_dir))
        for path in pathlib.Path(data_dir).rglob("*")
        if stat.S_ISREG((found := path.lstat()).st_mode)
        and found.st_size > 0
        and found.st_mtime_ns > since_ns
        and not os.path.exists(os.path.join(journal, f"content-{found.st_ino}"))
    )


def roll_back(data_dir: str, journal: str) -> None:
    """Undoes all changes that were not synced, and removes the journal. The member must have exited. Raises OSError."""
    if os.path.exists(data_dir):
        _restore(data_dir, journal)
    with contextlib.suppress(FileNotFoundError):
        shutil.rmtree(journal)
