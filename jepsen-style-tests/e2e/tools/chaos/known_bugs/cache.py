"""Lists and watches the routes, and starts over on the next member after an error. Uses etcd3gw, or python-etcd3 with FIXED=1."""

import itertools
import json
import os
import sys
import time
from collections.abc import Iterator

import etcd3
import etcd3gw

PREFIX = "routes/"  # no route is ever deleted
KEEPALIVES = [("grpc.keepalive_time_ms", 10_000), ("grpc.keepalive_timeout_ms", 2000), ("grpc.http2.max_pings_without_data", 0)]


def through_gateway(host: str, port: int) -> Iterator[dict[bytes, bytes]]:
    """Yields all routes, and then each change."""
    client = etcd3gw.Etcd3Client(host, port, timeout=2, api_path="/v3/")
    events, cancel = client.watch_prefix(PREFIX)
    try:
        yield {pair["key"]: value for value, pair in client.get_prefix(PREFIX)}
        yield from ({event["kv"]["key"]: event["kv"]["value"]} for event in events)
    finally:
        cancel()


def through_grpc(host: str, port: int) -> Iterator[dict[bytes, bytes]]:
    """Yields all routes, and then each change."""
    with etcd3.client(host, port, timeout=2, grpc_options=KEEPALIVES) as client:
        listed = client.get_prefix_response(PREFIX)
        yield {pair.key: pair.value for pair in listed.kvs}
        events, _ = client.watch_prefix(PREFIX, start_revision=listed.header.revision + 1)
        yield from ({event.key: event.value} for event in events)


def main() -> None:
    follow = through_grpc if os.environ.get("FIXED") == "1" else through_gateway
    for endpoint in itertools.cycle(os.environ["CONCLAVE_ENDPOINTS"].split(",")):
        host, port = endpoint.split(":")
        routes: dict[str, str] = {}
        try:
            for changes in follow(host, int(port)):
                routes |= {key.decode(): value.decode() for key, value in changes.items()}
                print("cache", json.dumps(routes))
        except Exception as error:  # both libraries also raise the errors of their transports
            print(repr(error), file=sys.stderr)
        time.sleep(0.3)


if __name__ == "__main__":
    main()
