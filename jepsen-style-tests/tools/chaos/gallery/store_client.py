"""A minimal client of the JSON gateway for the gallery's Python services. It needs only the standard library."""

import base64
import http.client
import itertools
import json
import os
import ssl
import time
import urllib.parse
from typing import Any, Iterator

FIXED = os.environ.get("FIXED") == "1"  # run the corrected twin
NAME = os.environ.get("CONCLAVE_PROGRAM", "")  # of this copy, such as "worker-2"
TIMEOUT_S = 1.0

Message = dict[str, Any]


class StoreError(Exception):
    """The request failed or was not answered. A write may have been applied nevertheless."""


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def decode(field: str) -> str:
    return base64.b64decode(field).decode()


def prefix(text: str) -> Message:
    """Returns the fields that select all keys with a prefix."""
    return {"key": encode(text), "range_end": encode(text[:-1] + chr(ord(text[-1]) + 1))}


def put(key: str, value: str, lease: str = "0") -> Message:
    """Returns a put, as an operation of a transaction."""
    return {"request_put": {"key": encode(key), "value": encode(value), "lease": lease}}


def created_at(key: str, revision: int) -> Message:
    """Returns the condition that the key was created at the revision. Revision 0 means that it does not exist."""
    return {"key": encode(key), "target": "CREATE", "create_revision": revision}


class Store:
    """Uses one member of CONCLAVE_ENDPOINTS, and the next one after an error."""

    def __init__(self) -> None:
        self._endpoints = itertools.cycle(os.environ["CONCLAVE_ENDPOINTS"].split(","))
        self._endpoint = next(self._endpoints)
        self._token = ""

    def stream(self, method: str, **fields: Any) -> Iterator[Message]:
        """Yields the responses of a call. Raises StoreError if it fails, or if it is silent for TIMEOUT_S."""
        user, _, password = os.environ.get("ETCDCTL_USER", "").partition(":")
        if user and not self._token and method != "auth/authenticate":
            self._token = self.call("auth/authenticate", name=user, password=password)["token"]
        connection = self._connect()
        try:
            connection.request("POST", f"/v3/{method}", json.dumps(fields), {"Authorization": self._token} if self._token else {})
            response = connection.getresponse()
            for line in response:
                message = json.loads(line)
                if response.status != 200 or "error" in message:
                    raise ValueError(line.decode().strip())
                yield message.get("result", message)
            raise ValueError("the response has ended")
        except (OSError, ValueError, http.client.HTTPException) as error:
            self._endpoint, self._token = next(self._endpoints), ""
            time.sleep(0.1)
            raise StoreError(f"{method}: {error}") from None
        finally:
            connection.close()

    def call(self, method: str, **fields: Any) -> Message:
        """Returns the response of one attempt. Raises StoreError."""
        return next(self.stream(method, **fields))

    def retry(self, method: str, **fields: Any) -> Message:
        """Repeats the call until it succeeds. That is safe only for reads and idempotent writes."""
        while True:
            try:
                return self.call(method, **fields)
            except StoreError as error:
                print(error)

    def _connect(self) -> http.client.HTTPConnection:
        if not self._endpoint.startswith("https://"):
            return http.client.HTTPConnection(self._endpoint.removeprefix("http://"), timeout=TIMEOUT_S)
        context = ssl.create_default_context(cafile=os.environ.get("ETCDCTL_CACERT"))
        if "ETCDCTL_CERT" in os.environ:
            context.load_cert_chain(os.environ["ETCDCTL_CERT"], os.environ["ETCDCTL_KEY"])
        return http.client.HTTPSConnection(urllib.parse.urlsplit(self._endpoint).netloc, timeout=TIMEOUT_S, context=context)
