"""Single requests to a member's pages and JSON gateway."""

import contextlib
import http.client
import json
from collections.abc import Mapping
from typing import Any

from cluster import Member


def exchange(
    connection: http.client.HTTPConnection, path: str, body: Mapping[str, Any] | None = None, headers: Mapping[str, str] | None = None
) -> tuple[int, str]:
    """Sends a GET, or a POST with `body`, and closes the connection. Returns the status and the text."""
    with contextlib.closing(connection):
        connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body), headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode()


def post(member: Member, method: str, request: Mapping[str, Any]) -> None:
    """Calls a method of the gateway, such as "kv/put", which must succeed."""
    status, text = exchange(member.http_connection(), f"/v3/{method}", request)
    assert status == 200, f"{method}: {status} {text}"
