"""`conclavectl backup` against a mock of S3 on loopback that pages its listings and fails on request. It checks no signatures."""

import http.server
import itertools
import ssl
import tempfile
import threading
import unittest
import urllib.parse
from xml.sax.saxutils import escape

from cluster import HANG_LIMIT_S, Authority, Binary, Cluster
from e2e.support import rpc
from e2e.support.backup_agent import Agent, backup, restore_member, timelines
from e2e.support.settings import SERVER

URL = "s3://bucket/a b+&c"
SECRET = "secret-that-is-never-printed"
PAGE = 5


def error(status, code):
    return status, f"<Error><Code>{code}</Code><Message>from the mock</Message></Error>".encode()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def serve(self, body):
        url = urllib.parse.urlsplit(self.path)
        key, objects = urllib.parse.unquote(url.path).removeprefix("/bucket/"), self.server.objects
        if self.command == "PUT":
            objects[key] = body
        elif self.command == "DELETE":
            objects.pop(key, None)
        elif key:
            return (200, objects[key]) if key in objects else error(404, "NoSuchKey")
        else:
            query = dict(urllib.parse.parse_qsl(url.query))
            names = sorted(name for name in list(objects) if name.startswith(query["prefix"]) and name > query.get("continuation-token", ""))
            page = "".join(f"<Contents><Key>{escape(name)}</Key><Size>1</Size></Contents>" for name in names[:PAGE])
            if len(names) > PAGE:
                page += f"<IsTruncated>true</IsTruncated><NextContinuationToken>{escape(names[PAGE - 1])}</NextContinuationToken>"
            return 200, f"<ListBucketResult>{page}</ListBucketResult>".encode()
        return 200, b""

    def do_GET(self):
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

    do_PUT = do_DELETE = do_GET


class Mock(http.server.ThreadingHTTPServer):
    """`fault` returns None, a response, or "cut" to serve the request and close the connection too early."""

    def __init__(self, pair=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.objects, self.requests, self.fault = {}, [], lambda _: None
        if pair is not None:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(pair.cert, pair.key)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.environment = {"AWS_ENDPOINT_URL": f"http{'s' if pair else ''}://127.0.0.1:{self.server_port}",
                            "AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": SECRET}
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def handle_error(self, *_):
        """Killed agents reset their connections."""

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class S3ErrorsTest(unittest.TestCase):
    def setUp(self):
        self.mock = self.enterContext(Mock())
        self.directory = self.enterContext(tempfile.TemporaryDirectory())

    def test_survives_errors_cut_responses_and_an_outage(self):
        def sometimes(request):
            # Counted by connection, so that no request fails twice in a row.
            request.served = getattr(request, "served", 0) + 1
            return next(faults) if request.served % 9 == 0 else None

        faults = itertools.cycle([error(503, "SlowDown"), error(500, "InternalError"), error(400, "RequestTimeout"), "cut"])
        self.mock.fault = sometimes
        environment = self.mock.environment
        with Cluster(Binary.of(SERVER)) as cluster:
            with rpc.Connection(cluster.endpoints[0]) as store, Agent(URL, cluster.endpoints, environment=environment) as agent:
                agent.wait_above("verified_timestamp_seconds")
                self.mock.fault = lambda _: error(403, "ExpiredToken")
                store.call("KV.Put", key=b"k", value=b"during the outage")
                agent.wait_above("record_failures_total")
                self.mock.fault = sometimes
                agent.catch_up()
                agent.stop()
                self.assertIn("HTTP 403 ExpiredToken", agent.log())
                self.assertNotIn(SECRET, agent.log())
            self.assertEqual(timelines(URL, environment)[0]["segments"], sum("/segments/" in key for key in self.mock.objects))
            self.assertIn("OK", backup("verify", URL, environment=environment))
            restore_member(cluster.members[0], URL, environment=environment)
            with rpc.Connection(cluster.endpoints[0]) as store:
                self.assertEqual(store.call("KV.Range", key=b"k").kvs[0].value, b"during the outage")
            part = next(key for key in self.mock.objects if "/parts/" in key)
            del self.mock.objects[part]
            self.assertIn(f"{part.partition('/')[2]} is missing", backup("verify", URL, status=1, environment=environment))
            self.mock.fault = lambda request: error(403, "AccessDenied") if request.command == "PUT" else None
            self.assertIn("AccessDenied", backup("run", f"--to={URL}", f"--endpoints={cluster.endpoints[0]}", status=1, environment=environment))

    def test_sigterm_stops_the_agent_while_the_server_hangs(self):
        hanging, released = threading.Event(), threading.Event()
        self.addCleanup(released.set)

        def hang(_):
            hanging.set()
            released.wait()

        with Cluster(Binary.of(SERVER)) as cluster, Agent(URL, cluster.endpoints, environment=self.mock.environment) as agent:
            agent.wait_above("verified_timestamp_seconds")
            self.mock.fault = hang
            self.assertTrue(hanging.wait(HANG_LIMIT_S))
            agent.process.terminate()
            self.assertEqual(agent.process.wait(HANG_LIMIT_S), 1)
            self.assertRegex(agent.log(), "stopping after the last upload.*\n.*cannot upload the changes after revision 1")

    def test_reports_lasting_errors(self):
        for response, requests, message in (
            (error(403, "SignatureDoesNotMatch"), 1, "HTTP 403 SignatureDoesNotMatch: from the mock"),
            (error(404, "NoSuchBucket"), 1, "NoSuchBucket"),
            (error(307, "TemporaryRedirect"), 1, "check --s3-region"),
            (error(403, "&#27;[2J"), 1, r"\x1b[2J"),
            (error(503, "SlowDown"), 4, "HTTP 503"),
            ((200, b"<html>a login page</html>"), 1, "not a valid S3 listing"),
            ((200, b"<ListBucketResult><Contents>"), 1, "not a valid S3 listing"),
            ((200, b"<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"), 1, "not a valid S3 listing"),
        ):
            with self.subTest(message):
                self.mock.requests.clear()
                self.mock.fault = lambda _, response=response: response
                self.assertIn(message, backup("list", URL, status=1, environment=self.mock.environment))
                self.assertEqual(len(self.mock.requests), requests)

    def test_takes_credentials_only_from_a_file_or_the_environment(self):
        endpoint = f"--s3-endpoint={self.mock.environment['AWS_ENDPOINT_URL']}"
        self.assertIn("no S3 credentials", backup("list", URL, endpoint, status=1))
        self.assertEqual(self.mock.requests, [])
        with open(f"{self.directory}/credentials", "w", encoding="utf-8") as file:
            file.write(f"[default]\naws_access_key_id = from-file\naws_secret_access_key = {SECRET}\naws_session_token = token\n")
        backup("list", URL, endpoint, f"--s3-credentials-file={file.name}", "--s3-region=eu-west-1")
        (headers,) = self.mock.requests
        self.assertRegex(headers["Authorization"], r"Credential=from-file/\d+/eu-west-1/s3/.*x-amz-security-token")
        self.assertEqual(headers["x-amz-security-token"], "token")
        self.assertNotIn(SECRET, str(headers))

    def test_verifies_the_servers_certificate(self):
        authority = Authority(f"{self.directory}/authority")
        with Mock(authority.issue()) as secure:
            self.assertIn("--s3-ca-file", backup("list", URL, status=1, environment=secure.environment))
            self.assertEqual(secure.requests, [])
            self.assertIn("no backup", backup("list", URL, f"--s3-ca-file={authority.cert}", environment=secure.environment))
