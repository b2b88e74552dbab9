"""A gRPC proxy in front of one member, for tests of slow links, message size limits and rate limits."""

import collections
import contextlib
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor

import grpc

from cluster.ports import reserve_ports

RATE_LIMITED = "conclave: rate limit of everybody: 1 request a second: try again in 0.1 s"
NEVER_LIMITED = ("/etcdserverpb.Lease/", "/etcdserverpb.Maintenance/Status", "/etcdserverpb.Auth/AuthStatus")


class Proxy(grpc.GenericRpcHandler):
    """Forwards every call that arrives at `endpoints[0]`, without its metadata.

    A response above `response_bytes_max` fails its call. With `bytes_per_s` each message is delayed by its size. With
    `rate_limited` every second call of each method is rejected as by --rate-limits-file, beginning with the first.
    """

    calls_max = 32  # at once; each takes a thread

    def __init__(self, target: str, response_bytes_max: int = -1, bytes_per_s: float = float("inf"), rate_limited: bool = False):
        self._bytes_per_s = bytes_per_s
        self._rate_limited = rate_limited
        self._calls: collections.Counter[str] = collections.Counter()
        self._channel = grpc.insecure_channel(target, options=[("grpc.max_receive_message_length", response_bytes_max)])
        self._port = reserve_ports(1)[0]
        self.endpoints = [f"127.0.0.1:{self._port.number}"]
        self._server = grpc.server(ThreadPoolExecutor(self.calls_max), handlers=[self], options=[("grpc.http2.max_ping_strikes", 0)])
        self._server.add_insecure_port(self.endpoints[0])
        self._server.start()

    def close(self) -> None:
        self._server.stop(None).wait()
        self._channel.close()
        self._port.release()

    def service(self, details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler:
        return grpc.stream_stream_rpc_method_handler(lambda requests, context: self._forward(details.method, requests, context))

    def _forward(
        self, method: str, requests: Iterator[bytes], context: grpc.ServicerContext, metadata: Sequence[tuple[str, str | bytes]] = ()
    ) -> Iterator[bytes]:
        self._calls[method] += 1
        if self._rate_limited and self._calls[method] % 2 == 1 and not method.startswith(NEVER_LIMITED):
            context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, RATE_LIMITED)

        def until_cancelled() -> Iterator[bytes]:
            with contextlib.suppress(grpc.RpcError):
                yield from self._delayed(requests)

        call = self._channel.stream_stream(method)(until_cancelled(), metadata=metadata)
        if not context.add_callback(call.cancel):
            call.cancel()
        try:
            yield from self._delayed(call)
        except grpc.RpcError as error:
            context.abort(error.code(), error.details())

    def _delayed(self, messages: Iterator[bytes]) -> Iterator[bytes]:
        for message in messages:
            time.sleep(len(message) / self._bytes_per_s)
            yield message
