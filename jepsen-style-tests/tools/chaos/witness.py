"""Records every write to some keys, in order, from watches on the store itself."""

import contextlib
import threading
import time
from typing import Any, Callable, Iterable, Sequence

from cluster import HANG_LIMIT_S

from chaos.evidence import Keys, Write
from chaos.store import NoAnswer, Stream, ask_any, decoded, encoded, prefix_range

RETRY_AFTER_S = 0.05


class _Watch:
    """Follows one key or prefix at a majority of the members, so that a fault of a minority does not delay the record."""

    def __init__(self, addresses: Sequence[str], keys: Keys, clock: Callable[[], float]):
        self.keys = keys
        self.is_complete = True  # False once writes were compacted before they were recorded
        self._addresses = addresses
        self._clock = clock
        self._range = prefix_range(keys.text) if keys.is_prefix else {"key": encoded(keys.text)}
        self._lock = threading.Lock()
        self._stop = threading.Event()
        self._streams: dict[str, Stream] = {}
        self._writes: dict[str, list[Write]] = {}
        self._revision = 0  # all writes up to it are recorded
        self._threads = [threading.Thread(target=self._follow, args=(address,), daemon=True) for address in addresses[: len(addresses) // 2 + 1]]

    def start(self) -> None:
        """Records the present values first. Raises NoAnswer."""
        found = ask_any(self._addresses, "kv/range", HANG_LIMIT_S, **self._range)
        self._record([{"kv": pair} for pair in found.get("kvs", ())])
        self._revision = int(found["header"]["revision"])
        for thread in self._threads:
            thread.start()

    def close(self) -> None:
        self._stop.set()
        while any(thread.is_alive() for thread in self._threads):
            for stream in list(self._streams.values()):
                stream.close()  # again and again, because a thread may be about to connect
            time.sleep(RETRY_AFTER_S)

    def writes(self, last: int = 0) -> dict[str, list[Write]]:
        with self._lock:
            return {key: writes[-last:] for key, writes in self._writes.items()}

    def catch_up(self, deadline: float) -> int | None:
        """Waits until all present writes are recorded, and returns the store's revision. Returns None if that fails."""
        with contextlib.suppress(NoAnswer):
            found = ask_any(self._addresses, "kv/range", deadline - time.monotonic(), keys_only=True, **self._range)
            revision = int(found["header"]["revision"])
            while self.is_complete and time.monotonic() < deadline:
                if self._equals(found) or self._revision >= revision:
                    return revision
                time.sleep(0.02)
        return None

    def _equals(self, found: dict[str, Any]) -> bool:
        """Returns whether the record ends with the versions that a range request has found."""
        recorded = {key: last.revision for key, (last,) in self.writes(last=1).items() if last.value is not None}
        return recorded == {decoded(pair["key"]): int(pair["mod_revision"]) for pair in found.get("kvs", ())}

    def _follow(self, address: str) -> None:
        while True:
            stream = self._streams[address] = Stream(address, "watch", {"create_request": {**self._range, "start_revision": self._revision + 1}})
            for response in stream:
                self._record(response.get("events", ()))
                if "compact_revision" in response:
                    self._skip_to(int(response["compact_revision"]))
                if response.get("canceled") or "compact_revision" in response:
                    break
            if not self.is_complete or self._stop.wait(RETRY_AFTER_S):
                return

    def _skip_to(self, compacted: int) -> None:
        """A compaction loses nothing if the keys had not changed since the last recorded write."""
        with contextlib.suppress(NoAnswer):  # the next watch comes here again
            is_unchanged = self._equals(ask_any(self._addresses, "kv/range", 0, keys_only=True, revision=compacted, **self._range))
            with self._lock:
                if self._revision < compacted:  # or another member has delivered the writes
                    self.is_complete &= is_unchanged
                    self._revision = compacted

    def _record(self, events: Iterable[dict[str, Any]]) -> None:
        with self._lock:
            at_s = self._clock()
            for event in [event for event in events if self.is_complete and int(event["kv"]["mod_revision"]) > self._revision]:
                pair = event["kv"]
                self._revision = int(pair["mod_revision"])
                value = None if event.get("type") == "DELETE" else decoded(pair.get("value", ""))
                self._writes.setdefault(decoded(pair["key"]), []).append(Write(at_s, self._revision, value))


class Witness:
    """A context manager. Entering reads the keys, and raises NoAnswer if it cannot."""

    def __init__(self, addresses: Sequence[str], wanted: Iterable[Keys], clock: Callable[[], float]):
        distinct = list(dict.fromkeys(wanted))
        self._watches = [_Watch(addresses, keys, clock) for keys in distinct if not any(other != keys and other.covers(keys) for other in distinct)]

    def __enter__(self) -> "Witness":
        try:
            for watch in self._watches:
                watch.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for watch in self._watches:
            watch.close()

    def writes(self, last: int = 0) -> dict[str, list[Write]]:
        """Returns all writes, or only the last ones, by key."""
        return {key: writes for watch in self._watches for key, writes in watch.writes(last).items()}

    def complete(self) -> list[Keys]:
        """Returns the keys whose record has no gap, although it may be behind the store."""
        return [watch.keys for watch in self._watches if watch.is_complete]

    def latest(self, key: str, count: int) -> list[Write]:
        """Returns the last writes of a key."""
        return next((watch.writes(last=count).get(key, []) for watch in self._watches if key in watch.keys), [])

    def catch_up(self, within_s: float) -> dict[Keys, int | None]:
        """Waits until all present writes are recorded. Returns the revision up to which each record is complete, or None if it is not."""
        deadline = time.monotonic() + within_s
        return {watch.keys: watch.catch_up(deadline) for watch in self._watches}
