"""Permissions that come and go, while members do."""

import itertools
import threading

import grpc

from e2e.support.caller import Caller
from cluster import HANG_LIMIT_S, Member, wait_until

# What a change says that is not known to have been made, and need not have been.
OPEN = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.CANCELLED, grpc.StatusCode.UNKNOWN)


class Changes:
    """Grants a role one key after the other, and withdraws it, each by another member. A context manager."""

    def __init__(self, members: list[Member], role: str):
        self.withdrawn: list[bytes] = []  # keys whose permission is known to be withdrawn
        self._role = role
        self._callers = [Caller(member, "root", patient=False) for member in members]
        self._next = itertools.cycle(self._callers)
        self._over = threading.Event()
        self._failure: BaseException | None = None
        self._thread = threading.Thread(target=self._run)

    def __enter__(self) -> "Changes":
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._over.set()
        self._thread.join()
        for caller in self._callers:
            caller.__exit__()
        if self._failure is not None:
            raise self._failure

    def wait_for_more(self, count: int) -> None:
        """Returns when so many more are withdrawn."""
        goal = len(self.withdrawn) + count
        wait_until(lambda: len(self.withdrawn) >= goal or self._failure, HANG_LIMIT_S, f"{count} permissions withdrawn")

    def _run(self) -> None:
        try:
            for number in itertools.count():
                if self._over.is_set():
                    return
                key = b"held/%d" % number
                permission = {"permType": "READWRITE", "key": key}
                # A grant that may still be on its way could come after what withdraws it.
                if self._made("Auth.RoleGrantPermission", name=self._role, perm=permission):
                    while not self._made("Auth.RoleRevokePermission", role=self._role, key=key):
                        pass
                    self.withdrawn.append(key)
        except BaseException as failure:  # for whoever waits
            self._failure = failure

    def _made(self, method: str, **fields) -> bool:
        """Whether the change is known to be made, be it by this call or the one before."""
        try:
            next(self._next).call(method, **fields)
        except grpc.RpcError as error:
            if error.code() in OPEN:
                return False
            if error.details() != "etcdserver: permission is not granted to the role":
                raise
        return True
