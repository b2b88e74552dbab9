"""A client that calls one member as a user."""

import grpc

from cluster import HANG_LIMIT_S, Cluster, Member, wait_until
from e2e.support import rpc
from e2e.support.rpc import message_of

# In every password of these tests, to be looked for where no password may be.
SECRET = "pAsswOrd-that-is-nowhere"


def password_of(user: str) -> str:
    return f"{SECRET}-{user}"


class Caller:
    """Signs in when it has no token, and once more when the member does not know the one it has. Nobody's name calls
    without one. `patient` calls wait for a member that is away."""

    def __init__(self, member: Member, user: str = "", token: str = "", patient: bool = True):
        self.token = token
        self._patient = patient
        self._user = user
        self._connection = rpc.Connection(member.client_address)

    def __enter__(self) -> "Caller":
        return self

    def __exit__(self, *_: object) -> None:
        self._connection.close()

    def sign_in(self) -> None:
        """Gets a token."""
        self.token = ""
        self.token = self.ask("Auth.Authenticate", name=self._user, password=password_of(self._user)).token

    def later(self, method: str, **fields) -> grpc.Future:
        """A call with the token there is."""
        metadata = (("token", self.token),) if self.token else ()
        return self._connection.undecoded(method).future(
            message_of(method, **fields).SerializeToString(), metadata=metadata, timeout=HANG_LIMIT_S, wait_for_ready=self._patient
        )

    def ask(self, method: str, **fields):
        """The same, answered; raises grpc.RpcError."""
        return rpc.response_type(method).FromString(self.later(method, **fields).result())

    def call(self, method: str, **fields):
        """A call as the user."""
        if self._user and not self.token:
            self.sign_in()
        try:
            return self.ask(method, **fields)
        except grpc.RpcError as error:
            if not self._user or error.code() != grpc.StatusCode.UNAUTHENTICATED:
                raise
        self.sign_in()
        return self.ask(method, **fields)

    def refusal(self, method: str, **fields) -> str:
        """What the member says against such a call; empty if it serves it. The call is repeated if an election interrupts it."""

        def verdict() -> list[str]:
            try:
                self.call(method, **fields)
            except grpc.RpcError as error:
                return [] if error.code() in rpc.INTERRUPTED else [error.details()]
            return [""]

        return wait_until(verdict, HANG_LIMIT_S, f"an answer to {method}")[0]


def keys(prefix: str, kind: str = "READWRITE") -> dict:
    """A permission for all keys with the prefix."""
    return {"permType": kind, "key": prefix.encode(), "range_end": (prefix[:-1] + chr(ord(prefix[-1]) + 1)).encode()}


def add_users(cluster: Cluster) -> None:
    """root, and ada, who may use app/; each change by another member, and seen by the next."""
    changes: list[tuple[str, dict]] = [
        *[("Auth.UserAdd", {"name": user, "password": password_of(user)}) for user in ("root", "ada")],
        ("Auth.RoleAdd", {"name": "dev"}),
        ("Auth.RoleGrantPermission", {"name": "dev", "perm": keys("app/")}),
        ("Auth.UserGrantRole", {"user": "ada", "role": "dev"}),
        ("Auth.UserGrantRole", {"user": "root", "role": "root"}),
        ("Auth.AuthEnable", {}),
    ]
    for i, (method, fields) in enumerate(changes):
        with Caller(cluster.members[i % cluster.size]) as nobody:
            nobody.call(method, **fields)
