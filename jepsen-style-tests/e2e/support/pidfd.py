"""Replaces `os.pidfd_open` and `signal.pidfd_send_signal`, which portable builds of Python lack."""

import ctypes
import os

SYS_PIDFD_SEND_SIGNAL = 424
SYS_PIDFD_OPEN = 434


def _call(*arguments: int) -> int:
    result = ctypes.CDLL(None, use_errno=True).syscall(*map(ctypes.c_long, arguments))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def pidfd_open(pid: int) -> int:
    """Returns a descriptor of the process. Raises OSError, such as ProcessLookupError."""
    return _call(SYS_PIDFD_OPEN, pid, 0)


def pidfd_send_signal(descriptor: int, number: int) -> None:
    """Sends a signal to the process. Raises OSError, such as ProcessLookupError."""
    _call(SYS_PIDFD_SEND_SIGNAL, descriptor, number, 0, 0)
