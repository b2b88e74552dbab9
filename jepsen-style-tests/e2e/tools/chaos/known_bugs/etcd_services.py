"""Services on python-etcd3 and etcd3gw. The first argument names the service, and FIXED=1 selects its corrected twin.
After an error, a service starts over on the next member."""

import base64
import contextlib
import functools
import http.server
import itertools
import os
import sys
import threading
import time

import etcd3
import etcd3gw
from etcd3.client import KVMetadata

FIXED = os.environ.get("FIXED") == "1"
IDENTITY = f"{os.environ.get('CONCLAVE_PROGRAM')} {os.getpid()}"
TLS = {"ca_cert": os.environ.get("ETCDCTL_CACERT"), "cert_cert": os.environ.get("ETCDCTL_CERT"), "cert_key": os.environ.get("ETCDCTL_KEY")}
KEEPALIVES = [("grpc.keepalive_time_ms", 10_000), ("grpc.keepalive_timeout_ms", 2000), ("grpc.http2.max_pings_without_data", 0)]
TTL_S = 4


class Role(http.server.BaseHTTPRequestHandler):
    """Answers with 200 while this copy leads."""

    leads_until = 0.0

    def do_GET(self) -> None:
        self.send_response_only(200 if time.monotonic() < Role.leads_until else 503)
        self.end_headers()


def campaign(client: etcd3.Etcd3Client) -> tuple[bool, KVMetadata]:
    """Tries to create the leader key with a new lease. Returns whether that succeeded, and the key's metadata."""
    operations = client.transactions
    put, get = operations.put("leader", IDENTITY, client.lease(TTL_S)), operations.get("leader")
    won, responses = client.transaction([operations.create("leader") == 0], [put, get], [get])
    return won, responses[-1][0][1]


def lead_by_local_reads(host: str, port: int) -> None:
    """Leads while a serializable read names this copy. The twin also requires a recent renewal of the lease."""
    with etcd3.client(host, port, timeout=1, grpc_options=KEEPALIVES, **TLS) as client:
        while True:
            began = time.monotonic()
            found = client.kvstub.Range(etcd3.etcdrpc.RangeRequest(key=b"leader", serializable=True), client.timeout).kvs
            if not found:
                campaign(client)
            elif found[0].value != IDENTITY.encode():
                Role.leads_until = 0
            elif FIXED:
                if next(iter(client.refresh_lease(found[0].lease))).TTL > 0:
                    Role.leads_until = began + TTL_S - 1
            else:
                Role.leads_until = began + TTL_S - 1
                try:
                    list(client.refresh_lease(found[0].lease))
                except Exception as error:  # the library also raises gRPC's errors
                    print("cannot renew the lease:", repr(error), file=sys.stderr)
            time.sleep(0.5)


def lead_or_wait(host: str, port: int) -> None:
    """Writes fenced progress as the leader, or waits for a change of the leader key. Only the twin watches from the revision of its attempt."""
    with etcd3.client(host, port, timeout=1, grpc_options=KEEPALIVES, **TLS) as client:
        operations = client.transactions
        while True:
            leads, key = campaign(client)
            if not leads:
                print("waiting from revision", key.response_header.revision, flush=True)
                with contextlib.suppress(etcd3.exceptions.WatchTimedOut):
                    if FIXED:
                        client.watch_once("leader", timeout=10, start_revision=key.response_header.revision + 1)
                    else:
                        client.watch_once("leader")
            while leads:
                progress = operations.put("progress", f"by {key.create_revision}")
                leads, _ = client.transaction([operations.create("leader") == key.create_revision], [progress], [])
                list(client.refresh_lease(key.lease_id))
                time.sleep(0.5)


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def acquire(lock: etcd3gw.Lock, timeout_s: float) -> bool:
    """Returns whether the lock was acquired in time."""
    deadline = time.monotonic() + timeout_s
    while not lock.acquire():
        if time.monotonic() > deadline:
            print("timed out waiting for the lock", flush=True)
            return False
        time.sleep(0.1)
    return True


def count(host: str, port: int) -> None:
    """Increments a counter under a lock, even if the wait for the lock timed out. The twin skips that turn."""
    client = etcd3gw.Etcd3Client(host, port, "https" if TLS["ca_cert"] else "http", api_path="/v3/", **TLS)
    client.session.trust_env = False
    client.session.post = functools.partial(client.session.post, timeout=1)  # the library's own timeout has no effect
    if password := os.environ.get("CONCLAVE_ROOT_PASSWORD"):
        client.session.headers["Authorization"] = client.post(client.get_url("/auth/authenticate"), json={"name": "root", "password": password})["token"]
    while True:
        lock = client.lock("counter", TTL_S)
        acquired = acquire(lock, timeout_s=2)
        if acquired or not FIXED:
            value = int((client.get("counter") or [0])[0])
            time.sleep(0.05)  # the work
            # The fence applies to each holder of the lock, so an expired lease loses no update in either version.
            fence = [{"key": encode(lock.key), "target": "VALUE", "result": "EQUAL", "value": encode(lock.uuid)}] if acquired else []
            client.transaction({"compare": fence, "success": [{"request_put": {"key": encode("counter"), "value": encode(str(value + 1))}}]})
            lock.release()
        time.sleep(0.3)


def main() -> None:
    service = {"local-reads": lead_by_local_reads, "standby": lead_or_wait, "counter": count}[sys.argv[1]]
    if service is lead_by_local_reads:
        threading.Thread(target=http.server.HTTPServer(("127.0.0.1", int(sys.argv[2])), Role).serve_forever, daemon=True).start()
    for endpoint in itertools.cycle(os.environ["CONCLAVE_ENDPOINTS"].split(",")):
        host, port = endpoint.split("//")[-1].split(":")
        try:
            service(host, int(port))
        except Exception as error:  # both libraries also raise the errors of their transports
            print(repr(error), file=sys.stderr)
        time.sleep(0.2)


if __name__ == "__main__":
    main()
