"""Mistake: the leader never finds out that its lease has expired. After a long pause or a network outage, two processes lead.

The fix makes each write conditional on the leader key, and campaigns again when the condition fails.
"""

import time

from lock import acquire
from store_client import FIXED, Store, created_at, put

store = Store()
while True:
    token = acquire(store, "jobs/leader")
    print(f"leading with token {token}")
    still_leading = [created_at("jobs/leader", token)] if FIXED else []
    while store.retry("kv/txn", compare=still_leading, success=[put("jobs/progress", f"by {token}")]).get("succeeded"):
        time.sleep(0.1)
    print("no longer leading")
