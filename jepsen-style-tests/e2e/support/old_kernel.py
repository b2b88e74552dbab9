"""Imitates Linux 5.10, the oldest kernel that we support: system calls that came later fail with ENOSYS."""

import ctypes
import os
import struct
import sys

# Since 5.1 calls have one number on all processors; epoll_pwait2, 441, was the first after 5.10.
FIRST_NEWER_CALL = 441

PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER = 22, 38, 2
RET_ERRNO, RET_ALLOW = 0x00050000, 0x7FFF0000
ENOSYS = 38
# Of BPF: load a word, skip if greater or equal, return.
LOAD, SKIP_IF_AT_LEAST, RETURN = 0x20, 0x35, 0x06


def forbid_newer_calls(first: int = FIRST_NEWER_CALL) -> None:
    """For this process and all that it starts."""
    program = [
        (LOAD, 0, 0, 0),  # the call's number
        (SKIP_IF_AT_LEAST, 0, 1, first),
        (RETURN, 0, 0, RET_ERRNO | ENOSYS),
        (RETURN, 0, 0, RET_ALLOW),
    ]
    instructions = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in program))
    header = ctypes.create_string_buffer(struct.pack("HxxxxxxQ", len(program), ctypes.addressof(instructions)))
    libc = ctypes.CDLL(None, use_errno=True)
    for option, *arguments in ((PR_SET_NO_NEW_PRIVS, 1, 0), (PR_SET_SECCOMP, SECCOMP_MODE_FILTER, header)):
        if libc.prctl(option, *arguments, 0, 0) != 0:
            sys.exit(f"old_kernel: prctl: {os.strerror(ctypes.get_errno())}")
    if libc.syscall(first, -1, 0, 0, 0, 0, 0) != -1 or ctypes.get_errno() != ENOSYS:
        sys.exit("old_kernel: newer system calls still work")
