"""Runs the shell commands of a page of the manual, as a reader would type them."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import tempfile
from collections.abc import Callable, Mapping

from cluster import HANG_LIMIT_S, wait_until
from e2e.support.settings import BIN

DONE = "<the commands have finished>\n"


def code_blocks(text: str) -> list[tuple[str, str]]:
    """Returns the language and the content of each fenced block of a Markdown text."""
    return re.findall(r"^```(\w*)\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)


class Shell:
    """One bash session with the programs under test on its PATH. It exits at the first command that fails."""

    def __init__(self, folder: pathlib.Path, environment: Mapping[str, str]):
        self._output = tempfile.TemporaryFile("a+b")
        self._begin = 0
        self._bash = subprocess.Popen(
            ["bash", "-e"],
            cwd=folder,
            stdin=subprocess.PIPE,
            stdout=self._output,
            stderr=self._output,
            env={**environment, "PATH": BIN + os.pathsep + os.environ["PATH"]},
            start_new_session=True,
        )

    def __enter__(self) -> "Shell":
        return self

    def __exit__(self, *_: object) -> None:
        """Terminates the shell and its background jobs. The shell runs its EXIT trap."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._bash.pid, signal.SIGTERM)
        self._bash.communicate(timeout=HANG_LIMIT_S)
        self._output.close()

    def run(self, commands: str) -> str:
        """Runs the commands, and returns the output up to their end."""
        assert self._bash.stdin is not None
        self._begin = os.fstat(self._output.fileno()).st_size
        self._bash.stdin.write(f"{{\n{commands}\n}} </dev/null\nprintf %s '{DONE}'\n".encode())
        self._bash.stdin.flush()
        return self.wait_for(lambda text: DONE in text, f"the end of:\n{commands}").replace(DONE, "")

    def wait_for(self, complete: Callable[[str], bool], description: str) -> str:
        """Returns the output since the start of the last commands, once it is complete. Background jobs may still add to it."""
        with contextlib.suppress(TimeoutError):
            wait_until(lambda: self._bash.poll() is not None or complete(self._read()), HANG_LIMIT_S, description)
        text = self._read()
        assert complete(text), f"waited in vain for {description}\nexit status of the shell: {self._bash.returncode}\noutput:\n{text}"
        return text

    def _read(self) -> str:
        size = os.fstat(self._output.fileno()).st_size
        return os.pread(self._output.fileno(), size - self._begin, self._begin).decode(errors="replace")
