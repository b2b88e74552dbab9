"""Mistake: the process assumes that every request succeeds, so the first outage or leader change ends it.

The fix retries the write, which is idempotent.
"""

import time

from store_client import FIXED, NAME, Store, encode

store = Store()
send = store.retry if FIXED else store.call
while True:
    send("kv/put", key=encode("heartbeat"), value=encode(f"{NAME} at {time.time():.1f}"))
    time.sleep(0.2)
