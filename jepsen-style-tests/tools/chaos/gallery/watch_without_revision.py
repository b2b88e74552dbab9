"""Mistake: after a broken connection, the watch starts again at the current revision. The cache misses the changes in between.

The fix resumes at the revision after the last event that the cache has applied.
"""

from routes import ROUTES, Cache
from store_client import FIXED, Store, StoreError

store = Store()
cache = Cache(store)
while True:
    start = {"start_revision": cache.revision + 1} if FIXED else {}
    try:
        for response in store.stream("watch", create_request=ROUTES | start):
            if "compact_revision" in response:
                cache = Cache(store)
                break
            cache.apply(response.get("events", []))
    except StoreError as error:
        print(error)
