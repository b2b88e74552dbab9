"""Rewrites keys of mixed sizes beside data that is never written again, and lists both in pages, through gRPC."""

import itertools
import math
import random
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import grpc

from chaos.evidence import Line, Outcome
from cluster import Tls
from e2e.faults.lifetime.admin import Admin
from e2e.faults.lifetime.checker import Operation, Rollback, check_ledger, outcome
from e2e.faults.lifetime.users.user import USER, User
from e2e.support import rpc

# The number of keys, by the size of their values.
HOT = {100: 65, 2_000: 24, 30_000: 10, 400_000: 1}
COLD = {200: 3000, 4_000: 300, 60_000: 20}
DIGITS = 12  # a hot value begins with the number of its write
PAGE = 250
CALL_TIMEOUT_S = 3.0
WRITE_EVERY_S = 0.04
LIST_EVERY_S = 3.0


def _values(folder: str, sizes: Mapping[int, int]) -> dict[str, bytes]:
    keys = {f"ledger/{folder}/{number:04}-{size}": size for size, count in sizes.items() for number in range(count)}
    return {key: random.Random(key).randbytes(size) for key, size in keys.items()}


class _Client:
    """Calls one endpoint, and takes the next after an error. Each connection reads the TLS files again."""

    def __init__(self, endpoints: Sequence[str], tls: Tls):
        self._endpoints = itertools.cycle(endpoints)
        self._tls = tls
        self._connection: rpc.Connection | None = None
        self.error = ""

    def call(self, method: str, **fields: Any) -> Any:
        """Returns the response, or None after an error."""
        self._connection = self._connection or rpc.Connection(next(self._endpoints), self._tls)
        try:
            return self._connection.call(method, timeout_s=CALL_TIMEOUT_S, **fields)
        except grpc.RpcError as error:
            self.error = error.details()
            self.close()
            return None

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()
        self._connection = None


class Ledger(User):
    def __init__(self, admin: Admin):
        super().__init__(admin)
        self.cold = _values("cold", COLD)
        self._hot = _values("hot", HOT)
        self._writer, self._lister = (_Client(self.fleet.client_endpoints, self.fleet.tls_of(USER)) for _ in range(2))
        self._random = random.Random(admin.trial.seed)
        self._writes: list[Operation] = []
        self._reads: list[Operation] = []
        self._lists_s: list[float] = []  # when each complete list began
        self._wrong: list[Line] = []

    def start(self) -> None:
        self._writes = [Operation(key, 0, self.clock(), math.inf) for key in self._hot]
        pairs = sorted((self.cold | {key: self._value(key, 0) for key in self._hot}).items())
        for first in range(0, len(pairs), 10):
            puts = [{"request_put": {"key": key.encode(), "value": value}} for key, value in pairs[first : first + 10]]
            self._call_until_answered(lambda these=puts: self._writer.call("KV.Txn", success=these))
        self._repeat(self._write, WRITE_EVERY_S)
        self._repeat(self._list_elsewhere, LIST_EVERY_S)

    def wait_working(self, since_s: float) -> None:
        self.admin.until(
            lambda: any(since_s < write.called_s and write.returned_s < math.inf for write in self._writes[-10:]),
            lambda: f"a write of the ledger; the last error was: {self._writer.error}",
        )
        self.admin.until(lambda: self._lists_s and self._lists_s[-1] > since_s, lambda: f"a list of the ledger; the last error was: {self._lister.error}")

    def read_through(self, address: str) -> None:
        """Blocks until one member has listed all keys."""
        client = _Client([address], self.fleet.tls_of(USER))
        self.admin.until(lambda: self._list(client), lambda: f"a list at {address}; the last error was: {client.error}")
        client.close()

    def check(self, rollbacks: Sequence[Rollback]) -> Mapping[str, Outcome]:
        reads = list(self._reads)  # before the writes, so that each value's write is among them
        return {
            "ledger: only a restore or a recovery undoes an acknowledged write": check_ledger(list(self._writes), reads, rollbacks),
            "ledger: paged lists are complete and intact": outcome(self._wrong, len(self._lists_s), "lists"),
        }

    def __exit__(self, *failure: object) -> None:
        super().__exit__(*failure)
        self._writer.close()
        self._lister.close()

    def _call_until_answered(self, call: Callable[[], Any]) -> None:
        self.admin.until(lambda: call() is not None, lambda: f"the ledger's first keys; the last error was: {self._writer.error}")

    def _value(self, key: str, number: int) -> bytes:
        return b"%0*d" % (DIGITS, number) + self._hot[key]

    def _write(self) -> None:
        key, number, called_s = self._random.choice(list(self._hot)), len(self._writes), self.clock()
        self._writes.append(Operation(key, number, called_s, math.inf))
        value = self._value(key, number)
        # The comparison keeps a write that has timed out from overwriting a later one. The previous value shows any loss before it is hidden.
        response = self._writer.call(
            "KV.Txn",
            compare=[{"key": key.encode(), "target": "VALUE", "result": "LESS", "value": value[:DIGITS]}],
            success=[{"request_put": {"key": key.encode(), "value": value, "prev_kv": True}}],
        )
        if response is not None and response.succeeded:
            self._writes[-1] = Operation(key, number, called_s, self.clock())
            self._note_read(key, response.responses[0].response_put.prev_kv.value, called_s)
        elif response is not None:
            self._wrong.append((self.clock(), f"{key} is missing, or has a number above {number}"))

    def _note_read(self, key: str, value: bytes, called_s: float) -> None:
        if value[DIGITS:] == self._hot[key] and value[:DIGITS].isdigit():
            self._reads.append(Operation(key, int(value[:DIGITS]), called_s, self.clock()))
        else:
            self._wrong.append((self.clock(), f"{key} has a value that was not written"))

    def _list_elsewhere(self) -> None:
        self._lister.close()
        self._list(self._lister)

    def _list(self, client: _Client) -> bool:
        """Reads all keys at one revision. Returns false after an error."""
        called_s, revision, after, found = self.clock(), 0, b"ledger/", {}
        while True:
            page = client.call("KV.Range", key=after + b"\0", range_end=b"ledger0", limit=PAGE, revision=revision)
            if page is None:
                return False
            revision = revision or page.header.revision
            found |= {pair.key.decode(): pair.value for pair in page.kvs}
            if not page.more:
                break
            after = page.kvs[-1].key
        for key in self._hot:
            self._note_read(key, found.pop(key, b""), called_s)
        if found != self.cold:
            wrong = sorted(key for key in found.keys() | self.cold.keys() if found.get(key) != self.cold.get(key))
            self._wrong.append((self.clock(), f"{len(wrong)} old keys are missing or wrong at revision {revision}, such as {wrong[0]}"))
        self._lists_s.append(called_s)
        return True
