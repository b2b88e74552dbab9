"""`conclavectl backup` against a mock of S3 on loopback: errors, throttling and credentials."""

import itertools
import shutil
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

from cluster import HANG_LIMIT_S, Authority, Binary, Cluster, wait_until
from e2e.support import rpc
from e2e.support.backup_agent import Agent, backup, restore_member, timelines
from e2e.support.s3_mock import ROLE, SECRET, Mock, error
from e2e.support.settings import SERVER

URL = "s3://bucket/a b+&c"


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

    def test_the_agent_is_not_ready_while_the_archive_rejects_its_snapshot(self):
        self.mock.fault = lambda request: error(413, "EntityTooLarge") if "/parts/" in request.path else None
        with Cluster(Binary.of(SERVER)) as cluster, Agent(URL, cluster.endpoints, environment=self.mock.environment) as agent:
            agent.wait_above("segments_total", 2)
            self.assertFalse(agent.is_ready())
            self.mock.fault = lambda _: None
            wait_until(agent.is_ready, HANG_LIMIT_S, "the agent to be ready")

    def test_a_restore_downloads_concurrently_and_waits_out_throttling(self):
        environment = self.mock.environment
        with Cluster(Binary.of(SERVER)) as cluster, Agent(URL, cluster.endpoints, environment=environment) as agent:
            agent.wait_above("verified_timestamp_seconds")
            agent.wait_above("segments_total", agent.metrics()["segments_total"] + 16)
            agent.stop()
        last = max(key for key in self.mock.objects if "/segments/" in key).rpartition("/")[2]
        together, arrivals, attempts = threading.Barrier(4, timeout=HANG_LIMIT_S), itertools.count(), itertools.count()

        def throttle(request):
            if "/segments/" in request.path and next(arrivals) < together.parties:
                together.wait()
            return error(503, "SlowDown") if request.path.endswith(last) and next(attempts) < 8 else None

        self.mock.fault = throttle
        restore = ("restore", URL, f"--output={self.directory}/restored.db")
        self.assertIn("SlowDown", backup(*restore, "--retry-for=0s", status=1, environment=environment))
        self.assertRegex(backup(*restore, environment=environment), "retrying for up to 10m: .*SlowDown")
        self.assertFalse(together.broken)

    def test_exchanges_a_web_identity_token_and_follows_its_rotation(self):
        sts, token = self.enterContext(Mock()), Path(self.directory, "token")
        environment = {"AWS_ENDPOINT_URL": self.mock.url, "AWS_ENDPOINT_URL_STS": sts.url, "AWS_ROLE_ARN": ROLE, "AWS_WEB_IDENTITY_TOKEN_FILE": str(token)}
        self.assertIn(f"cannot read {token}", backup("list", URL, status=1, environment=environment))
        token.write_text("first.jwt\n", encoding="ascii")
        rejection = backup("list", URL, status=1, environment=environment)
        self.assertRegex(rejection, "cannot assume the role .* InvalidIdentityToken")
        self.assertNotIn("first.jwt", rejection)
        sts.identity_token = self.mock.identity_token = "first.jwt"
        with Cluster(Binary.of(SERVER)) as cluster, Agent(URL, cluster.endpoints, environment=environment) as agent:
            agent.wait_above("verified_timestamp_seconds")
            token.write_text("second.jwt", encoding="ascii")
            sts.identity_token = self.mock.identity_token = "second.jwt"
            agent.catch_up()
            self.assertEqual(agent.metrics()["record_failures_total"], 0)
        sts.requests.clear()
        sts.fault = lambda _: error(400, "Throttling") if len(sts.requests) == 1 else None
        self.assertIn("OK", backup("verify", URL, environment=environment))
        self.assertEqual(len(sts.requests), 2)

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

    def test_retries_a_listing_that_fails_with_status_200(self) -> None:
        self.mock.fault = lambda _: error(200, "InternalError") if len(self.mock.requests) == 1 else None
        self.assertIn("no backup", backup("list", URL, environment=self.mock.environment))

    def test_signs_with_the_servers_time_after_clock_skew(self) -> None:
        for skew_s in (-3600, 86400):
            self.mock.skew_s = skew_s
            self.assertIn("no backup", backup("list", URL, environment=self.mock.environment))
        self.assertEqual(len(self.mock.requests), 4)
        self.assertIn("SignatureDoesNotMatch", backup("list", URL, status=1, environment=self.mock.environment | {"AWS_SECRET_ACCESS_KEY": "x"}))
        self.assertEqual(len(self.mock.requests), 6)

    def test_writes_only_with_a_small_clock_skew(self) -> None:
        self.mock.skew_s = -86400
        with Cluster(Binary.of(SERVER)) as cluster, Agent(URL, cluster.endpoints, environment=self.mock.environment) as agent:
            wait_until(lambda: "synchronize this machine's clock" in agent.log(), HANG_LIMIT_S, "a rejected upload")
            self.assertEqual(self.mock.objects, {})
            self.mock.skew_s = -3600
            agent.wait_above("segments_total")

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
            shutil.copy(authority.cert, self.directory)
            subprocess.run(["openssl", "rehash", self.directory], check=True)
            other = Authority(f"{self.directory}/other")
            for store in ({"SSL_CERT_FILE": str(authority.cert)}, {"SSL_CERT_DIR": self.directory}):
                backup("list", URL, environment=secure.environment | store)
                backup("list", URL, f"--s3-ca-file={other.cert}", status=1, environment=secure.environment | store)
