"""The v3 API as JSON, of which a run needs little: whoever installs the tool needs no gRPC for Python."""

import base64
import contextlib
import dataclasses
import functools
import http.client
import itertools
import json
import socket
import ssl
import time
from typing import Any, Iterable, Iterator, Sequence

ANSWER_WITHIN_S = 2.0
SILENT_MAX_S = 60.0
STALE_TOKEN = ("invalid auth token", "revision of auth store is old")


class NoAnswer(Exception):
    """The member did not answer in time, or refused; the text says how."""


@dataclasses.dataclass(frozen=True)
class Credentials:
    """What a client needs to use a cluster. Fields that do not apply are empty."""

    tls: bool = False
    cacert: str = ""
    cert: str = ""
    key: str = ""
    server_name: str = ""  # in the members' certificates, if it is not their address
    user: str = ""
    password: str = dataclasses.field(default="", repr=False)

    @functools.cached_property
    def context(self) -> ssl.SSLContext:
        """Raises OSError if a file cannot be used."""
        context = ssl.create_default_context(cafile=self.cacert or None)
        # Python 3.13 and later set this flag. It rejects CAs that conclavectl and etcdctl accept, such as the default of `openssl req -x509`.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        context.set_alpn_protocols(["http/1.1"])
        if self.cert:
            context.load_cert_chain(self.cert, self.key, password="")  # an encrypted key fails instead of prompting
        return context

    def for_programs(self) -> dict[str, str]:
        """Returns the environment variables that etcdctl and conclavectl read."""
        files = {f"ETCDCTL_{name.upper()}": value for name in ("cacert", "cert", "key") if (value := getattr(self, name))}
        # With an inherited ETCDCTL_PASSWORD, they would take all of ETCDCTL_USER for the name.
        return files | ({"ETCDCTL_USER": f"{self.user}:{self.password}", "ETCDCTL_PASSWORD": ""} if self.user else {})

    def for_workloads(self) -> dict[str, str]:
        """Returns the environment variables that conclave-chaos-clients reads."""
        return {f"CONCLAVE_CHAOS_{name.upper()}": str(value or "") for name, value in dataclasses.asdict(self).items()}


_credentials: dict[str, Credentials] = {}  # by address
_tokens: dict[str, str] = {}  # by address, because a token may be known to one member only
_idle: dict[str, list[http.client.HTTPConnection]] = {}  # by address


@contextlib.contextmanager
def using(credentials: Credentials, addresses: Iterable[str]) -> Iterator[None]:
    """Makes every call to these addresses use the credentials, until the block ends."""
    added = dict.fromkeys(addresses, credentials)
    _credentials.update(added)
    try:
        yield
    finally:
        for address in added:
            _credentials.pop(address, None)
            _tokens.pop(address, None)


def credentials_for(address: str) -> Credentials:
    """Returns the credentials that are in use for the address."""
    return _credentials.get(address, Credentials())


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


@contextlib.contextmanager
def reusing_connections(addresses: Sequence[str]) -> Iterator[None]:
    """Keeps the connections of unary calls to these addresses open until the block ends, which saves a TLS handshake for each call."""
    _idle.update({address: [] for address in addresses})
    try:
        yield
    finally:
        for address in addresses:
            for connection in _idle.pop(address):
                connection.close()


@contextlib.contextmanager
def _connected(address: str, timeout_s: float, idle: list[http.client.HTTPConnection] | None = None) -> Iterator[http.client.HTTPConnection]:
    """Takes a connection from `idle` if it has one, and puts the connection there unless the block fails."""
    credentials = credentials_for(address)
    try:
        connection, is_new = (idle or []).pop(), False
    except IndexError:
        connection, is_new = http.client.HTTPConnection(address, timeout=timeout_s), True
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(connection.close)
        if is_new:
            connection.connect()
            if credentials.tls:
                connection.sock = credentials.context.wrap_socket(connection.sock, server_hostname=credentials.server_name or connection.host)
        connection.sock.settimeout(timeout_s)
        yield connection
        if idle is not None and connection.sock is not None:  # the server may have closed it
            cleanup.pop_all()
            idle.append(connection)


def _authorization(address: str, timeout_s: float) -> dict[str, str]:
    """Returns the header with the token, and authenticates first if there is none. Raises NoAnswer."""
    credentials = credentials_for(address)
    if not credentials.user:
        return {}
    token = _tokens.get(address)
    if token is None:
        fields = {"name": credentials.user, "password": credentials.password}
        token = _tokens[address] = _post(address, "auth/authenticate", max(timeout_s, ANSWER_WITHIN_S), fields, {}).get("token", "")
    return {"Authorization": token}


def _drops_token(address: str, error: str) -> bool:
    """Discards the address's token and returns true if the error says that it is no longer valid."""
    is_stale = any(text in error for text in STALE_TOKEN)
    if is_stale:
        _tokens.pop(address, None)
    return is_stale


def _post(address: str, method: str, timeout_s: float, fields: dict[str, Any], headers: dict[str, str]) -> dict[str, Any]:
    try:
        with _connected(address, timeout_s, _idle.get(address)) as connection:
            connection.request("POST", f"/v3/{method}", json.dumps(fields), headers)
            response = connection.getresponse()
            said = response.read()
        if response.status == http.HTTPStatus.OK:
            return dict(json.loads(said))
    except (OSError, http.client.HTTPException, ValueError, TypeError) as error:
        raise NoAnswer(f"{address}: {error or type(error).__name__}") from None
    raise NoAnswer(f"{address}: status {response.status}: {said.decode(errors='replace').strip()}")


def ask(address: str, method: str, timeout_s: float = ANSWER_WITHIN_S, **fields: Any) -> dict[str, Any]:
    """A unary call, "kv/range"; raises NoAnswer."""
    try:
        return _post(address, method, timeout_s, fields, _authorization(address, timeout_s))
    except NoAnswer as error:
        if not _drops_token(address, str(error)):
            raise
    return _post(address, method, timeout_s, fields, _authorization(address, timeout_s))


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
        self._address = address
        self._method = method
        self._request = request
        self._socket: socket.socket | None = None
        self._is_closed = False

    def __iter__(self) -> Iterator[dict[str, Any]]:
        """Ends with the connection, or after a minute without a message. Authenticates again if the member rejects the token."""
        # The reader continues at another member.
        with contextlib.suppress(OSError, http.client.HTTPException, ValueError, NoAnswer):
            for _ in range(2):
                headers = _authorization(self._address, SILENT_MAX_S)
                with _connected(self._address, SILENT_MAX_S) as connection:
                    self._socket = connection.sock
                    if self._is_closed:
                        return
                    connection.request("POST", f"/v3/{self._method}", json.dumps(self._request), headers)
                    with connection.getresponse() as response:
                        line = response.readline()
                        if _drops_token(self._address, line.decode(errors="replace")):
                            continue
                        while line:
                            yield json.loads(line).get("result", {})
                            line = response.readline()
                        return

    def close(self) -> None:
        self._is_closed = True
        if self._socket is not None:
            with contextlib.suppress(OSError):  # it may not be connected any more
                # SSLSocket's own method would take the TLS state away from the reading thread.
                socket.socket.shutdown(self._socket, socket.SHUT_RDWR)
