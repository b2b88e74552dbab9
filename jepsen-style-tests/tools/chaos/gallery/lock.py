"""A lock on one key, for the gallery's Python services."""

import threading
import time
import uuid

from store_client import NAME, Store, StoreError, created_at, decode, encode, put

TTL_S = 3


def _keep_alive(lease: str) -> None:
    store = Store()
    while "TTL" in store.retry("lease/keepalive", ID=lease):
        time.sleep(TTL_S / 3)


def acquire(store: Store, key: str, with_lease: bool = True) -> int:
    """Blocks until this process holds the lock, and returns the fencing token: the revision at which it created the key."""
    value = f"{NAME} {uuid.uuid4()}"
    while True:
        time.sleep(0.2)
        holders = store.retry("kv/range", key=encode(key)).get("kvs")
        if holders and decode(holders[0]["value"]) == value:
            if with_lease:
                threading.Thread(target=_keep_alive, args=(holders[0]["lease"],), daemon=True).start()
            return int(holders[0]["create_revision"])
        if not holders:
            try:
                lease = store.call("lease/grant", TTL=TTL_S)["ID"] if with_lease else "0"
                store.call("kv/txn", compare=[created_at(key, 0)], success=[put(key, value, lease)])
            except StoreError as error:
                print(error)  # the next read shows whether the key was created
