"""Whether programs that know the API as JSON get on with a real member: etcd3gw, browsers, WebSockets.

python3 -m e2e gateway
"""

import base64
import http.client
import json
import signal
import socket
import sys
import threading
from typing import Iterator

import etcd3gw

from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from e2e.support.settings import SERVER

LONG_TTL_S = 1000


def expect(what: str, got: object, wanted: object) -> None:
    if got != wanted:
        sys.exit(f"gateway: {what}: got {got!r}, expected {wanted!r}")


def keys(client: etcd3gw.Etcd3Client) -> None:
    client.put("a/1", "one")
    expect("a value", client.get("a/1"), [b"one"])
    expect("a new key", client.create("a/2", "two"), True)
    expect("a key that exists", client.create("a/2", "three"), False)
    expect("a replaced value", client.replace("a/2", "two", "zwei"), True)
    expect("a prefix, descending", [value for value, _ in client.get_prefix("a/", sort_order="descend")], [b"zwei", b"one"])
    big = "x" * (1 << 20)
    client.put("big", big)
    expect("a value of 1 MiB", client.get("big"), [big.encode()])
    expect("a deleted prefix", client.delete_prefix("a/"), True)
    expect("what it has left", client.get_prefix("a/"), [])


def leases(client: etcd3gw.Etcd3Client) -> None:
    lease = client.lease(ttl=LONG_TTL_S)
    client.put("leased", "x", lease=lease)
    expect("the keys of a lease", lease.keys(), [b"leased"])
    expect("a renewed lease", lease.refresh(), LONG_TTL_S)
    lease.revoke()
    expect("a key without its lease", client.get("leased"), [])
    with client.lock("door", ttl=LONG_TTL_S) as lock:
        expect("a lock", lock.is_acquired(), True)
        expect("a lock that is taken", client.lock("door", ttl=LONG_TTL_S).acquire(), False)


def watches(client: etcd3gw.Etcd3Client, member: Member) -> None:
    watchers = member.metric("etcd_debugging_mvcc_watcher_total")
    events, cancel = client.watch_prefix("w/")
    wait_until(lambda: member.metric("etcd_debugging_mvcc_watcher_total") > watchers, HANG_LIMIT_S, "the watch to be created")
    writer = threading.Thread(target=lambda: [client.put(f"w/{i}", str(i)) for i in range(5)])
    writer.start()
    signal.alarm(HANG_LIMIT_S)  # etcd3gw waits for events without a timeout
    seen = [next(events)["kv"]["value"] for _ in range(5)]
    signal.alarm(0)
    writer.join()
    expect("the events of a prefix", seen, [b"0", b"1", b"2", b"3", b"4"])
    cancel()
    wait_until(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == watchers, HANG_LIMIT_S, "the end of the watch of a client that has left")


def pages(member: Member) -> None:
    """A page of another site, also one whose name has come to mean this machine, writes nothing."""

    def put(**headers: str) -> int:
        connection = http.client.HTTPConnection("127.0.0.1", member.client_port, timeout=HANG_LIMIT_S)
        connection.request("POST", "/v3/kv/put", '{"key":"cGFnZQ=="}', headers)
        return connection.getresponse().status

    own = f"127.0.0.1:{member.client_port}"
    expect("a page of another site", put(Origin="http://evil.example"), 403)
    expect("a name that has changed its meaning", put(Origin="http://evil.example", Host="evil.example"), 403)
    expect("a proxy that passes on its own name", put(Host="etcd.example"), 200)
    expect("a page of this very address", put(Origin=f"http://{own}", Host=own), 200)


def nested(client: etcd3gw.Etcd3Client) -> None:
    """A transaction is either executed and answered, or rejected and not executed."""
    for levels in (40, 45, 200):
        key = f"nested/{levels}"
        # With line breaks, as MIME encoders write base64.
        put = {"key": base64.b64encode(key.encode()).decode(), "value": base64.encodebytes(b"v" * 100).decode()}
        txn: dict = {"success": [{"request_put": put}]}
        for _ in range(levels):
            txn = {"success": [{"request_txn": txn}]}
        response = client.session.post(client.get_url("/kv/txn"), json=txn, timeout=HANG_LIMIT_S)
        expect(
            f"{levels} nested transactions",
            (response.status_code, response.text.count("response_txn"), client.get(key)),
            (200, levels, [b"v" * 100]) if levels < 200 else (400, 0, []),
        )


def texts(stream) -> Iterator[dict]:
    """What a WebSocket's server says; its frames are not masked."""
    while True:
        first, length = stream.read(2)
        if length > 125:
            length = int.from_bytes(stream.read(2 if length == 126 else 8), "big")
        payload = stream.read(length)
        if first == 0x81:
            yield json.loads(payload)


def dialogue(member: Member) -> None:
    """A watch over a WebSocket gets another request while it goes on."""

    def say(text: str) -> None:
        connection.sendall(bytes([0x81, 0x80 | len(text), 0, 0, 0, 0]) + text.encode())

    with socket.create_connection(("127.0.0.1", member.client_port), HANG_LIMIT_S) as connection:
        key = base64.b64encode(b"0123456789abcdef").decode()
        connection.sendall(
            (
                "GET /v3/watch HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                f"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {key}\r\n\r\n"
            ).encode()
        )
        stream = connection.makefile("rb")
        expect("the answer to a WebSocket", stream.readline().split()[1], b"101")
        while stream.readline() != b"\r\n":
            pass
        answers = texts(stream)
        say('{"create_request":{"key":"cw=="}}')
        expect("a watch over a WebSocket", next(answers)["result"]["created"], True)
        say('{"create_request":{"key":"dA=="}}')
        expect("another one", next(answers)["result"]["watch_id"], "1")


def long_watch_requests(member: Member) -> None:
    """Long messages of a stream are converted on another thread. They keep their order among the short ones."""
    sizes = {1: 100_000, 2: 3, 3: 3000, 4: 100_000, 5: 3}
    body = "".join(json.dumps({"create_request": {"key": base64.b64encode(b"k" * size).decode(), "watch_id": watch_id}}) for watch_id, size in sizes.items())
    connection = http.client.HTTPConnection("127.0.0.1", member.client_port, timeout=HANG_LIMIT_S)
    connection.request("POST", "/v3/watch", body)
    response = connection.getresponse()
    expect("the order of long and short watch requests", [int(json.loads(response.readline())["result"]["watch_id"]) for _ in sizes], list(sizes))
    connection.close()
    connection.request("POST", "/v3/watch", '{"create_request":' + " " * 100_000 + "}")
    expect("a long watch request that is malformed", connection.getresponse().status, 400)
    connection.close()


def main() -> int:
    with Cluster(Binary.of(SERVER)) as cluster:
        member = cluster.members[0]
        # As it comes: with the oldest of the paths.
        client = etcd3gw.client(host="127.0.0.1", port=member.client_port, timeout=HANG_LIMIT_S)
        keys(client)
        leases(client)
        nested(client)
        watches(client, member)
        pages(member)
        dialogue(member)
        long_watch_requests(member)
    print("gateway: clients of JSON are served")
    return 0
