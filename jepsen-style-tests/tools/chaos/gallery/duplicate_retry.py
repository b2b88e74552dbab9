"""Mistake: a write without an answer is sent again as a new write. The first one may have been applied, so the order is placed twice.

The fix makes the retry idempotent: it uses the same key, and creates it only if it does not exist.
"""

import time
import uuid

from store_client import FIXED, Store, StoreError, created_at, put

store = Store()
while True:
    order = uuid.uuid4()
    while True:
        key = f"orders/{order if FIXED else uuid.uuid4()}"
        try:
            store.call("kv/txn", compare=[created_at(key, 0)], success=[put(key, f"order {order}")])
            break
        except StoreError as error:
            print(f"retrying order {order}: {error}")
    print(f"placed order {order}")
    time.sleep(0.2)
