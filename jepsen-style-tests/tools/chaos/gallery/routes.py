"""A routing table in the store, for the gallery's services that cache it. As a program, it keeps changing the table."""

import itertools
import json
import time

from store_client import Message, Store, decode, encode, prefix

ROUTES = prefix("routes/")


class Cache:
    """A local copy of the table. It prints itself after each change, so that conclave-chaos can compare it with the store."""

    def __init__(self, store: Store):
        listing = store.retry("kv/range", **ROUTES)
        self.revision = int(listing["header"]["revision"])  # the last one that the copy contains
        self._routes = {decode(pair["key"]): decode(pair["value"]) for pair in listing.get("kvs", ())}
        self._print()

    def apply(self, events: list[Message]) -> None:
        for event in events:
            pair = event["kv"]
            if event.get("type") == "DELETE":
                self._routes.pop(decode(pair["key"]), None)
            else:
                self._routes[decode(pair["key"])] = decode(pair["value"])
            self.revision = int(pair["mod_revision"])
        if events:
            self._print()

    def _print(self) -> None:
        print("cache", json.dumps(self._routes))


def change_routes() -> None:
    store = Store()
    for number in itertools.count(time.time_ns() // 200_000_000):
        store.retry("kv/put", key=encode(f"routes/{number % 1000}"), value=encode(f"10.0.0.{number % 251}"))
        store.retry("kv/deleterange", key=encode(f"routes/{(number - 100) % 1000}"))
        time.sleep(0.2)


if __name__ == "__main__":
    change_routes()
