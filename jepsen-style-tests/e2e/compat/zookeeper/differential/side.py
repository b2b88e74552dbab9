"""Runs steps on one of the two servers, and turns all that it sends into values that can be compared."""

import struct
import time
from collections.abc import Sequence

from e2e.compat.zookeeper.differential.requests import SESSIONS, Step
from e2e.support.zookeeper.wire import AUTH_XID, NOTIFICATION_XID, PING_XID, SET_WATCHES_XID, Address, Error, Op, Reader, Reply, Wire
from e2e.support.zookeeper.wire import buf, create_body, i64

XIDS = {Op.PING: PING_XID, Op.AUTH: AUTH_XID, Op.SET_WATCHES: SET_WATCHES_XID, Op.SET_WATCHES2: SET_WATCHES_XID}
CREATES = (Op.CREATE, Op.CREATE2, Op.CREATE_CONTAINER, Op.CREATE_TTL)
BEGAN_MS = int(time.time() * 1000)

# A session's number, and a reply, a notification or the end of its connection.
Line = tuple[object, ...]


class Side:
    """The sessions of one seed. Each new connection goes to the next address.

    A zxid or a session ID becomes the number of its first appearance, so equal values stay equal. `zxid_order` has the rest."""

    def __init__(self, addresses: Sequence[Address], root: str, masks_event_zxids: bool):
        self._addresses, self._masks_event_zxids = addresses, masks_event_zxids
        self._connections = 0
        self._session_ids = {0: 0}
        self._zxids: dict[int, int] = {}
        self._highest_in_body = 0
        self.created: list[str] = []  # by the last step
        self._wires = [self._open() for _ in range(SESSIONS)]
        for path in (root.rpartition("/")[0], root):
            self._wires[0].ok(Op.CREATE, create_body(path))
        self._zxid_after_step: list[int] = []
        self._settle()

    def close(self) -> None:
        for wire in self._wires:
            wire.end()

    def zxid_order(self) -> list[int]:
        """Returns the numbers of all zxids so far, from the oldest to the newest."""
        return [self._zxids[zxid] for zxid in sorted(self._zxids)]

    def run(self, step: Step) -> list[Line]:
        """Returns all that the sessions receive because of the step."""
        self.created = []
        if step.reconnects:
            self._reconnect(step.session)
        wire, lines = self._wires[step.session], []
        prefix = i64(self._zxid_after_step[step.zxid_of_step])
        packets = [wire.packet(op, prefix + body if XIDS.get(op) == SET_WATCHES_XID else body, XIDS.get(op)) for op, body in step.requests]
        wire.socket.sendall(b"".join(packets))
        for op, _ in step.requests:
            reply = self._await_reply(step.session, op, lines)
        is_close = op == Op.CLOSE
        if is_close or reply is None or reply.err in (Error.UNIMPLEMENTED, Error.AUTH_FAILED):
            lines += self._replace_connection(step.session, is_close)
        lines += self._settle()
        # ZooKeeper deletes a session's ephemeral nodes in the order of a hash table.
        return sorted(lines, key=lambda line: "" if line[1] == "reply" else repr(line)) if is_close else lines

    def _next_address(self) -> Address:
        self._connections += 1
        return self._addresses[self._connections % len(self._addresses)]

    def _open(self) -> Wire:
        wire = Wire(self._next_address())
        assert wire.session not in self._session_ids, f"{wire.address} gave no new session"
        self._session_ids[wire.session] = len(self._session_ids)
        return wire

    def _reconnect(self, session: int) -> None:
        old = self._wires[session]
        old.drop()
        self._wires[session] = old.resume(self._next_address())
        assert self._wires[session].session == old.session, f"cannot resume session {session}"

    def _replace_connection(self, session: int, is_close: bool) -> list[Line]:
        wire = self._wires[session]
        is_closed = wire.is_closed_next()
        if is_close:
            wire.drop()
            self._wires[session] = self._open()
        else:
            self._reconnect(session)
        return [(session, "closed" if is_closed else "another frame")]

    def _settle(self) -> list[Line]:
        """Returns the outstanding notifications. Afterwards every member that has a connection has applied all writes."""
        lines: list[Line] = []
        for wire in self._wires:
            wire.send(Op.SYNC, buf("/"))
        for session in range(SESSIONS):
            if (reply := self._await_reply(session, Op.SYNC, lines)) is not None and reply.err == 0:
                lines.pop()
        self._zxid_after_step.append(max(wire.zxid for wire in self._wires))
        return lines

    def _await_reply(self, session: int, op: int, lines: list[Line]) -> Reply | None:
        """Appends the next reply and the notifications before it to `lines`. Returns None if the connection ends instead."""
        wire = self._wires[session]
        earlier_zxid = wire.zxid
        try:
            while (reply := wire.receive()).xid == NOTIFICATION_XID:
                kind, path = reply.event()
                lines.append((session, kind.name, path, None if self._masks_event_zxids else self._zxid(reply.zxid), reply.rest))
        except ConnectionError:
            lines.append((session, "no reply"))
            return None
        self._highest_in_body = 0
        try:
            body = self._body(op, reply) if reply.err == 0 else ()
        except (struct.error, UnicodeDecodeError) as error:
            body = ("malformed", str(error))
        header = "current" if reply.zxid >= max(1, earlier_zxid, self._highest_in_body) else "old" if reply.zxid > 0 else reply.zxid
        lines.append((session, "reply", reply.xid, reply.err, header, body, reply.rest))
        return reply

    def _zxid(self, zxid: int) -> object:
        if zxid <= 0:
            return zxid
        self._highest_in_body = max(self._highest_in_body, zxid)
        return f"z{self._zxids.setdefault(zxid, len(self._zxids))}"

    def _stat(self, reader: Reader) -> object:
        def moment(ms: int) -> object:
            return "recent" if BEGAN_MS <= ms <= time.time() * 1000 else ms

        stat = reader.stat()
        return (
            stat._asdict()
            | {name: self._zxid(getattr(stat, name)) for name in ("czxid", "mzxid", "pzxid")}
            | {"ctime": moment(stat.ctime), "mtime": moment(stat.mtime), "owner": self._session_ids.get(stat.owner, hex(stat.owner))}
        )

    def _body(self, op: int, reader: Reader) -> object:
        """Decodes the fields of a reply that are not equal on both servers. Other bytes stay in the reader."""
        if op in CREATES:
            self.created.append(reader.string())
            return self.created[-1], None if op == Op.CREATE else self._stat(reader)
        if op in (Op.EXISTS, Op.SET_DATA, Op.SET_ACL):
            return self._stat(reader)
        if op == Op.GET_DATA:
            return reader.buffer(), self._stat(reader)
        if op == Op.GET_ACL:
            return sorted(reader.acls()), self._stat(reader)  # the identities that replace `auth` come from a hash table
        if op in (Op.GET_CHILDREN, Op.GET_CHILDREN2, Op.GET_EPHEMERALS):
            return sorted(reader.strings()), self._stat(reader) if op == Op.GET_CHILDREN2 else None
        if op == Op.WHO_AM_I:
            return sorted((reader.string(), reader.string()) for _ in range(reader.i32()))
        if op in (Op.MULTI, Op.MULTI_READ):
            parts = []
            while not (header := reader.part())[1]:
                parts.append((header, reader.i32() if header[0] == -1 else self._body(header[0], reader)))
            return *parts, header
        return ()
