"""Periodic revision compaction during a load, done by a client so that every server gets the same calls."""

import concurrent.futures
import threading

import grpc
from e2e.support import rpc


class Compactor:
    """While entered, compacts every `every_s` seconds to the revision that was current one period earlier.

    Leaving raises the grpc.RpcError of a rejected call. An interrupted call is left to the next period."""

    def __init__(self, address: str, every_s: float):
        self._address = address
        self._every_s = every_s
        self._stopped = threading.Event()
        self._thread = concurrent.futures.ThreadPoolExecutor(1)
        self.compactions = 0
        self.revision = 0  # of the last compaction

    def __enter__(self) -> "Compactor":
        self._running = self._thread.submit(self._run)
        return self

    def __exit__(self, failure: type[BaseException] | None, *_: object) -> None:
        self._stopped.set()
        self._thread.shutdown()
        if failure is None:
            self._running.result()

    def _run(self) -> None:
        with rpc.Connection(self._address) as connection:
            target, attempted = current_revision(connection), 0
            while not self._stopped.wait(self._every_s):
                try:
                    current = current_revision(connection)
                    if target > attempted:  # a second compaction to the same revision is an error
                        attempted = target
                        connection.call("KV.Compact", revision=target)
                        self.revision = target
                        self.compactions += 1
                    target = current
                except grpc.RpcError as error:
                    if error.code() not in rpc.INTERRUPTED:
                        raise


def current_revision(connection: rpc.Connection) -> int:
    """Returns the store's revision, by a linearizable read of a key that does not exist."""
    return int(connection.call("KV.Range", key=b"\0").header.revision)
