"""Mistake: the leader ignores the expiry of its session. Its client starts a new session and keeps writing, so two processes lead.

The fix makes each write a `multi` that checks the leader's ephemeral node, and campaigns again when the check fails.
"""

import time
import uuid

from kazoo.exceptions import NoNodeError
from zookeeper_client import FIXED, NAME, connect, create_once, retry

CANDIDATES, PROGRESS = "/jobs/candidates", "/jobs/progress"


def sequence_of(node: str) -> int:
    return int(node.rpartition("-")[2])


def campaign() -> str:
    """Blocks until this process has the first of the candidates' nodes, and returns its name."""
    while True:
        node = create_once(client, CANDIDATES, uuid.uuid4().hex, NAME.encode(), ephemeral=True)
        while node in (candidates := retry(client.get_children, CANDIDATES)):
            if node == min(candidates, key=sequence_of):
                return str(node)
            time.sleep(0.2)


def write(node: str) -> bool:
    """Returns false if the check has failed."""
    transaction = client.transaction()
    if FIXED:
        transaction.check(f"{CANDIDATES}/{node}", 0)
    transaction.set_data(PROGRESS, f"by {sequence_of(node)} {NAME}".encode())
    return not any(isinstance(result, NoNodeError) for result in transaction.commit())


client = connect()
for path in (CANDIDATES, PROGRESS):
    retry(client.ensure_path, path)
while True:
    own = campaign()
    print(f"leading with token {sequence_of(own)}")
    while retry(write, own):
        time.sleep(0.1)
    print("no longer leading")
