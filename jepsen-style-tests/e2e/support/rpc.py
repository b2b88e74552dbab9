"""The v3 API by gRPC, message by message, where etcdctl cannot reach.

The messages are generated from kvstore/proto when this module is first imported. A method is called by its name in the
proto files, "KV.Range"; its request is given as a message or as the message's fields.
"""

import importlib
import os
import subprocess
import sys
import tempfile

import grpc

from cluster.certificates import Tls
from cluster.waiting import HANG_LIMIT_S, wait_until
from e2e import REPOSITORY

# gRPC reads these when it opens the first channel.
os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")  # we start processes, we never fork to go on in Python
os.environ.setdefault("GRPC_VERBOSITY", "NONE")

MESSAGE_BYTES_MAX = 64 << 20
# The codes of a call that an election or a stall has interrupted. Such a call may have been applied.
INTERRUPTED = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


def _generate(*modules: str):
    """The Python modules of these files of kvstore/proto, which may import any other one."""
    with tempfile.TemporaryDirectory(prefix="conclave-test-protos-") as out:
        files = [f"kvstore/proto/{stem}.proto" for stem in ("kv", "auth", "rpc", "lock", "election")]
        subprocess.run(["protoc", f"-I{REPOSITORY}", f"--python_out={out}", *files], check=True)
        sys.path.insert(0, out)
        try:
            return [importlib.import_module(f"kvstore.proto.{module}_pb2") for module in modules]
        finally:
            sys.path.remove(out)


pb, lock_pb, election_pb = _generate("rpc", "lock", "election")
_MODULES = {module.DESCRIPTOR.name: module for module in (pb, lock_pb, election_pb)}


def _read(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read()


def _method(name: str):
    service, method = name.split(".")
    services = [module.DESCRIPTOR.services_by_name.get(service) for module in _MODULES.values()]
    return next(filter(None, services)).methods_by_name[method]


def _class_of(message):
    return getattr(_MODULES[message.file.name], message.name)


def _path(name: str) -> str:
    method = _method(name)
    return f"/{method.containing_service.full_name}/{method.name}"


def request_of(name: str, /, **fields):
    """The request message of a method with these fields set."""
    return _class_of(_method(name).input_type)(**fields)


def response_type(name: str):
    """The class of a method's responses."""
    return _class_of(_method(name).output_type)


class Connection:
    """One channel to one member, by TLS if it is said how."""

    def __init__(self, address: str, tls: Tls | None = None):
        options = [
            ("grpc.max_receive_message_length", MESSAGE_BYTES_MAX),
            ("grpc.max_send_message_length", MESSAGE_BYTES_MAX),
            ("grpc.use_local_subchannel_pool", 1),
            ("grpc.enable_retries", 0),
            ("grpc.initial_reconnect_backoff_ms", 100),
            ("grpc.max_reconnect_backoff_ms", 500),
        ]
        if tls is None:
            self._channel = grpc.insecure_channel(address, options=options)
            return
        files = (tls.authority, tls.client.key, tls.client.cert)
        self._channel = grpc.secure_channel(address, grpc.ssl_channel_credentials(*map(_read, files)), options=options)

    def __enter__(self) -> "Connection":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._channel.close()

    def call(self, name: str, /, request=None, timeout_s: float = HANG_LIMIT_S, **fields):
        """A unary call; raises grpc.RpcError."""
        return self._callable(self._channel.unary_unary, name)(request or request_of(name, **fields), timeout=timeout_s)

    def call_until_served(self, name: str, /, **fields):
        """Makes a unary call that is safe to repeat, and repeats it while it is interrupted; raises grpc.RpcError or TimeoutError."""
        def served():
            try:
                return [self.call(name, **fields)]
            except grpc.RpcError as error:
                if error.code() not in INTERRUPTED:
                    raise
                return None
        return wait_until(served, HANG_LIMIT_S, f"an answer to {name}")[0]

    def call_later(self, name: str, timeout_s: float = HANG_LIMIT_S, request=None, **fields):
        """A unary call that waits for its connection if need be; returns its grpc.Future."""
        return self._callable(self._channel.unary_unary, name).future(
            request or request_of(name, **fields), timeout=timeout_s, wait_for_ready=True)

    def stream(self, name: str, requests, timeout_s: float = HANG_LIMIT_S, metadata=None):
        """A bidirectional call over an iterator of requests; returns the iterator of responses, a grpc.Call too."""
        return self._callable(self._channel.stream_stream, name)(requests, timeout=timeout_s, metadata=metadata)

    def chunks(self, name: str, request=None, timeout_s: float = 600, **fields):
        """A call that is answered by a stream; returns the iterator of responses, a grpc.Call too."""
        return self._callable(self._channel.unary_stream, name)(
            request or request_of(name, **fields), timeout=timeout_s)

    def undecoded(self, name: str):
        """A unary method as a callable from an encoded request to the encoded response."""
        return self._channel.unary_unary(_path(name))

    @staticmethod
    def _callable(kind, name: str):
        return kind(
            _path(name),
            request_serializer=lambda message: message.SerializeToString(),
            response_deserializer=response_type(name).FromString)


def status_or_none(address: str, timeout_s: float = HANG_LIMIT_S, tls: Tls | None = None):
    """Maintenance.Status of a member, or None when it does not answer."""
    with Connection(address, tls) as connection:
        try:
            return connection.call("Maintenance.Status", timeout_s=timeout_s)
        except grpc.RpcError:
            return None


def message_of(method: str, **fields):
    """The request of a method with these fields, of which one may be called name."""
    return type(request_of(method))(**fields)
