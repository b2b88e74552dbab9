"""The platform wheel's `conclavectl` command. It is installed beside the package, so that it starts without importing it."""

import os
import signal
import sys


def main() -> None:
    """Replaces this process with the bundled conclavectl, which keeps the process ID. Raises OSError."""
    # At startup, Python ignores these signals and may set LC_CTYPE. A leader's command must inherit neither change.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    with open("/proc/self/environ", "rb") as original:
        entries = [entry.partition(b"=") for entry in original.read().split(b"\0")]
    program = os.path.join(os.path.dirname(__file__), "conclave/_helper/bin/conclavectl")
    os.execve(program, [program, *sys.argv[1:]], {name: value for name, _, value in entries if name})
