"""Services on kazoo. The argument names the service, and FIXED=1 selects its corrected twin. An error starts a new session."""

import os
import sys
import threading
import time
import uuid

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NodeExistsError
from kazoo.handlers.threading import KazooTimeoutError

FIXED = os.environ.get("FIXED") == "1"


def register(client: KazooClient) -> None:
    """Creates this copy's ephemeral node, at the start and after each reconnection."""
    path = f"/services/{os.environ['CONCLAVE_PROGRAM']}"
    state_changed = threading.Event()
    client.add_listener(lambda _: state_changed.set())
    while True:
        state_changed.clear()
        try:
            client.create(path, b"up", ephemeral=True, makepath=True)
        except NodeExistsError:
            print("the node exists already", flush=True)
            if FIXED and client.get(path)[1].ephemeralOwner != (client.client_id or [None])[0]:
                client.delete(path)
                continue
        state_changed.wait()


def produce(client: KazooClient) -> None:
    """Keeps a few jobs in the queue."""
    queue = client.LockingQueue("/queue")
    while True:
        if len(queue) < 10:
            queue.put(uuid.uuid4().hex.encode())
        time.sleep(0.3)


def consume(client: KazooClient) -> None:
    """Takes jobs, and records a result for each. The twin removes the job in the same transaction."""
    client.ensure_path("/results")
    while True:
        queue = client.LockingQueue("/queue")
        job = queue.get(timeout=2)
        if job is None:
            continue
        time.sleep(0.1)  # the work
        if FIXED:
            entry, _ = queue.processing_element
            transaction = client.transaction()
            transaction.delete(f"/queue/entries/{entry}")
            transaction.delete(f"/queue/taken/{entry}")
            transaction.create("/results/job-", job, sequence=True)
            if any(isinstance(result, Exception) for result in transaction.commit()):
                return  # a new session releases the job
        elif queue.holds_lock():
            client.create("/results/job-", job, sequence=True)
            queue.consume()


def main() -> None:
    service = {"register": register, "produce": produce, "consume": consume}[sys.argv[1]]
    while True:
        client = KazooClient(
            os.environ["CONCLAVE_ZOOKEEPER"],
            timeout=4,
            connection_retry={"max_tries": -1, "max_delay": 1},
            use_ssl="ETCDCTL_CACERT" in os.environ,
            ca=os.environ.get("ETCDCTL_CACERT"),
            certfile=os.environ.get("ETCDCTL_CERT"),
            keyfile=os.environ.get("ETCDCTL_KEY"),
        )
        try:
            client.start()
            service(client)
        except (KazooException, KazooTimeoutError) as error:
            print(repr(error), file=sys.stderr)
        client.stop()
        client.close()
        time.sleep(0.2)


if __name__ == "__main__":
    main()
