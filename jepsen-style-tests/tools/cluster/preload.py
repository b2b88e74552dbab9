"""The disk and the clocks of a member as a preloaded library shows them to it, changed while it runs."""

import dataclasses
import os
import struct
import time

LIBRARY = "libconclave_faults.so"

# The layout of jepsen-style-tests/tools/preload/settings.h.
_SETTINGS = struct.Struct("=qIIqqqd")
_HEADER = struct.Struct("=Qq")
_NUMBER = struct.Struct("=Q")
_JOURNAL_ERROR_AT = _HEADER.size + 2 * _SETTINGS.size
_HITS_AT = _JOURNAL_ERROR_AT + _NUMBER.size
_HITS = struct.Struct("=4Q")


@dataclasses.dataclass
class Settings:
    """As that header explains them."""

    sync_takes_ns: int = 0
    disk_is_full: bool = False
    disk_fails: bool = False
    since_ns: int = 0
    wall_ahead_ns: int = 0
    monotonic_ahead_ns: int = 0
    drift: float = 0.0

    @property
    def disk_is_faulty(self) -> bool:
        return bool(self.sync_takes_ns or self.disk_is_full or self.disk_fails)


class SettingsReader:
    """For whoever makes a member's faults in Python."""

    def __init__(self, control_file: str):
        self._file = os.open(control_file, os.O_RDONLY | os.O_CLOEXEC)

    def read(self) -> Settings:
        """The latest."""
        everything = os.pread(self._file, _HEADER.size + 2 * _SETTINGS.size, 0)
        changes, _ = _HEADER.unpack_from(everything)
        return Settings(*_SETTINGS.unpack_from(everything, _HEADER.size + changes % 2 * _SETTINGS.size))


class Preload:
    """What one member gets; `environment` is for its process. Without a library something else makes the faults."""

    def __init__(self, library: str | None, control_file: str, data_dir: str):
        self._settings = Settings()
        self._changes = 0
        self._file = os.open(control_file, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        os.ftruncate(self._file, _HITS_AT + _HITS.size)
        self.journal = os.path.abspath(f"{control_file}.journal")  # for power_loss.py
        self.environment = {"PRELOADED_FAULTS": control_file, "PRELOADED_FAULTS_DIRECTORY": os.path.realpath(data_dir)}
        if library is not None:
            self.environment["LD_PRELOAD"] = f"{library} {os.environ.get('LD_PRELOAD', '')}".strip()
            self.environment["PRELOADED_FAULTS_JOURNAL"] = self.journal

    def close(self) -> None:
        os.close(self._file)

    def hits(self) -> dict[str, int]:
        """Returns how many calls each fault has affected so far."""
        return dict(zip(("slow-disk", "full-disk", "fail-disk", "clock"), _HITS.unpack(os.pread(self._file, _HITS.size, _HITS_AT)), strict=True))

    def check_journal(self) -> None:
        """Raises OSError if the library could not record a change in the undo journal."""
        (error,) = _NUMBER.unpack(os.pread(self._file, _NUMBER.size, _JOURNAL_ERROR_AT))
        if error != 0:
            raise OSError(f"cannot simulate a power loss: writing the undo journal {self.journal} failed: {os.strerror(error)}")

    def _publish(self) -> None:
        self._changes += 1
        packed = _SETTINGS.pack(*dataclasses.astuple(self._settings))
        os.pwrite(self._file, packed, _HEADER.size + self._changes % 2 * _SETTINGS.size)
        os.pwrite(self._file, _NUMBER.pack(self._changes), 0)

    def set_disk(self, sync_takes_s: float | None = None, is_full: bool | None = None, fails: bool | None = None) -> None:
        """Changes what is given."""
        if sync_takes_s is not None:
            self._settings.sync_takes_ns = round(sync_takes_s * 1e9)
        if is_full is not None:
            self._settings.disk_is_full = is_full
            os.pwrite(self._file, _NUMBER.pack(0), _NUMBER.size)  # no byte is free
        if fails is not None:
            self._settings.disk_fails = fails
        self._publish()

    def set_clock(self, offset_s: float, rate: float) -> None:
        """The wall clock is that much ahead now; from now on all clocks go at that rate. Monotonic ones never jump."""
        now, settings = time.clock_gettime_ns(time.CLOCK_MONOTONIC), self._settings
        if settings.since_ns == 0 and (offset_s, rate) == (0, 1):
            return
        settings.monotonic_ahead_ns += round((now - settings.since_ns) * settings.drift)
        settings.wall_ahead_ns = round(offset_s * 1e9)
        settings.since_ns, settings.drift = now, rate - 1
        self._publish()

    def heal(self) -> None:
        self.set_disk(sync_takes_s=0, is_full=False, fails=False)
        self.set_clock(0, 1)
