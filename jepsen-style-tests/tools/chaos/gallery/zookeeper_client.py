"""A kazoo client for the gallery's ZooKeeper services. It needs Debian's python3-kazoo."""

import os
import time
from typing import Any, Callable

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss, SessionExpiredError, SystemZookeeperError
from kazoo.retry import KazooRetry

FIXED = os.environ.get("FIXED") == "1"  # run the corrected twin
NAME = os.environ.get("CONCLAVE_PROGRAM", "")  # of this copy, such as "worker-2"
SESSION_TIMEOUT_S = 4.0

# After the first two, a write may have been applied nevertheless. The third means a full store or a rate limit.
TEMPORARY = (ConnectionLoss, SessionExpiredError, SystemZookeeperError)


def connect() -> KazooClient:
    """Returns a client that reconnects by itself, and starts a new session when its session has expired."""
    keystore = os.environ.get("CONCLAVE_ZOOKEEPER_KEYSTORE")  # set if the cluster requires TLS
    tls = {"use_ssl": True, "ca": os.environ["ETCDCTL_CACERT"], "certfile": keystore, "keyfile": keystore} if keystore else {}
    client = KazooClient(os.environ["CONCLAVE_ZOOKEEPER"], SESSION_TIMEOUT_S, connection_retry=KazooRetry(max_tries=-1, max_delay=0.5), **tls)
    client.start(timeout=None)
    return client


def retry(call: Callable[..., Any], *arguments: Any) -> Any:
    """Repeats the call until it succeeds. That is safe only for reads and idempotent writes."""
    while True:
        try:
            return call(*arguments)
        except TEMPORARY as error:
            print(f"retrying after {type(error).__name__}")
            time.sleep(0.1)


def create_once(client: KazooClient, parent: str, unique: str, data: bytes, ephemeral: bool = False) -> str:
    """Creates one sequential node whose name begins with `unique`, and returns its name. After an error it looks for that node."""
    while True:
        try:
            return str(client.create(f"{parent}/{unique}-", data, ephemeral=ephemeral, sequence=True).rpartition("/")[2])
        except TEMPORARY:
            time.sleep(0.1)
            retry(client.sync, parent)
            if created := [name for name in retry(client.get_children, parent) if name.startswith(unique)]:
                return str(created[0])
