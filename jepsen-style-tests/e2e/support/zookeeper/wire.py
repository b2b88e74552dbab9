"""A blocking ZooKeeper client that exposes the bytes, their order, and the operations that kazoo lacks.

    with Wire(address) as wire:
        wire.ok(Op.CREATE, create_body("/a", b"data"))
        data = wire.ok(Op.GET_DATA, read_body("/a")).buffer()

It sends no pings and never reconnects by itself.
"""

import base64
import contextlib
import enum
import hashlib
import re
import socket
import ssl
import struct
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from cluster import HANG_LIMIT_S

Address = tuple[str, int]
Acl = Sequence[tuple[int, str, str]]  # permissions, scheme, id
Text = str | bytes | None

OPEN_ACL: Acl = ((31, "world", "anyone"),)
NOTIFICATION_XID, PING_XID, AUTH_XID, SET_WATCHES_XID = -1, -2, -4, -8
# The longest timeout that both servers grant. A session with this timeout needs no ping during a test.
LONG_TIMEOUT_MS = 60_000


class Op(enum.IntEnum):
    CREATE, DELETE, EXISTS, GET_DATA, SET_DATA, GET_ACL, SET_ACL, GET_CHILDREN, SYNC = range(1, 10)
    PING, GET_CHILDREN2, CHECK, MULTI, CREATE2, RECONFIG, CHECK_WATCHES, REMOVE_WATCHES, CREATE_CONTAINER = range(11, 20)
    CREATE_TTL, MULTI_READ, CLOSE = 21, 22, -11
    AUTH, SET_WATCHES, SASL, GET_EPHEMERALS, COUNT_DESCENDANTS, SET_WATCHES2, ADD_WATCH, WHO_AM_I = range(100, 108)


class Error(enum.IntEnum):
    SYSTEM, INCONSISTENT, MARSHALLING, UNIMPLEMENTED, BAD_ARGUMENTS = -1, -2, -5, -6, -8
    NO_NODE, NO_AUTH, BAD_VERSION, NODE_EXISTS, NOT_EMPTY = -101, -102, -103, -110, -111
    INVALID_ACL, AUTH_FAILED, NO_WATCHER, AUTH_REQUIRED, QUOTA_EXCEEDED, THROTTLED = -114, -115, -121, -124, -125, -127


class Mode(enum.IntEnum):
    """The flags of a create."""

    PERSISTENT, EPHEMERAL, SEQUENTIAL, EPHEMERAL_SEQUENTIAL, CONTAINER, TTL, TTL_SEQUENTIAL = range(7)


class Event(enum.IntEnum):
    CREATED, DELETED, CHANGED, CHILD = range(1, 5)


class Stat(NamedTuple):
    czxid: int
    mzxid: int
    ctime: int
    mtime: int
    version: int
    cversion: int
    aversion: int
    owner: int
    length: int
    children: int
    pzxid: int


def i32(number: int) -> bytes:
    return struct.pack(">i", number)


def i64(number: int) -> bytes:
    return struct.pack(">q", number)


def buf(value: Text) -> bytes:
    """Encodes a buffer, a string or a frame."""
    if value is None:
        return i32(-1)
    value = value.encode() if isinstance(value, str) else value
    return i32(len(value)) + value


def strings(values: Sequence[Text]) -> bytes:
    return i32(len(values)) + b"".join(map(buf, values))


def acls(entries: Acl) -> bytes:
    return i32(len(entries)) + b"".join(i32(permissions) + buf(scheme) + buf(name) for permissions, scheme, name in entries)


def create_body(path: Text, data: Text = b"", flags: int = Mode.PERSISTENT, acl: Acl = OPEN_ACL) -> bytes:
    return buf(path) + buf(data) + acls(acl) + i32(flags)


def read_body(path: Text, watch: bool = False) -> bytes:
    return buf(path) + bytes([watch])


def set_body(path: Text, data: Text = b"", version: int = -1) -> bytes:
    return buf(path) + buf(data) + i32(version)


def version_body(path: Text, version: int = -1) -> bytes:
    """Encodes a delete or a check."""
    return buf(path) + i32(version)


def multi_body(*parts: tuple[int, bytes]) -> bytes:
    return b"".join(struct.pack(">i?i", op, False, -1) + body for op, body in parts) + struct.pack(">i?i", -1, True, -1)


def auth_body(scheme: Text, credentials: Text) -> bytes:
    return i32(0) + buf(scheme) + buf(credentials)


def handshake(timeout_ms: int = LONG_TIMEOUT_MS, session: int = 0, password: bytes = bytes(16), zxid: int = 0, tail: bytes = b"\0") -> bytes:
    """Returns the first frame of a connection. `tail` is the optional read-only byte."""
    return buf(struct.pack(">iqiq", 0, zxid, timeout_ms, session) + buf(password) + tail)


def digest(user: str, password: str) -> str:
    """Returns the ID of a user in an ACL of the scheme `digest`."""
    return f"{user}:{base64.b64encode(hashlib.sha1(f'{user}:{password}'.encode()).digest()).decode()}"


class Reader:
    """Decodes fields in order. Raises struct.error if too few bytes are left."""

    def __init__(self, data: bytes):
        self.rest = data

    def take(self, layout: str) -> tuple[Any, ...]:
        values = struct.unpack_from(layout, self.rest)
        self.rest = self.rest[struct.calcsize(layout) :]
        return values

    def i32(self) -> int:
        return self.take(">i")[0]

    def buffer(self) -> bytes | None:
        size = self.i32()
        return None if size < 0 else self.take(f">{size}s")[0]

    def string(self) -> str:
        value = self.buffer()
        assert value is not None, "the string is null"
        return value.decode()

    def strings(self) -> list[str]:
        return [self.string() for _ in range(self.i32())]

    def acls(self) -> Acl:
        return [(self.i32(), self.string(), self.string()) for _ in range(self.i32())]

    def stat(self) -> Stat:
        return Stat(*self.take(">qqqqiiiqiiq"))

    def part(self) -> tuple[int, bool, int]:
        """Returns the header of one result of a multi: opcode, done and error."""
        return self.take(">i?i")


class Reply(Reader):
    """A reply or a notification, whose header has been read."""

    def __init__(self, data: bytes):
        super().__init__(data)
        self.xid, self.zxid, self.err = self.take(">iqi")

    def event(self) -> tuple[Event, str]:
        kind, state = self.take(">ii")
        assert (self.xid, self.err, state) == (NOTIFICATION_XID, 0, 3), f"malformed notification: {self.xid}, {self.err}, {state}"
        return Event(kind), self.string()


def connect(address: Address, tls: ssl.SSLContext | None = None) -> socket.socket:
    """Opens a connection whose operations time out after the hang limit. Raises OSError."""
    connection = socket.create_connection(address, HANG_LIMIT_S)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection if tls is None else tls.wrap_socket(connection, server_hostname=address[0])


def read_to_end(connection: socket.socket) -> bytes:
    """Returns all bytes until the server closes or resets the connection."""
    data = bytearray()
    with contextlib.suppress(ConnectionError):
        while more := connection.recv(1 << 16):
            data += more
    return bytes(data)


def four_letters(address: Address, word: str, tls: ssl.SSLContext | None = None, timeout_s: float = HANG_LIMIT_S) -> str:
    """Returns the answer to a four-letter word. Raises OSError."""
    with connect(address, tls) as connection:
        connection.settimeout(timeout_s)
        connection.sendall(word.encode())
        return read_to_end(connection).decode()


class Wire:
    """One connection. The constructor makes the handshake, and takes the arguments of `handshake`.

    `hello` is None if the server closed the connection instead of answering. `timeout_ms` is 0 then, and if the session has expired."""

    def __init__(self, address: Address, tls: ssl.SSLContext | None = None, **handshake_fields: Any):
        self.address, self.tls = address, tls
        self.socket = connect(address, tls)
        self.xid = 0
        self.zxid = handshake_fields.get("zxid", 0)  # the highest in a reply
        self.events: list[tuple[Event, str]] = []  # the notifications that `reply` has skipped
        self.protocol, self.timeout_ms, self.session, self.password = 0, 0, 0, None
        try:
            self.socket.sendall(handshake(**handshake_fields))
            self.hello = self.frame()
        except OSError:
            self.drop()
            raise
        if self.hello is not None:
            reader = Reader(self.hello)
            self.protocol, self.timeout_ms, self.session = reader.take(">iiq")
            self.password = reader.buffer()

    def __enter__(self) -> "Wire":
        return self

    def __exit__(self, *_: object) -> None:
        self.end()

    def resume(self, address: Address | None = None) -> "Wire":
        """Returns a new connection for this session, by default to the same server."""
        return Wire(address or self.address, self.tls, timeout_ms=self.timeout_ms, session=self.session, password=self.password, zxid=self.zxid)

    def _exactly(self, size: int) -> bytes | None:
        data = bytearray()
        with contextlib.suppress(ConnectionError):
            while len(data) < size and (more := self.socket.recv(size - len(data))):
                data += more
        return bytes(data) if len(data) == size else None

    def frame(self) -> bytes | None:
        """Returns the next frame, or None if the server has closed the connection."""
        size = self._exactly(4)
        return None if size is None else self._exactly(Reader(size).i32())

    def packet(self, op: int, body: bytes = b"", xid: int | None = None) -> bytes:
        """Returns the frame of a request, by default with the next xid."""
        self.xid += xid is None
        return buf(i32(self.xid if xid is None else xid) + i32(op) + body)

    def send(self, op: int, body: bytes = b"", xid: int | None = None) -> None:
        self.socket.sendall(self.packet(op, body, xid))

    def receive(self) -> Reply:
        """Returns the next reply or notification. Raises ConnectionError."""
        frame = self.frame()
        if frame is None:
            raise ConnectionError("the server closed the connection")
        reply = Reply(frame)
        if reply.xid != NOTIFICATION_XID:
            self.zxid = max(self.zxid, reply.zxid)
        return reply

    def reply(self) -> Reply:
        """Returns the next reply, and adds the notifications before it to `events`. Raises ConnectionError."""
        while (reply := self.receive()).xid == NOTIFICATION_XID:
            self.events.append(reply.event())
        return reply

    def call(self, op: int, body: bytes = b"", xid: int | None = None) -> Reply:
        self.send(op, body, xid)
        reply = self.reply()
        assert reply.xid == (self.xid if xid is None else xid), f"reply out of order: xid {reply.xid}"
        return reply

    def ok(self, op: int, body: bytes = b"", xid: int | None = None) -> Reply:
        """Makes a call that must succeed."""
        reply = self.call(op, body, xid)
        assert reply.err == 0, f"{op!r} {body[:80]!r} failed with {reply.err}"
        return reply

    def pipeline(self, requests: Iterable[tuple[int, bytes]]) -> list[Reply]:
        """Sends all requests at once, and returns their replies."""
        packets = [self.packet(op, body) for op, body in requests]
        self.socket.sendall(b"".join(packets))
        return [self.reply() for _ in packets]

    def stat(self, path: str) -> Stat | None:
        """Returns the Stat of a node, or None if it does not exist."""
        reply = self.call(Op.EXISTS, read_body(path))
        assert reply.err in (0, Error.NO_NODE), f"exists {path} failed with {reply.err}"
        return None if reply.err else reply.stat()

    def seen(self) -> list[tuple[Event, str]]:
        """Returns and forgets the notifications of all changes so far. They precede the reply to a sync."""
        self.ok(Op.SYNC, buf("/"))
        events, self.events = self.events, []
        return events

    def add_digest(self, user: str, password: str) -> Reply:
        return self.ok(Op.AUTH, auth_body("digest", f"{user}:{password}"), AUTH_XID)

    def digest_md5(self, user: str, password: str) -> tuple[Reply, bytes]:
        """Authenticates by SASL (RFC 2831). Returns the last reply, and the token that it must hold on success."""

        def md5(data: bytes) -> str:
            return hashlib.md5(data).hexdigest()

        def proof(method: str) -> str:
            return md5(f"{secret}:{nonce}:00000001:mine:auth:{md5(f'{method}:{uri}'.encode())}".encode())

        challenge = dict(re.findall(r'(\w+)="([^"]*)"', self.ok(Op.SASL, buf(b"")).string()))
        nonce, realm, uri = challenge["nonce"], challenge["realm"], "zookeeper/zk-sasl-md5"
        secret = md5(hashlib.md5(f"{user}:{realm}:{password}".encode()).digest() + f":{nonce}:mine".encode())
        response = (
            f'charset=utf-8,username="{user}",realm="{realm}",nonce="{nonce}",nc=00000001,cnonce="mine",'
            f'digest-uri="{uri}",response={proof("AUTHENTICATE")},qop=auth'
        )
        return self.call(Op.SASL, buf(response)), f"rspauth={proof('')}".encode()

    def is_closed_next(self) -> bool:
        """Blocks until the next frame or the end of the connection, and returns true for the end."""
        return self.frame() is None

    def drop(self) -> None:
        """Closes the connection and keeps the session."""
        self.socket.close()

    def end(self) -> None:
        """Closes the session, if the connection still works, and then the connection."""
        with contextlib.suppress(OSError), self.socket:
            self.send(Op.CLOSE)
            read_to_end(self.socket)
