"""The v3 API as JSON, of which a run needs little: whoever installs the tool needs no gRPC for Python."""

import base64
import contextlib
import http.client
import itertools
import json
import socket
import time
from typing import Any, Iterator, Sequence

ANSWER_WITHIN_S = 2.0
SILENT_MAX_S = 60.0


class NoAnswer(Exception):
    """The member did not answer in time, or refused; the text says how."""


def encoded(key: str) -> str:
    """As JSON carries bytes."""
    return base64.b64encode(key.encode()).decode()


def decoded(value: str) -> str:
    return base64.b64decode(value).decode(errors="replace")


def prefix_range(prefix: str) -> dict[str, str]:
    """Returns the fields of a request for all keys with the prefix. No UTF-8 text ends with the byte 0xff."""
    key = prefix.encode()
    end = key[:-1] + bytes([key[-1] + 1]) if key else b"\0"
    return {"key": base64.b64encode(key or b"\0").decode(), "range_end": base64.b64encode(end).decode()}


def ask(address: str, method: str, timeout_s: float = ANSWER_WITHIN_S, **fields: Any) -> dict[str, Any]:
    """A unary call, "kv/range"; raises NoAnswer."""
    connection = http.client.HTTPConnection(address, timeout=timeout_s)
    try:
        connection.request("POST", f"/v3/{method}", json.dumps(fields))
        response = connection.getresponse()
        said = response.read()
        if response.status == http.HTTPStatus.OK:
            return dict(json.loads(said))
    except (OSError, http.client.HTTPException, ValueError, TypeError) as error:
        raise NoAnswer(f"{address}: {error or type(error).__name__}") from None
    finally:
        connection.close()
    raise NoAnswer(f"{address}: status {response.status}: {said.decode(errors='replace').strip()}")


def ask_any(addresses: Sequence[str], method: str, within_s: float, **fields: Any) -> dict[str, Any]:
    """Asks the members in turn until one answers. Raises NoAnswer once each was asked and the time is over."""
    deadline = time.monotonic() + within_s
    for attempt, address in enumerate(itertools.cycle(addresses), 1):
        try:
            return ask(address, method, **fields)
        except NoAnswer:
            if attempt >= len(addresses) and time.monotonic() >= deadline:
                raise
            time.sleep(0.02)
    raise NoAnswer("there is no member")


class Stream:
    """A call that is answered by one message after another, until `close`, which any thread may call."""

    def __init__(self, address: str, method: str, request: dict[str, Any]):
        self._connection = http.client.HTTPConnection(address, timeout=SILENT_MAX_S)
        self._method = method
        self._request = request

    def __iter__(self) -> Iterator[dict[str, Any]]:
        """Ends with the connection, or after a minute without a message."""
        try:
            self._connection.request("POST", f"/v3/{self._method}", json.dumps(self._request))
            with self._connection.getresponse() as response:
                while line := response.readline():
                    yield json.loads(line).get("result", {})
        except (OSError, http.client.HTTPException, ValueError):
            pass  # whoever reads goes on elsewhere
        finally:
            self._connection.close()

    def close(self) -> None:
        with contextlib.suppress(OSError, AttributeError):  # it may not be connected, or not any more
            self._connection.sock.shutdown(socket.SHUT_RDWR)
