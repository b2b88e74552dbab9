"""A gRPC proxy for one member that gives wrong answers, to test that the workloads notice them. Tests only."""

import threading
from collections.abc import Callable, Iterator
from typing import Any

import grpc
from cluster import HANG_LIMIT_S
from e2e.support import rpc
from e2e.support.grpc_proxy import Proxy
from e2e.support.rpc import pb


class FaultyProxy(Proxy):
    """Forwards all calls to `upstream`, with their metadata, until a fault is set."""

    calls_max = 200

    def __init__(self, upstream: str):
        self._member = rpc.Connection(upstream)
        self._lock = threading.Lock()
        # Gets each put, delete and writing transaction as a transaction. If it returns true, the write is acknowledged and dropped.
        self.drops: Callable[[Any], bool] = lambda txn: False
        # Gets the first create request of a stream and each of its responses, and returns the responses to send instead.
        self.changes: Callable[[Any, Any], list[Any]] = lambda first, response: [response]
        self.dropped = 0
        super().__init__(upstream)

    def close(self) -> None:
        super().close()
        self._member.close()

    def service(self, details: Any) -> Any:
        """Returns the handler of one call."""
        path = details.method
        metadata = [(key, value) for key, value in details.invocation_metadata if key != "user-agent"]

        def unary(request: bytes, context: Any) -> Any:
            try:
                return self._dropped(path, request) or self._channel.unary_unary(path)(request, timeout=HANG_LIMIT_S, metadata=metadata)
            except grpc.RpcError as error:
                return context.abort(error.code(), error.details())

        def stream(requests: Iterator[bytes], context: Any) -> Iterator[bytes]:
            sent: list[bytes] = []

            def recorded() -> Iterator[bytes]:
                for request in requests:
                    sent.append(request)
                    yield request

            for response in self._forward(path, recorded(), context, metadata):
                yield from self._changed(sent[0], response) if path.endswith("/Watch") else [response]

        is_stream = path.endswith(("/Watch", "/LeaseKeepAlive"))
        return grpc.stream_stream_rpc_method_handler(stream) if is_stream else grpc.unary_unary_rpc_method_handler(unary)

    def _changed(self, first: bytes, response: bytes) -> list[bytes]:
        with self._lock:
            changed = self.changes(pb.WatchRequest.FromString(first).create_request, pb.WatchResponse.FromString(response))
        return [one.SerializeToString() for one in changed]

    def _dropped(self, path: str, request: bytes) -> Any:
        """Returns the response to a write that is dropped, or None if the call is to be forwarded."""
        if path.endswith("/Txn"):
            txn = pb.TxnRequest.FromString(request)
        elif path.endswith("/Put"):
            txn = pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest.FromString(request))])
        elif path.endswith("/DeleteRange"):
            txn = pb.TxnRequest(success=[pb.RequestOp(request_delete_range=pb.DeleteRangeRequest.FromString(request))])
        else:
            return None
        with self._lock:
            if all(op.HasField("request_range") for op in txn.success) or not self.drops(txn):
                return None
        response = self._member.call("KV.Txn", _without_writes(txn))
        _acknowledge_writes(txn, response)
        with self._lock:
            self.dropped += response.succeeded
        if path.endswith("/Txn"):
            return response.SerializeToString()
        return (pb.PutResponse if path.endswith("/Put") else pb.DeleteRangeResponse)(header=response.header).SerializeToString()


def _without_writes(txn: Any) -> Any:
    """Returns the transaction with a read in place of each write."""

    def replaced(op: Any) -> Any:
        if op.HasField("request_txn"):
            return pb.RequestOp(request_txn=_without_writes(op.request_txn))
        return op if op.HasField("request_range") else pb.RequestOp(request_range=pb.RangeRequest(key=b"-"))

    return pb.TxnRequest(compare=txn.compare, success=map(replaced, txn.success), failure=map(replaced, txn.failure))


def _acknowledge_writes(txn: Any, response: Any) -> None:
    """Turns the response to _without_writes(txn) into a response to `txn`."""
    for op, result in zip(txn.success if response.succeeded else txn.failure, response.responses, strict=True):
        if op.HasField("request_txn"):
            _acknowledge_writes(op.request_txn, result.response_txn)
        elif not op.HasField("request_range"):
            (result.response_put if op.HasField("request_put") else result.response_delete_range).SetInParent()


class OneWrongEvent:
    """A value for FaultyProxy.changes that drops or doubles one event: the `position`th, from 0, that `matches` accepts."""

    def __init__(self, doubles: bool, position: int, matches: Callable[[Any, Any], bool] = lambda first, event: True):
        self._doubles = doubles
        self._left = position
        self._matches = matches
        self.event: Any = None  # once it has happened

    def __call__(self, first: Any, response: Any) -> list[Any]:
        for index, event in enumerate(response.events):
            if self.event is not None or not self._matches(first, event):
                continue
            self._left -= 1
            if self._left >= 0:
                continue
            self.event = event
            events = list(response.events)
            events[index : index + 1] = [event, event] if self._doubles else []
            return [pb.WatchResponse(header=response.header, watch_id=response.watch_id, events=events)] if events else []
        return [response]
