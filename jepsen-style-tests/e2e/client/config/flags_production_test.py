"""OFREP and /v3/config on the production cluster: certificates as users, and stale answers without a quorum.

python3 -m e2e flags_production
"""

import json
import pathlib
import subprocess
import tempfile
from typing import Any, NamedTuple

from cluster import HANG_LIMIT_S, Binary, Member, ProductionCluster, wait_until
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool

BULK = "/ofrep/v1/evaluate/flags"
ONE = BULK + "/beta"
GET = "/v3/config/get"
STALE = "Conclave-Allow-Stale: true"
FLAGS = {"flags": {"beta": {"state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": "off"}}}


class Answer(NamedTuple):
    status: int
    body: Any
    stale_revision: str


class Service:
    """Has only the certificate of a user."""

    def __init__(self, cluster, user):
        cluster.issue_certificate(user)
        self.folder = cluster.certs / "clients" / user

    def post(self, member: Member, path: str, *headers: str, body: Any = None, protocol: str = "--http1.1") -> Answer:
        request = body or ({"name": "flags"} if path == GET else {})
        output = subprocess.run(
            [
                "curl",
                "-sS",
                protocol,
                "--cacert",
                self.folder / "ca.crt",
                "--cert",
                self.folder / "tls.crt",
                "--key",
                self.folder / "tls.key",
                *(f"-H{header}" for header in headers),
                "-d",
                json.dumps(request),
                "-w",
                "\n%{http_code}\n%header{conclave-stale-revision}",
                member.client_url + path,
            ],
            text=True,
            capture_output=True,
            check=True,
            timeout=HANG_LIMIT_S,
        ).stdout
        text, status, revision = output.rsplit("\n", 2)
        return Answer(int(status), json.loads(text), revision)


def certificates_name_users(cluster, app, stranger):
    for member in (cluster.members[0], cluster.replica):
        assert app.post(member, ONE).body["value"] is False
        assert json.loads(app.post(member, GET).body["value"]) == FLAGS
    member = cluster.members[0]
    assert app.post(member, "/v3/config/publish", body={"texts": {"flags": '{"flags": {}}'}}).status == 403
    assert "user name is empty" in app.post(member, "/v3/kv/range", body={"key": "YQ=="}).body["message"]
    for path in (ONE, GET):
        assert stranger.post(member, path).status == 403
        assert app.post(member, path, "Authorization: wrong").status == 401
        for protocol in ("--http1.1", "--http2"):
            assert app.post(member, path, protocol=protocol).status == 200
            for browser in ("Origin: https://shop.example", f"Origin: {member.client_url}", "Sec-Fetch-Site: cross-site", "Conclave-Console: 1"):
                assert "user name is empty" in str(app.post(member, path, browser, protocol=protocol).body), (path, protocol, browser)


def a_proxy_is_logged_once(member, app):
    def warnings():
        return pathlib.Path(member.log_path).read_text().count("every client of a proxy")

    assert warnings() == 0
    for _ in range(2):
        assert app.post(member, ONE, "X-Forwarded-For: 127.0.0.9").status == 200
    wait_until(warnings, HANG_LIMIT_S, "the warning about the proxy")
    assert warnings() == 1


def stale_answers_need_the_header(cluster, tool, app, stranger):
    leader = cluster.leader()
    survivors = (leader, cluster.replica)
    assert app.post(leader, ONE, "Conclave-Allow-Stale: perhaps").status == 400
    tool.run("config", "set", "flags", "/flags/beta/defaultVariant", "on")
    revision = int(app.post(leader, GET).body["revision"])
    for member in survivors:
        # A slow machine may miss the quorum's half second, but then the answer says so.
        wait_until(lambda member=member: not app.post(member, ONE, STALE).stale_revision, HANG_LIMIT_S, "a current answer")
        assert app.post(member, ONE).body == {"key": "beta", "value": True, "variant": "on", "reason": "STATIC", "metadata": {}}

    lost = [member for member in cluster.members if member not in survivors]
    for member in lost:
        member.kill()
    mark = {"conclaveStaleRevision": revision}
    for member in survivors:
        one, bulk = app.post(member, ONE, STALE), app.post(member, BULK, STALE)
        assert (one.body["value"], one.body["metadata"], one.stale_revision) == (True, mark, str(revision)), one
        assert (bulk.body["metadata"], bulk.body["flags"], bulk.stale_revision) == (mark, [one.body], str(revision)), bulk
        assert app.post(member, BULK + "/absent", STALE)[::2] == (404, str(revision))
        assert stranger.post(member, ONE, STALE).status == 403
    assert app.post(leader, ONE).status == 503

    lost[0].start()
    wait_until(lambda: app.post(leader, ONE, STALE)[::2] == (200, ""), HANG_LIMIT_S, "a current answer with a new quorum")


def main() -> int:
    with tempfile.TemporaryDirectory() as folder, ProductionCluster(Binary.of(SERVER), flags=("--cors=https://shop.example",)) as cluster:
        tool = Tool(CTL, cluster, pathlib.Path(folder))
        tool.run("config", "publish", tool.file("flags.json", FLAGS))
        tool.run("role", "add", "readers")
        tool.run("config", "grant", "flags", "--reader", "readers")
        for user in ("app", "stranger"):
            tool.run("user", "add", user, "--no-password")
        tool.run("user", "grant-role", "app", "readers")
        app, stranger = Service(cluster, "app"), Service(cluster, "stranger")
        certificates_name_users(cluster, app, stranger)
        a_proxy_is_logged_once(cluster.members[0], app)
        stale_answers_need_the_header(cluster, tool, app, stranger)
    return 0
