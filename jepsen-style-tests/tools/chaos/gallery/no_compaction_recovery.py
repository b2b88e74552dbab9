"""Mistake: the watch asks for a revision that was compacted while the process was disconnected. The store cancels the watch, the process
asks for the same revision again, and the cache never changes any more.

The fix reads the whole table again, and watches from there.
"""

import time

from routes import ROUTES, Cache
from store_client import FIXED, Store, StoreError

store = Store()
cache = Cache(store)
while True:
    try:
        responses = store.stream("watch", create_request={**ROUTES, "start_revision": cache.revision + 1})
        while not (response := next(responses)).get("canceled"):
            cache.apply(response.get("events", []))
        print(f"the watch was cancelled: revision {cache.revision + 1} is compacted")
        if FIXED:
            cache = Cache(store)
        time.sleep(0.5)
    except StoreError as error:
        print(error)
