"""Passes lease records to the workers that multiprocessing starts without a fork, so that fast failover waits for them too."""

from __future__ import annotations

import contextlib
import functools
import os
import weakref

_SHARED_MAX = 128  # a fork server accepts 256 descriptors for a worker
_shared: set[SharedRecord] = set()


def _has_file(descriptor: int, file: os.stat_result) -> bool:
    """Returns false if the service has closed the descriptor, and perhaps reused it."""
    try:
        return os.path.samestat(os.fstat(descriptor), file)
    except OSError:
        return False


def _close(descriptor: int, file: os.stat_result) -> None:
    if _has_file(descriptor, file):
        os.close(descriptor)


class SharedRecord:
    """A writable descriptor of a lease record. Each worker that starts before `release` keeps a copy until it exits."""

    def __init__(self, descriptor: int) -> None:
        self.descriptor = os.dup(descriptor)
        self._file = os.fstat(self.descriptor)
        _shared.add(self)

    def is_open(self) -> bool:
        """Returns true if the descriptor still refers to the record."""
        return _has_file(self.descriptor, self._file)

    def release(self) -> None:
        """Stops writing to the record. The descriptor stays valid while another thread may be passing it to a worker."""
        _shared.discard(self)
        if self.is_open():
            with contextlib.suppress(OSError), open(os.devnull, "rb") as null:
                os.dup2(null.fileno(), self.descriptor, inheritable=False)
            weakref.finalize(self, _close, self.descriptor, os.fstat(self.descriptor))


class _Carrier:
    """Is pickled with each new worker, and adds the shared records to the descriptors that the worker receives."""

    def __reduce__(self) -> tuple[type[bool], tuple[()]]:
        from multiprocessing import context, reduction  # noqa: PLC0415

        starter = context.get_spawning_popen()
        if starter is not None:
            records = [record for record in _shared.copy() if record.is_open()][:_SHARED_MAX]
            vars(starter)["_conclave_records"] = records
            for record in records:
                reduction.DupFd(record.descriptor)
        return bool, ()


@functools.cache
def install() -> None:
    """Makes the workers of this process receive its shared records."""
    from multiprocessing import spawn  # noqa: PLC0415  # only services with fast failover pay for it

    # multiprocessing has no hook for a start. It sends this data to each worker, which ignores unknown keys.
    prepare = spawn.get_preparation_data
    spawn.get_preparation_data = lambda name: {**prepare(name), "conclave": _Carrier()}
