"""Feature flags with real processes: publishing, `conclavectl flag eval`, and OFREP over plain HTTP.

python3 -m e2e feature_flags
"""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import tempfile
from typing import Any

from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from e2e import REPOSITORY
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool

PAGE = REPOSITORY / "docs/guides/feature-flags.md"
BULK = "/ofrep/v1/evaluate/flags"
BOOLEAN = {"state": "ENABLED", "variants": {"on": True, "off": False}, "defaultVariant": "off"}
FLAGS = {
    "metadata": {"team": "web"},
    "flags": {
        "beta": BOOLEAN | {"targeting": {"if": [{"some": [{"var": "groups"}, {"==": [{"var": ""}, "beta"]}]}, "on"]}},
        "choice": {"variants": {"a": "A", "b": "B"}, "defaultVariant": "a", "targeting": {"var": "user.choice"}},
        "retired": BOOLEAN | {"state": "DISABLED"},
        "shop/größe": {"variants": {"big": {"px": 12}}, "defaultVariant": "big"},
        "split": BOOLEAN | {"targeting": {"fractional": [["on", {"var": ["share", 50]}], ["off", 50]]}},
        "timed": BOOLEAN | {"targeting": {"if": [{"<": [1e9, {"var": "$flagd.timestamp"}, 1e11]}, "on"]}},
    },
}


def post(member: Member, path: str, body: Any = None, headers: dict[str, str] | None = None, method: str = "POST") -> tuple[int, Any, Any]:
    """Returns the status, the body and the headers of the response."""
    with contextlib.closing(member.http_connection()) as connection:
        connection.request(method, path, body if isinstance(body, bytes | None) else json.dumps(body), headers or {})
        response = connection.getresponse()
        text = response.read()
        is_json = response.getheader("Content-Type") == "application/json"
        return response.status, json.loads(text) if is_json else text, response.headers


def failure(answer: tuple[int, Any, Any]) -> tuple[int, str]:
    assert answer[1]["errorDetails"], answer
    return answer[0], answer[1]["errorCode"]


def publishing_agrees_with_readers(tool: Tool) -> None:
    def publish(name: str, flag: Any, status: int = 0) -> str:
        return tool.run("config", "publish", tool.file(name, {"flags": {"a": flag}}), status=status)

    said = publish("flags.json", {"state": "ENABLED", "variant": {"on": True}, "defaultVariant": "on"}, status=3)
    assert 'do you mean "variants"?' in said, said
    assert "/flags/a" in publish("flags.json", True, status=3)
    assert 'do you mean "targeting"?' in publish("flags.json", BOOLEAN | {"targetting": {}})
    assert "arning" not in publish("compiler.json", True)
    assert "arning" not in tool.run("config", "publish", tool.file("flags.json", FLAGS))
    tool.run("config", "publish", tool.file("flags@eu.json", {"flags": {"beta": {"defaultVariant": "on"}}}))


def single_evaluation(member: Member) -> None:
    assert post(member, BULK + "/beta", {"context": {"groups": ["staff", "beta"]}})[:2] == (
        200,
        {"key": "beta", "value": True, "variant": "on", "reason": "TARGETING_MATCH", "metadata": {"team": "web"}},
    )
    for empty in (None, {}, {"context": None}):
        assert post(member, BULK + "/beta", empty)[1]["value"] is False
    assert post(member, BULK + "/beta", {}, {"Conclave-Layers": "absent, eu"})[1]["value"] is True
    assert post(member, BULK + "/timed")[1]["value"] is True
    assert post(member, BULK + "/shop%2Fgr%C3%B6%C3%9Fe")[1]["value"] == {"px": 12}
    status, retired, _ = post(member, BULK + "/retired")
    assert (status, retired["reason"], "value" in retired) == (200, "DISABLED", False), retired
    for key in ("absent", "%FF", ""):
        assert failure(post(member, f"{BULK}/{key}")) == (404, "FLAG_NOT_FOUND")
    assert failure(post(member, BULK + "/beta", {}, {"Conclave-Config": "absent"})) == (404, "FLAG_NOT_FOUND")
    assert failure(post(member, BULK + "/beta", {}, {"Conclave-Config": "flags@eu"})) == (400, "GENERAL")
    assert failure(post(member, BULK, {}, {"Conclave-Layers": "eu," * 33})) == (400, "GENERAL")
    assert failure(post(member, BULK + "/choice", {"context": {"user": {"choice": "z"}}})) == (400, "GENERAL")
    for bad in (b"{", b"[]", b"[" * 50_000, {"context": 1}, {"context": {"targetingKey": 1}}, {"context": {"a": "x" * 70_000}}):
        assert failure(post(member, BULK + "/beta", bad)) == (400, "INVALID_CONTEXT"), bad
    assert post(member, BULK, method="GET")[0] == 405


def bulk_evaluation(tool: Tool, cluster: Cluster) -> None:
    first, second = cluster.members[:2]
    ada = {"context": {"targetingKey": "ada"}}
    status, answer, headers = post(first, BULK, ada)
    assert status == 200 and [each["key"] for each in answer["flags"]] == list(FLAGS["flags"]), answer
    assert answer == json.loads(tool.run("flag", "eval", "--targeting-key", "ada", "-w", "json"))
    etag = headers["ETag"]
    for known in (etag, f'"other", W/{etag}'):
        status, body, headers = post(second, BULK, ada, {"If-None-Match": known})
        assert (status, body, headers["ETag"]) == (304, b"", etag)
    cached = {"If-None-Match": etag}
    assert post(second, BULK, {"context": ada["context"] | {"groups": ["beta"]}}, cached)[0] == 200
    assert post(second, BULK, ada, cached | {"Conclave-Layers": "eu"})[0] == 200
    assert failure(post(first, BULK, ada, {"Conclave-Config": "absent"})) == (400, "FLAG_NOT_FOUND")
    # Every member returns a change as soon as it is published.
    for variant in ("b", "a"):
        tool.run("config", "set", "flags", "/flags/choice/defaultVariant", variant)
        for member in cluster.members:
            assert post(member, BULK + "/choice")[1]["variant"] == variant
            assert post(member, BULK, ada, cached)[0] == (304 if variant == "a" else 200)


def documents_put_by_hand(tool: Tool, member: Member) -> None:
    hand = {"Conclave-Config": "hand.yaml"}
    for broken in ("a: [", "flags: {a: {variant: {}}}"):
        tool.run("put", "config/hand.yaml", broken)
        assert failure(post(member, BULK + "/a", {}, hand)) == (400, "PARSE_ERROR")
        assert failure(post(member, BULK, {}, hand)) == (400, "PARSE_ERROR")
        tool.run("flag", "eval", "--config", "hand.yaml", status=3)
    text = "flags: {a: {variants: {old: 1, new: 2}, defaultVariant: %s}}"
    revision = json.loads(tool.run("put", "config/hand.yaml", text % "old", "-w", "json"))["header"]["revision"]
    # A stage that includes every instance.
    tool.run(
        "put",
        "config.stage/hand.yaml",
        json.dumps(
            {
                "documents": {"hand.yaml": text % "new"},
                "author": "",
                "time": "",
                "reason": "",
                "version": 1,
                "base": revision,
                "percent": 100,
                "below": 10000,
                "steps": [100],
                "bake_s": 300,
                "fail_percent": 5,
                "only": {},
            }
        ),
    )
    assert post(member, BULK + "/a", {}, hand)[1]["value"] == 1


def command(tool: Tool) -> None:
    def variant(*words: str) -> str:
        return json.loads(tool.run("flag", "eval", *words, "-w", "json"))["variant"]

    assert tool.run("flag", "eval", "beta").split() == ["FLAG", "VALUE", "VARIANT", "REASON", "beta", "false", "off", "DEFAULT"]
    assert variant("beta", 'groups:=["beta"]') == variant("beta", "--attributes", '{"groups": ["beta"]}') == "on"
    assert variant("choice", "user.choice=b") == "b"
    assert variant("split", "--targeting-key", "ada", "share:=0") == "off"
    assert variant("split", "--targeting-key", "ada", "share:=1000000000") == "on"
    assert variant("beta", "--layers", "eu") == "on"
    assert "no layer ue" in tool.run("flag", "eval", "beta", "--layers", "ue")
    assert "no flag" in tool.run("flag", "eval", "absent", status=1)
    assert "no such variant" in tool.run("flag", "eval", "user.choice=z", status=1)
    for wrong in (("a", "b"), ("a:=x",), ("a=1", "a.b=2"), ("--attributes", "[]"), ("--file", "f", "--config", "c")):
        tool.run("flag", "eval", *wrong, status=128)
    assert tool.run("get", "--prefix", "config.seen/") == ""
    tool.file("local@eu.yaml", "flags: {a: {defaultVariant: y}}")
    local = tool.file("local.yaml", "flags:\r\n  a: {variants: {x: 1, y: 2}, defaultVariant: x}\r\n".encode("utf-16"))
    assert variant("a", "--file", local) == "x"
    assert variant("a", "--file", local, "--layers", "eu") == "y"


def the_guides_commands(tool: Tool, member: Member) -> None:
    page = PAGE.read_text().partition("## OFREP on the production cluster")[0]  # ofrep_provider_test.py runs that section
    tool.file("flags.json", re.findall(r"```json\n(.*?)```", page, re.S)[0])
    lines = [line for block in re.findall(r"```sh\n(.*?)```", page, re.S) for line in block.splitlines()]
    script = "\n".join(line for line in lines if line.startswith("conclavectl "))
    path = os.path.dirname(os.path.abspath(tool.program)) + os.pathsep + os.environ["PATH"]
    subprocess.run(["sh", "-ec", script], cwd=tool.folder, env=tool.environment | {"PATH": path}, check=True, stdout=subprocess.DEVNULL, timeout=HANG_LIMIT_S)
    body, route = re.findall(r"curl -d '(.*)' http://[^/]*(/\S*)", page)[0]
    assert post(member, route, body.encode())[1] == json.loads(re.findall(r"```json\n(.*?)```", page, re.S)[1])


def permissions_limits_and_origins(tool: Tool, member: Member, audit: pathlib.Path) -> None:
    tool.run("config", "publish", tool.file("flags.json", FLAGS))
    assert post(member, BULK, {}, {"Origin": "https://other.example"})[0] == 403
    status, _, headers = post(member, BULK, {}, {"Origin": "https://shop.example"})
    assert status == 200 and "etag" in headers["Access-Control-Expose-Headers"]
    allowed = post(member, BULK, None, {"Origin": "https://shop.example"}, "OPTIONS")[2]["Access-Control-Allow-Headers"]
    assert all(name in allowed for name in ("if-none-match", "x-api-key", "conclave-config", "conclave-layers")), allowed

    tool.run("role", "add", "reader")
    tool.run("role", "grant-permission", "reader", "read", "config", "--prefix")
    for user, role in (("root", "root"), ("ada", "reader"), ("hasty", "reader"), ("eve", "")):
        tool.run("user", "add", f"{user}:secret")
        if role:
            tool.run("user", "grant-role", user, role)
    tool.run("auth", "enable")
    ada, hasty, eve = (post(member, "/v3/auth/authenticate", {"name": user, "password": "secret"})[1]["token"] for user in ("ada", "hasty", "eve"))
    for header in ({"Authorization": f"Bearer {ada}"}, {"Authorization": f"bearer {ada}"}, {"X-API-Key": ada}):
        status, _, headers = post(member, BULK, {"context": {"email": "ada@private.example"}}, header)
        assert status == 200
    # The flags are in the cache now, and the caller knows their ETag.
    cached = {"If-None-Match": headers["ETag"]}
    for header in ({}, {"Authorization": "Bearer wrong"}):
        status, _, headers = post(member, BULK, {}, cached | header)
        assert (status, headers["WWW-Authenticate"]) == (401, "Bearer")
    status, answer, _ = post(member, BULK, {}, cached | {"X-API-Key": eve})
    assert status == 403 and "config/flags" in answer["errorDetails"], answer

    assert post(member, BULK, {}, {"X-API-Key": hasty})[0] == 200
    status, _, headers = post(member, BULK, {}, {"X-API-Key": hasty})
    assert status == 429 and int(headers["Retry-After"]) > 0

    tool.run("--user", "root:secret", "user", "revoke-role", "ada", "reader")
    assert post(member, BULK + "/beta", {}, {"X-API-Key": ada})[0] == 403

    def audited() -> list[Any]:
        records = map(json.loads, audit.read_text().split("\n")[:-1])
        return [each for each in records if each.get("user") == "ada" and each["method"].endswith("Flags/Evaluate")]

    wait_until(lambda: len(audited()) == 4, HANG_LIMIT_S, "the audit log has ada's evaluations")
    assert [each["outcome"] for each in audited()] == ["OK"] * 3 + ["PermissionDenied"], audited()
    assert audited()[0]["keys"] == [{"op": "get", "key": "config/flags"}], audited()
    assert "private.example" not in audit.read_text()


def main() -> int:
    server = Binary.of(SERVER)
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        with Cluster(server, size=3, steady=True) as cluster:
            tool = Tool(CTL, cluster, folder)
            the_guides_commands(tool, cluster.members[0])
            publishing_agrees_with_readers(tool)
            single_evaluation(cluster.members[0])
            bulk_evaluation(tool, cluster)
            documents_put_by_hand(tool, cluster.members[1])
            command(tool)
        limits, audit = folder / "limits.yaml", folder / "audit.log"
        limits.write_text("limits: [{user: hasty, methods: [Flags], requests: 1/h}]\n")
        flags = (f"--rate-limits-file={limits}", f"--audit-log={audit}", "--cors=https://shop.example", "--bcrypt-cost=4", "--io-lanes=1")
        with Cluster(server, flags=flags) as cluster:
            permissions_limits_and_origins(Tool(CTL, cluster, folder), cluster.members[0], audit)
    return 0
