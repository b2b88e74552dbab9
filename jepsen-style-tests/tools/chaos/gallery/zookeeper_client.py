"""A kazoo client for the gallery's ZooKeeper services. It needs Debian's python3-kazoo."""

import os
import time
from typing import Any, Callable

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss, SessionExpiredError
from kazoo.retry import KazooRetry

FIXED = os.environ.get("FIXED") == "1"  # run the corrected twin
NAME = os.environ.get("CONCLAVE_PROGRAM", "")  # of this copy, such as "worker-2"
SESSION_TIMEOUT_S = 4.0

# The request was not answered. A write may have been applied nevertheless.
UNANSWERED = (ConnectionLoss, SessionExpiredError)


def connect() -> KazooClient:
    """Returns a client that reconnects by itself, and starts a new session when its session has expired."""
    keystore = os.environ.get("CONCLAVE_ZOOKEEPER_KEYSTORE")  # set if the cluster requires TLS
    tls = {"use_ssl": True, "ca": os.environ["ETCDCTL_CACERT"], "certfile": keystore, "keyfile": keystore} if keystore else {}
    client = KazooClient(os.environ["CONCLAVE_ZOOKEEPER"], SESSION_TIMEOUT_S, connection_retry=KazooRetry(max_tries=-1, max_delay=0.5), **tls)
    client.start(timeout=None)
    return client


def retry(call: Callable[..., Any], *arguments: Any) -> Any:
    """Repeats the call until it is answered. That is safe only for reads and idempotent writes."""
    while True:
        try:
            return call(*arguments)
        except UNANSWERED as error:
            print(f"retrying after {type(error).__name__}")
            time.sleep(0.1)


def create_once(client: KazooClient, parent: str, unique: str, data: bytes, ephemeral: bool = False) -> str:
    """Creates one sequential node whose name begins with `unique`, and returns its name. After an error it looks for that node."""
    while True:
        try:
            return str(client.create(f"{parent}/{unique}-", data, ephemeral=ephemeral, sequence=True).rpartition("/")[2])
        except UNANSWERED:
            retry(client.sync, parent)
            if created := [name for name in retry(client.get_children, parent) if name.startswith(unique)]:
                return str(created[0])
