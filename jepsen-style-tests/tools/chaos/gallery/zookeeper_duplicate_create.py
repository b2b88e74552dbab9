"""Mistake: a sequential create is repeated after ConnectionLoss. The first one may have been applied, so the order is queued twice.

The fix puts the order's ID into the node's name, and looks for that node before it tries again.
"""

import functools
import time
import uuid

from zookeeper_client import FIXED, connect, create_once, retry

client = connect()
retry(client.ensure_path, "/orders")
while True:
    order = uuid.uuid4().hex
    data = f"order {order}".encode()
    if FIXED:
        create_once(client, "/orders", order, data)
    else:
        retry(functools.partial(client.create, "/orders/order-", data, sequence=True))
    print(f"queued order {order}")
    time.sleep(0.2)
