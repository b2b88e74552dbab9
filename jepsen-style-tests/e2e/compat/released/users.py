"""The users and roles in the data of a release. Authentication is disabled in the data, so that the other checks need no password."""

import os
import subprocess

from google.protobuf.json_format import MessageToDict

from cluster import HANG_LIMIT_S, Member
from e2e.support import rpc

PASSWORDS = {"service": "service-secret"}  # of the users that may access only app/


def add(connection: rpc.Connection) -> None:
    """Adds root, and the users of PASSWORDS."""
    for role in ("root", "app"):
        connection.call("Auth.RoleAdd", request=rpc.pb.AuthRoleAddRequest(name=role))
    permission = {"permType": "READWRITE", "key": b"app/", "range_end": b"app0"}
    connection.call("Auth.RoleGrantPermission", request=rpc.pb.AuthRoleGrantPermissionRequest(name="app", perm=permission))
    for user, password in {"root": "root-secret", **PASSWORDS}.items():
        connection.call("Auth.UserAdd", request=rpc.pb.AuthUserAddRequest(name=user, password=password))
        connection.call("Auth.UserGrantRole", user=user, role="app" if user in PASSWORDS else "root")


def answers(connection: rpc.Connection) -> dict[str, object]:
    """Returns each user's roles and each role's permissions, as `etcdctl -w json` prints them."""
    call = connection.call_until_served
    return {
        "users": {user: list(call("Auth.UserGet", request=rpc.pb.AuthUserGetRequest(name=user)).roles) for user in call("Auth.UserList").users},
        "roles": {
            role: [
                MessageToDict(permission, preserving_proto_field_name=True, use_integers_for_enums=True) for permission in call("Auth.RoleGet", role=role).perm
            ]
            for role in call("Auth.RoleList").roles
        },
    }


def check_passwords(member: Member, passwords: dict[str, str]) -> list[str]:
    """Enables authentication, and returns the ways in which the stored passwords and permissions fail."""

    def etcdctl(*words: str) -> "subprocess.CompletedProcess[str]":
        limits = (f"--dial-timeout={HANG_LIMIT_S}s", f"--command-timeout={HANG_LIMIT_S}s")
        return subprocess.run(
            ["etcdctl", f"--endpoints={member.client_address}", *limits, *words], env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, check=False
        )

    with rpc.Connection(member.client_address) as connection:
        connection.call_until_served("Auth.AuthEnable")
    faults = []
    for user, password in passwords.items():
        read = etcdctl(f"--user={user}:{password}", "get", "app/", "--prefix", "--keys-only")
        if not read.stdout.startswith("app/"):
            faults.append(f"{user} cannot authenticate and read: {read.stderr}")
        if "permission denied" not in etcdctl(f"--user={user}:{password}", "get", "other").stderr:
            faults.append(f"{user} is not denied a key outside app/")
        if "authentication failed" not in etcdctl(f"--user={user}:wrong", "get", "app/1").stderr:
            faults.append(f"a wrong password of {user} is not rejected")
    return faults
