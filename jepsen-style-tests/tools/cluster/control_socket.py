"""The socket in a cluster's directory, by which other programs of the same user command it while it runs."""

import contextlib
import glob
import json
import os
import selectors
import socket
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping

from cluster.cluster import Cluster
from cluster.control import Control

NAME = "control"
ANSWER_READ_WITHIN_S = 5
PIECE_BYTES = 1 << 16
END = {"do": "end"}  # all of it, if it was started to stay


@contextlib.contextmanager
def _short_path(directory: str) -> Iterator[str]:
    """Of the socket: the kernel takes no more than 107 bytes, and temporary directories may have long names."""
    opened = os.open(directory, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        yield f"/proc/self/fd/{opened}/{NAME}"
    finally:
        os.close(opened)


def ask(directory: str, request: Mapping[str, object]) -> dict[str, object]:
    """What the cluster answers; raises OSError when none answers there."""
    with _short_path(directory) as path, socket.socket(socket.AF_UNIX) as connection:
        connection.connect(path)
        connection.sendall(json.dumps(request).encode() + b"\n")
        with connection.makefile("rb") as answers:
            line = answers.readline()
    if not line:
        raise ConnectionResetError("the cluster exited before it responded")
    answer = json.loads(line)
    assert isinstance(answer, dict)
    return answer


def running_clusters() -> list[str]:
    """The directories of all clusters of this user that take commands."""
    found = []
    for path in glob.glob(os.path.join(glob.escape(tempfile.gettempdir()), "conclave-test-*", NAME)):
        with contextlib.suppress(OSError), _short_path(os.path.dirname(path)) as short, socket.socket(socket.AF_UNIX) as probe:
            probe.connect(short)
            found.append(os.path.dirname(path))
    return sorted(found)


class _Lines:
    """Requests from a descriptor, each answered in turn."""

    def __init__(self, descriptor: int, answer: Callable[[str], None], ended: Callable[[], None]):
        self._descriptor = descriptor
        self._answer = answer
        self._ended = ended
        self._rest = b""

    def read(self) -> None:
        try:
            piece = os.read(self._descriptor, PIECE_BYTES)
        except OSError:
            piece = b""
        *lines, self._rest = (self._rest + piece).split(b"\n")
        for line in filter(bytes.strip, lines):
            self._answer(line.decode(errors="replace"))
        if not piece:
            self._ended()


class Server:
    """Commands a cluster as it is told, at its socket and elsewhere, until end() is called."""

    def __init__(self, cluster: Cluster, may_be_ended: bool = False):
        self._control = Control(cluster)
        self._may_be_ended = may_be_ended
        self._ended = False
        self._selector = selectors.DefaultSelector()
        self._listener = socket.socket(socket.AF_UNIX)
        with _short_path(cluster.directory) as path:
            self._listener.bind(path)
        self._listener.listen()
        self.call_when_ready(self._listener.fileno(), self._accept)

    def call_when_ready(self, descriptor: int, act: Callable[[], None]) -> None:
        """Whenever there is something to read."""
        self._selector.register(descriptor, selectors.EVENT_READ, act)

    def serve_standard_input(self) -> None:
        """Takes requests there too, answers on standard output, and ends with it."""
        lines = _Lines(sys.stdin.fileno(), lambda line: print(json.dumps(self._answer(line)), flush=True), self.end)
        self.call_when_ready(sys.stdin.fileno(), lines.read)

    def run(self) -> None:
        while not self._ended:
            for key, _ in self._selector.select():
                key.data()

    def end(self) -> None:
        self._ended = True

    def _answer(self, line: str) -> dict[str, object]:
        with contextlib.suppress(ValueError):
            if json.loads(line) == END:
                return self._end_if_told()
        return self._control.answer(line)

    def _end_if_told(self) -> dict[str, object]:
        if not self._may_be_ended:
            return {"ok": False, "error": "this cluster stops when the command of `run` exits"}
        self.end()
        return {"ok": True}

    def _accept(self) -> None:
        connection, _ = self._listener.accept()
        connection.settimeout(ANSWER_READ_WITHIN_S)

        def close() -> None:
            self._selector.unregister(connection)
            connection.close()

        def answer(line: str) -> None:
            with contextlib.suppress(OSError):  # who does not wait for it
                connection.sendall(json.dumps(self._answer(line)).encode() + b"\n")

        self.call_when_ready(connection.fileno(), _Lines(connection.fileno(), answer, close).read)
