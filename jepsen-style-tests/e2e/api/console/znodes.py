"""The ZooKeeper nodes and sessions that server/console/test/zookeeper.ts looks at."""

import contextlib
import ssl
import threading
from collections.abc import Iterator

from cluster import Cluster
from e2e.support.zookeeper.wire import PING_XID, Mode, Op, Wire, create_body, digest, i64, set_body

PING_EVERY_S = 1


def create_nodes(owner: Wire) -> None:
    owner.ok(Op.CREATE, create_body("/app", acl=((31, "digest", digest("ada", "secret")), (15, "world", "anyone"))))
    owner.ok(Op.SET_DATA, set_body("/app", '{"replicas": 3}'))
    owner.ok(Op.CREATE, create_body("/<img src=x onerror=alert(1)>", "<script>alert(2)</script>"))
    owner.ok(Op.CREATE, create_body("/app/null", None))
    owner.ok(Op.CREATE_TTL, create_body("/app/cache", flags=Mode.TTL) + i64(3_600_000))
    owner.ok(Op.CREATE_CONTAINER, create_body("/app/locks", flags=Mode.CONTAINER))
    owner.ok(Op.CREATE, create_body("/app/locks/lock-", "host-7", Mode.EPHEMERAL_SEQUENTIAL))
    owner.ok(Op.CREATE, create_body("/app/queue"))
    replies = owner.pipeline((Op.CREATE, create_body(f"/app/queue/item-{number:03}", flags=Mode.EPHEMERAL)) for number in range(120))
    assert not any(reply.err for reply in replies)


@contextlib.contextmanager
def sample_znodes(cluster: Cluster) -> Iterator[None]:
    """Creates the nodes on a production cluster, and keeps two sessions alive. Only the first has ephemeral nodes."""
    environment = cluster.environment
    tls = ssl.create_default_context(cafile=environment["ETCDCTL_CACERT"])
    tls.load_cert_chain(environment["CONCLAVE_ZOOKEEPER_KEYSTORE"])
    host, port = cluster.zookeeper_connect_string.split(",")[0].split(":")
    wires = [Wire((host, int(port)), tls) for _ in range(2)]
    create_nodes(wires[0])
    ended = threading.Event()

    def ping() -> None:
        while not ended.wait(PING_EVERY_S):
            for wire in wires:
                with contextlib.suppress(OSError):  # the test ends one session
                    wire.send(Op.PING, xid=PING_XID)

    pinger = threading.Thread(target=ping)
    pinger.start()
    try:
        yield
    finally:
        ended.set()
        pinger.join()
        for wire in wires:
            wire.drop()
