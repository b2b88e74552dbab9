"""Mistake: the lock is a plain key. If its holder is killed, the key stays, and no process ever gets the lock again.

The fix attaches the key to a lease, so that the store deletes it.
"""

import time

from lock import acquire
from store_client import FIXED, Store, created_at, put

store = Store()
while True:
    token = acquire(store, "reports/lock", with_lease=FIXED)
    print(f"holding the lock with token {token}")
    write = {"compare": [created_at("reports/lock", token)], "success": [put("reports/latest", f"by {token}")]}
    while store.retry("kv/txn", **write).get("succeeded"):
        time.sleep(0.1)
    print("the lock is lost")
