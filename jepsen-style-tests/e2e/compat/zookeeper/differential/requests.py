"""Generates the random steps of the comparison. They depend only on the seed and on the nodes that the reference has created."""

import dataclasses
import random
from collections.abc import Callable

from e2e.support.zookeeper.wire import OPEN_ACL, Acl, Mode, Op, Text, acls, auth_body, buf, create_body, digest, i32, i64, multi_body
from e2e.support.zookeeper.wire import read_body, set_body, strings, version_body

SESSIONS = 4
SUPER_USER = ("super", "secret")
USERS = (("ann", "1"), ("bob", "2"))
# Against 3.8, only nodes of this name may be unreadable, and exists is not sent for them.
PRIVATE_NAME = "c"
NAMES = ("a", "a", "b", "b", PRIVATE_NAME)
ODD_NAMES = (
    "",
    ".",
    "..",
    "...",
    "a.",
    "a\0",
    "\x01",
    "\x7f",
    "\x9f",
    "\xa0",
    "a b",
    "a-",
    "a0",
    "\u4e2d",
    "\ud7ff",
    "\ue000",
    "\uf8ff",
    "\uf900",
    "\uffef",
    "\ufff0",
    "\U0001f600",
)
# ZooKeeper replaces all of these by the same character, so a seed uses only one, and no sync repeats it.
INVALID_UTF8 = (b"\xff", b"\xc0\x80", b"\xe4\xb8", b"\xed\xa0\x80")
SYSTEM_PATHS = ("/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota")
IDENTITIES = (
    ("world", "anyone"),
    ("world", "anyone"),
    ("auth", ""),
    ("ip", "127.0.0.1"),
    ("ip", "127.0.0.0/8"),
    ("ip", "10.0.0.0/8"),
    *(("digest", digest(*user)) for user in USERS),
)
ODD_IDENTITIES = (
    ("world", "me"),
    ("world", ""),
    ("nothing", "x"),
    ("", ""),
    ("auth", "x"),
    ("super", ""),
    ("digest", "x"),
    ("digest", "a:b"),
    ("digest", "a:b:c"),
    ("digest", ":b"),
    ("digest", "a:"),
    ("digest", "a:b:"),
    ("digest", ""),
    ("ip", ""),
    ("ip", "1.2.3"),
    ("ip", "1.2.3.256"),
    ("ip", "1.2.3.4/33"),
    ("ip", "1.2.3.4/-1"),
    ("ip", "1.2.3.4/"),
    ("ip", "1.2.3.4/0"),
    ("ip", "127.0.0.1/32"),
    ("ip", "127.0.0.2/31"),
    ("ip", "127.0.0.0/31"),
)
IPV6_IDENTITIES = (("ip", "::1"), ("ip", "2001:db8::/32"), ("ip", "::1/129"), ("ip", "1::2::3"))
TTL_MS_MAX = 2**40 - 1

Request = tuple[int, bytes]


@dataclasses.dataclass(frozen=True)
class Step:
    """Requests that one session sends without waiting for their replies."""

    session: int
    requests: tuple[Request, ...] = ()
    reconnects: bool = False  # resumes the session on a new connection first
    zxid_of_step: int = 0  # a setWatches has no zxid in its body, and gets the one that the server had after this step


class Generator:
    """Chooses requests below one root. With `old`, it avoids all that ZooKeeper 3.8 and 3.9 answer differently."""

    def __init__(self, seed: int, root: str, old: bool):
        self._random = random.Random(seed)
        self._root, self._old = root, old
        self._created = [root]
        self._invalid_utf8 = self._pick(*INVALID_UTF8)
        self._session = self._steps = 0
        self._mix: dict[Callable[[], Request], int] = {
            self._create: 22,
            self._delete: 10,
            self._set_data: 10,
            self._set_acl: 4,
            self._multi: 10,
            self._read: 22,
            self._multi_read: 3,
            self._plain_read: 8,
            self._add_watch: 3,
            self._find_watch: 6,
            self._other: 2,
        }

    def learn(self, path: str) -> None:
        """Makes a node that was created a likely target of later requests."""
        self._created = [*self._created[-15:], path]

    def step(self) -> Step:
        self._steps += 1
        self._session = session = self._random.randrange(SESSIONS)
        chance = self._random.random()
        if chance < 0.03:
            return Step(session, (self._auth(),))  # alone, because ZooKeeper lets the reply overtake others
        if chance < 0.035:
            return Step(session, ((self._pick(0, 10, 23, 77, 108, 500, -2, *(() if self._old else (Op.CHECK,))), version_body("/")),))
        if chance < 0.06:
            zxid_of_step = max(0, self._steps - self._pick(1, 2, 5, 20, 100))
            return Step(session, (self._set_watches(),), self._one_in(2), zxid_of_step)
        requests = [self._request() for _ in range(self._pick(1, 1, 1, 2, 3, 12))]
        # ZooKeeper checks writes against the old ACL until a setACL is committed, so that request comes last.
        requests = [request for request in requests if request[0] != Op.SET_ACL] + [r for r in requests if r[0] == Op.SET_ACL][:1]
        return Step(session, (*requests, (Op.CLOSE, b"")) if chance < 0.075 else tuple(requests))

    def _pick(self, *choices):
        return self._random.choice(choices)

    def _one_in(self, count: int) -> bool:
        return self._random.randrange(count) == 0

    def _request(self) -> Request:
        op, body = self._random.choices(list(self._mix), list(self._mix.values()))[0]()
        if body and op != Op.RECONFIG and self._one_in(40):  # Conclave rejects a reconfig without reading it
            return op, body[: self._random.randrange(len(body))]
        return op, body + b"extra" if self._one_in(60) else body

    def _good_path(self) -> str:
        if self._one_in(2):
            return self._pick(*self._created)
        return "/".join([self._root, *self._random.choices(NAMES, k=self._pick(0, 1, 1, 1, 2, 2, 3))])

    def _path(self, system: bool = False) -> str | bytes:
        """Returns a path that is sometimes invalid. With `system`, it may be a node that all seeds share.

        It is never null. Conclave reads a null string as an empty one, where ZooKeeper mostly fails with a NullPointerException."""
        path = self._good_path()
        if not self._one_in(12):
            return path
        odd = self._pick(*ODD_NAMES)
        if system and self._one_in(3):
            return self._pick("", *SYSTEM_PATHS)
        return self._pick(
            f"{path}/{odd}", f"{path}/{odd}", f"{path}/{odd}/a", f"{path}/", f"/{path}", path[1:], "relative", f"{path}/".encode() + self._invalid_utf8
        )

    def _data(self) -> bytes | None:
        return self._pick(None, b"", self._random.randbytes(3), self._random.randbytes(self._pick(1, 30, 5000)))

    def _version(self) -> int:
        return self._pick(-1, -1, -1, -1, 0, 0, 1, 2, -2)

    def _acl(self, path: Text) -> Acl:
        if not self._one_in(4):
            return OPEN_ACL
        odd = ODD_IDENTITIES + (() if self._old else IPV6_IDENTITIES)
        entries = [
            (self._pick(31, 31, self._random.randrange(32), self._pick(0, 63, -1)), *self._pick(*(odd if self._one_in(6) else IDENTITIES)))
            for _ in range(self._pick(0, 1, 1, 2, 2, 3, 4))
        ]
        must_be_readable = self._old and not self._is_private(path)
        return [*entries, (1, "world", "anyone")] if must_be_readable or (entries and self._one_in(3)) else entries

    @staticmethod
    def _is_private(path: Text) -> bool:
        return isinstance(path, str) and path.endswith(f"/{PRIVATE_NAME}")

    def _create(self, in_multi: bool = False) -> Request:
        path = f"{self._good_path()}/{self._pick(*NAMES)}" if self._one_in(3) else self._path()
        op, modes = self._pick(
            *[(Op.CREATE, (0, 0, 0, 1, 2, 3)), (Op.CREATE2, (0, 0, 0, 1, 2, 3))] * 4,
            (Op.CREATE_CONTAINER, (Mode.CONTAINER,)),
            (Op.CREATE_TTL, (Mode.TTL, Mode.TTL_SEQUENTIAL)),
        )
        if self._old and in_multi:  # 3.8 answers the other opcodes without a Stat
            op, modes = Op.CREATE, (0, 1, 2, 3)
        # In a multi, 3.9 replaces the opcode by the one that fits the flags, or rejects the whole request. Conclave keeps the opcode.
        if not in_multi and self._one_in(20):
            # ZooKeeper treats a container with ephemeral flags as ephemeral only until the create is committed.
            modes = tuple(mode for mode in range(-1, 9) if op != Op.CREATE_CONTAINER or mode not in (1, 3))
        mode = self._pick(*modes)
        is_sequential = mode in (Mode.SEQUENTIAL, Mode.EPHEMERAL_SEQUENTIAL, Mode.TTL_SEQUENTIAL)
        body = create_body(path, self._data(), mode, self._acl(None if is_sequential else path))
        # ZooKeeper exits on a createTTL that has neither a TTL nor the flags for one.
        ttls = (1, 60_000, TTL_MS_MAX, TTL_MS_MAX + 1, *((0, -1) if mode in (Mode.TTL, Mode.TTL_SEQUENTIAL) else ()))
        return op, body + i64(self._pick(*ttls)) if op == Op.CREATE_TTL else body

    def _delete(self) -> Request:
        path = self._path(system=True)
        return Op.DELETE, version_body(path, 1_000_000 if path == self._root else self._version())

    def _set_data(self) -> Request:
        return Op.SET_DATA, set_body(self._path(), self._data(), self._version())

    def _set_acl(self) -> Request:
        path = self._path()
        return Op.SET_ACL, buf(path) + acls(OPEN_ACL if path == self._root else self._acl(path)) + i32(self._version())

    def _multi(self) -> Request:
        def part() -> Request:
            if self._one_in(60):
                return self._pick(self._set_acl, self._read, lambda: (77, b""))()
            return self._pick(
                lambda: self._create(in_multi=True), self._set_data, self._delete, lambda: (Op.CHECK, version_body(self._path(), self._version()))
            )()

        if self._one_in(3):  # few random parts succeed together, so these build on each other
            path = f"{self._good_path()}/m"
            parts = [
                (Op.CREATE, create_body(path, self._data())),
                (Op.SET_DATA, set_body(path, self._data(), 0)),
                (Op.CREATE, create_body(f"{path}/", flags=self._pick(2, 3))),
                (Op.DELETE, version_body(f"{path}/0000000000")),
                (Op.DELETE, version_body(path, 1)),
                (Op.CREATE, create_body(path, flags=self._pick(0, 1))),
            ]
            return Op.MULTI, multi_body(*parts[: self._random.randint(1, len(parts))], *(part() for _ in range(self._pick(0, 0, 1))))
        return Op.MULTI, multi_body(*(part() for _ in range(self._pick(0, 1, 1, 2, 2, 3, 5))))

    def _may_watch(self, kind: str) -> bool:
        """Returns true if this session may set a watch of the kind. In 3.8, watches of different kinds replace each other."""
        return not self._old or kind == ("persistent", "recursive", "once", "once")[self._session]

    def _read(self) -> Request:
        path = self._path(system=True)
        ops = (Op.GET_DATA, Op.GET_CHILDREN, Op.GET_CHILDREN2, *(() if self._old and self._is_private(path) else (Op.EXISTS,) * 2))
        return self._pick(*ops), read_body(path, self._may_watch("once") and not self._one_in(3))

    def _multi_read(self) -> Request:
        ops = [self._pick(*(Op.GET_DATA, Op.GET_CHILDREN) * 10, Op.EXISTS) for _ in range(self._pick(0, 1, 2, 4))]
        return Op.MULTI_READ, multi_body(*((op, read_body(self._path(), self._one_in(2))) for op in ops))

    def _plain_read(self) -> Request:
        op, path = self._pick(Op.GET_ACL, Op.GET_ACL, Op.COUNT_DESCENDANTS, Op.GET_EPHEMERALS, Op.SYNC), self._path(system=True)
        if op == Op.SYNC and (isinstance(path, bytes) or "\U0001f600" in path):  # ZooKeeper repeats this one as two surrogates
            path = "/"
        if op == Op.COUNT_DESCENDANTS and not path:  # ZooKeeper counts the root as a descendant of the empty path
            path = "/"
        return op, buf(path)

    def _add_watch(self) -> Request:
        modes = [mode for mode, kind in enumerate(("persistent", "recursive")) if self._may_watch(kind)]
        return Op.ADD_WATCH, buf(self._path(system=True)) + i32(self._pick(*modes * 10, 2, -1))

    def _find_watch(self) -> Request:
        if self._old:  # checkWatches of 3.8 also finds the watches of ancestors
            return Op.REMOVE_WATCHES, buf(self._good_path()) + i32(self._pick(1, 2, 3) if self._may_watch("once") else 3)
        return self._pick(Op.CHECK_WATCHES, Op.REMOVE_WATCHES), buf(self._path()) + i32(self._pick(*(1, 2, 3, 4, 5) * 5, 0, 6))

    def _other(self) -> Request:
        return self._pick((Op.PING, b""), (Op.WHO_AM_I, b""), (Op.RECONFIG, buf(None) * 3 + i64(-1)))

    def _set_watches(self) -> Request:
        kinds = ("once",) * 3 + (("persistent", "recursive") if self._one_in(2) else ())
        lists = [[self._good_path() for _ in range(self._pick(0, 1, 3) * self._may_watch(kind))] for kind in kinds]
        return Op.SET_WATCHES if len(kinds) == 3 else Op.SET_WATCHES2, b"".join(map(strings, lists))

    def _auth(self) -> Request:
        if self._one_in(5):
            return Op.AUTH, auth_body(
                *self._pick(
                    ("ip", "x"), ("world", "anyone"), ("nothing", "x"), ("digest", "no colon"), ("digest", "a:b:c"), ("digest", ""), ("digest", "super:wrong")
                )
            )
        return Op.AUTH, auth_body("digest", ":".join(self._pick(*USERS, *USERS, SUPER_USER)))
