"""A mock of S3 and of its token service (STS) on loopback. It checks signatures, pages its listings and fails on request."""

import base64
import datetime
import hashlib
import hmac
import http.server
import re
import ssl
import threading
import time
import urllib.parse
from collections.abc import Callable
from email.message import Message
from typing import Any
from xml.sax.saxutils import escape

SECRET = "secret-that-is-never-printed"
ROLE = "arn:aws:iam::123456789012:role/back+up"
PAGING_PREFIX = "1a+/"  # Amazon's paging tokens contain these characters

Response = tuple[int, bytes]


def error(status: int, code: str) -> Response:
    """Returns an error response of S3."""
    return status, f"<Error><Code>{code}</Code><Message>from the mock</Message></Error>".encode()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Mock"

    def log_message(self, *_: object) -> None:
        pass

    def date_time_string(self, _timestamp: float | None = None) -> str:
        return super().date_time_string(time.time() + self.server.skew_s)

    def is_signed(self, path: str, query: dict[str, str], body: bytes) -> bool:
        ((scope, names, given),) = re.findall(r"Credential=[^/]*/(\S*), SignedHeaders=(\S*), Signature=(\w+)", self.headers["Authorization"])
        parameters = urllib.parse.urlencode(sorted(query.items()), quote_via=urllib.parse.quote)
        headers = "".join(f"{name}:{self.headers[name]}\n" for name in sorted(names.split(";")))
        request = "\n".join([self.command, urllib.parse.quote(path), parameters, headers, names, hashlib.sha256(body).hexdigest()])
        text = "\n".join(["AWS4-HMAC-SHA256", self.headers["x-amz-date"], scope, hashlib.sha256(request.encode()).hexdigest()])
        key = f"AWS4{SECRET}".encode()
        for part in [*scope.split("/"), text]:
            key = hmac.digest(key, part.encode(), "sha256")
        return hmac.compare_digest(key.hex(), given)

    def assume_role(self, form: dict[str, str]) -> Response:
        token = form["WebIdentityToken"]
        if (form["Action"], form["RoleArn"], token) != ("AssumeRoleWithWebIdentity", ROLE, self.server.identity_token):
            return 400, f"<ErrorResponse><Error><Code>InvalidIdentityToken</Code><Message>{token}</Message></Error></ErrorResponse>".encode()
        expiration = datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=1)
        return (
            200,
            f"""<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
            <AssumeRoleWithWebIdentityResult><Credentials>
              <AccessKeyId>temporary</AccessKeyId><SecretAccessKey>{SECRET}</SecretAccessKey>
              <SessionToken>session/{token}</SessionToken><Expiration>{expiration:%Y-%m-%dT%H:%M:%SZ}</Expiration>
            </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>""".encode(),
        )

    def list_objects(self, query: dict[str, str]) -> Response:
        after, size = base64.b64decode(query.get("continuation-token", "").removeprefix(PAGING_PREFIX)).decode(), self.server.page
        names = sorted(name for name in list(self.server.objects) if name.startswith(query["prefix"]) and name > after)
        page = "".join(f"<Contents><Key>{escape(name)}</Key><Size>{len(self.server.objects.get(name, ()))}</Size></Contents>" for name in names[:size])
        if len(names) > size:
            token = PAGING_PREFIX + base64.b64encode(names[size - 1].encode()).decode()
            page += f"<IsTruncated>true</IsTruncated><NextContinuationToken>{token}</NextContinuationToken>"
        return 200, f"<ListBucketResult>{page}</ListBucketResult>".encode()

    def serve(self, body: bytes) -> Response:
        if self.command == "POST":
            return self.assume_role(dict(urllib.parse.parse_qsl(body.decode())))
        url = urllib.parse.urlsplit(self.path)
        path, query = urllib.parse.unquote(url.path), dict(urllib.parse.parse_qsl(url.query))
        if not self.is_signed(path, query, body):
            return error(403, "SignatureDoesNotMatch")
        if abs(datetime.datetime.fromisoformat(self.headers["x-amz-date"]).timestamp() - time.time() - self.server.skew_s) > 15 * 60:
            return error(403, "RequestTimeTooSkewed")
        if self.server.identity_token and self.headers["x-amz-security-token"] != f"session/{self.server.identity_token}":
            return error(400, "ExpiredToken")
        key, objects = path.removeprefix("/bucket/"), self.server.objects
        if not key:
            return self.list_objects(query)
        if self.command == "GET":
            return (200, objects[key]) if key in objects else error(404, "NoSuchKey")
        if self.command == "PUT":
            objects[key] = body
        else:
            objects.pop(key, None)
        return 200, b""

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append(self.headers)
        fault = self.server.fault(self)
        status, answer = fault if isinstance(fault, tuple) else self.serve(body)
        self.send_response(status)
        self.send_header("Location", "/bucket/elsewhere")
        self.send_header("Content-Length", str(len(answer) + (fault == "cut")))
        self.end_headers()
        self.wfile.write(answer)
        self.close_connection = fault == "cut"

    do_PUT = do_POST = do_DELETE = do_GET


class Mock(http.server.ThreadingHTTPServer):
    """Serves the bucket "bucket", with TLS if `pair` has a certificate and a key.

    `fault` returns None, a response, or "cut" to serve the request and close the connection too early. With `identity_token`, only the
    credentials that were issued for that token are valid.
    """

    request_queue_size = 64

    def __init__(self, pair: Any = None, page: int = 5):
        super().__init__(("127.0.0.1", 0), Handler)
        self.objects: dict[str, bytes] = {}
        self.requests: list[Message] = []
        self.fault: Callable[[Handler], Response | str | None] = lambda _: None
        self.page, self.identity_token = page, ""
        self.skew_s = 0  # the clock of S3 is so far ahead
        if pair is not None:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(pair.cert, pair.key)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"http{'s' if pair else ''}://127.0.0.1:{self.server_port}"
        self.environment = {"AWS_ENDPOINT_URL": self.url, "AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": SECRET}
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def handle_error(self, *_: object) -> None:
        """Killed agents reset their connections."""

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()
