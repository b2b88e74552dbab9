"""A kazoo client that queues an item, takes a lock, and empties the queue with fenced writes, until it is killed.

It connects with the variables of the production cluster, and opens a new session only if the old one has expired.
It prints these lines, with the times of the call and its return on the monotonic clock:

    added ITEM CALLED RETURNED
    fenced TOKEN CALLED RETURNED    a write succeeded under the lock, whose node was created by the transaction TOKEN
    saw ITEM CALLED RETURNED        before the attempt to take it
    took ITEM CALLED RETURNED
    empty - CALLED RETURNED
"""

import contextlib
import itertools
import os
import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NoNodeError
from kazoo.retry import KazooRetry

LOCK, QUEUE = "/lock", "/queue"
SESSION_TIMEOUT_S = 6
PAUSE_S = 0.4


def report(event: str, subject: object, called_s: float) -> None:
    os.write(1, f"{event} {subject} {called_s} {time.monotonic()}\n".encode())


def write_fenced(client: KazooClient, lock_node: str, item: str = "") -> bool:
    """Deletes the item, or writes the queue's node, if the lock's node still exists. Returns false if it does not."""
    transaction = client.transaction()
    transaction.check(lock_node, 0)
    if item:
        transaction.delete(f"{QUEUE}/{item}")
    else:
        transaction.set_data(QUEUE, lock_node.encode())
    return not any(isinstance(result, Exception) for result in transaction.commit())


def consume(client: KazooClient, lock_node: str) -> None:
    token, called_s = client.get(lock_node)[1].czxid, time.monotonic()
    if not write_fenced(client, lock_node):
        return
    report("fenced", token, called_s)
    for node in sorted(client.get_children(QUEUE)):
        item, began_s = client.get(f"{QUEUE}/{node}")[0].decode(), time.monotonic()
        report("saw", item, began_s)
        if not write_fenced(client, lock_node, node):
            return
        report("took", item, began_s)
    report("empty", "-", called_s)


def work(client: KazooClient, item: str) -> None:
    called_s = time.monotonic()
    client.create(f"{QUEUE}/item-", item.encode(), sequence=True, makepath=True)
    report("added", item, called_s)
    lock = client.Lock(LOCK)
    try:
        if lock.acquire():
            consume(client, f"{LOCK}/{lock.node}")
    finally:
        client.retry(release, client, lock.prefix)


def release(client: KazooClient, prefix: str) -> None:
    """Deletes the lock's node by its prefix, because Lock.release leaves it behind if the connection is lost at the wrong time."""
    client.sync(LOCK)
    with contextlib.suppress(NoNodeError):
        for node in client.get_children(LOCK):
            if node.startswith(prefix):
                client.delete(f"{LOCK}/{node}")


def main(name: str) -> None:
    forever = {"max_tries": -1, "max_delay": 1}
    client = KazooClient(
        os.environ["CONCLAVE_ZOOKEEPER"],
        SESSION_TIMEOUT_S,
        connection_retry=KazooRetry(**forever),
        command_retry=KazooRetry(**forever),
        use_ssl=True,
        ca=os.environ["ETCDCTL_CACERT"],
        certfile=os.environ["ETCDCTL_CERT"],
        keyfile=os.environ["ETCDCTL_KEY"],
    )
    client.start_async().wait()
    for number in itertools.count():
        try:
            work(client, f"{name}-{number}")
        except KazooException as error:
            print(repr(error), file=sys.stderr, flush=True)
        time.sleep(PAUSE_S)


if __name__ == "__main__":
    main(*sys.argv[1:])
