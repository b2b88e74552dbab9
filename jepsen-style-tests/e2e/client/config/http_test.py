"""Reads and publishes configurations over HTTP, as curl does, and checks who is recorded as the user."""

import concurrent.futures
import json
import pathlib
import subprocess
import tempfile

from cluster import HANG_LIMIT_S, Authority, Binary, Cluster, Tls, wait_until
from e2e.client.config import pages
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool


def post(member, path, request, **headers):
    """Returns the HTTP status and the JSON body."""
    connection = member.http_connection()
    try:
        connection.request("POST", f"/v3/{path}", json.dumps(request), headers)
        response = connection.getresponse()
        return response.status, json.loads(response.read())
    finally:
        connection.close()


def call(member, method, request, status=200, **headers):
    got, body = post(member, f"config/{method}", request, **headers)
    assert got == status, f"{method} {request}: status {got}, wanted {status}: {body}"
    return body


def the_guide_works(cluster, tool):
    script = pages.commands(pages.REFERENCE, "HTTP API")
    assert script.count("curl ") >= 5
    script = script.replace("127.0.0.1:2379", cluster.endpoints[0]).replace("curl ", "curl -sS --fail-with-body --noproxy '*' ")
    subprocess.run(["bash", "-e", "-c", script], check=True, timeout=HANG_LIMIT_S, stdout=subprocess.DEVNULL)
    assert json.loads(tool.run("config", "get", "checkout", "--layers", "eu")) == {"currency": "EUR", "per_second": 20}
    assert call(cluster.members[0], "history", {"name": "checkout", "skip_documents": True})["versions"][0]["abandoned"]
    assert call(cluster.members[0], "check", {"name": "checkout", "document": '{"port": 80,}', "schema": "{}"})["faults"]
    masked = call(cluster.members[0], "mask", {"schema": '{"properties": {"pin": {"writeOnly": true}}}', "after": {"door": "pin=4711"}, "after_format": "env"})
    assert "4711" not in masked["after"]["door"], masked


def mistakes_are_rejected(cluster):
    first, second, _ = cluster.members
    schema = '{"properties": {"port": {"maximum": 99}}}'
    call(first, "publish", {"texts": {"web.yaml": "# größe\nport: 80\n"}, "schemas": {"web.yaml": schema}})
    error = call(second, "publish", {"texts": {"other": "{}", "web.yaml": "\nport: 100\n"}}, 400)["message"]
    assert error.startswith("web.yaml:2: /port: "), error
    call(second, "get", {"name": "other"}, 404)
    assert "dryrun" in call(second, "publish", {"texts": {"web.yaml": "port: 81"}, "dryrun": True}, 400)["message"]
    call(second, "publish", {"texts": {"web.yaml": {"port": 81}}}, 400)
    assert "delete_texts" in call(second, "publish", {"texts": {"empty.txt": None}}, 400)["message"]
    call(second, "publish", {"texts": {"web.yaml": "port: 81"}, "based_on": {"web.yaml": 1}}, 409)
    call(second, "publish", {"texts": {f"c{i}": "{}" for i in range(101)}}, 400)
    got = call(second, "get", {"name": "web.yaml"})
    assert (got["version"], got["documents"], got["schema"]) == ("1", {"web.yaml": "# größe\nport: 80\n"}, schema), got


def only_mask_hides_secrets(cluster):
    member = cluster.members[0]
    schema = '{"properties": {"pin": {"writeOnly": true, "maxLength": 4, "pattern": "^4"}}}'
    call(member, "publish", {"texts": {"door.env": "pin=4711\n"}, "schemas": {"door.env": schema}})
    got = call(member, "get", {"name": "door.env"})
    assert (got["documents"], got["value"]) == ({"door.env": "pin=4711\n"}, '{"pin":"4711"}'), got
    masked = call(
        member,
        "mask",
        {
            "schema": schema,
            "before": got["documents"],
            "after": {"door.env": "pin=4712\n"},
            "before_format": "env",
            "after_format": "env",
            "value": got["value"],
        },
    )
    assert masked["has_secrets"] and masked["value"] == '{"pin":"<masked secret>"}', masked
    assert (masked["before"], masked["after"]) == ({"door.env": "pin=<masked secret>\n"}, {"door.env": "pin=<masked secret, changed>\n"})
    assert "has_secrets" not in call(member, "mask", {"schema": "{}"})
    assert "202 texts" in call(member, "mask", {"schema": schema, "after": {f"t{i}": "{}" for i in range(203)}}, 400)["message"]
    assert "but is <masked secret>" in call(member, "publish", {"texts": {"door.env": "pin=5711"}}, 400)["message"]
    checked = call(member, "check", {"name": "door.env", "document": "pin=5711", "schema": schema, "show_secrets": True})
    assert "5711" in checked["faults"][0]["message"], checked


def the_list_shows_versions_and_rollouts(cluster, tool):
    member = cluster.members[0]
    call(member, "publish", {"texts": {f"many/{i:02}": "{}" for i in range(51)}})
    call(member, "publish", {"texts": {"many/30": '{"a": 1}'}, "rollout": {"percent": [25]}})
    tool.run("put", "config/many/31@eu", "{}")
    tool.run("put", "config.seen/many/30@host/1", '{"version": 1, "state": "rejected", "layers": ["eu"]}')
    listed = call(member, "list", {"prefix": "many/"})
    rows = listed["configurations"]
    assert listed["more"] and [row["name"] for row in rows] == [f"many/{i:02}" for i in range(50)], listed
    assert (rows[30]["stage"]["rollout"]["percent"], rows[30]["failing"]) == ([25], 1), rows[30]
    assert [row["name"] for row in rows if row.get("version") != "1"] == ["many/31"], "its layer was put by hand"
    instances = call(member, "instances", {"name": "many/30"})["instances"]
    assert instances == [{"name": "host", "version": "1", "state": "rejected", "layers": ["eu"]}], instances


def concurrent_publishers_lose_nothing(cluster, tool):
    """Each member counts up by compare-and-swap, while two conclavectl processes publish layers."""
    rounds = 5
    total = 5 * rounds  # a conflict means that another publish has succeeded, so this bounds the attempts
    call(cluster.members[0], "publish", {"texts": {"counter": '{"n": 0}'}})

    def count_up(member):
        for _ in range(total):
            got = call(member, "get", {"name": "counter"})
            text = json.dumps({"n": json.loads(got["value"])["n"] + 1})
            status, body = post(member, "config/publish", {"texts": {"counter": text}, "based_on": {"counter": got["revision"]}})
            if status == 200:
                return
            assert status == 409, body
        raise AssertionError("more conflicts than publishes")

    def publish_layer(layer, number):
        path = tool.file(f"counter@{layer}.json", {layer: number})
        for _ in range(total):
            process = tool.start("config", "publish", path, "--command-timeout", f"{HANG_LIMIT_S}s")
            output = process.communicate(timeout=HANG_LIMIT_S)[0]
            if process.returncode == 0:
                return
        raise AssertionError(output)

    with concurrent.futures.ThreadPoolExecutor(5) as pool:
        for number in range(1, rounds + 1):
            jobs = [pool.submit(publish_layer, layer, number) for layer in "ab"]
            # A process takes longer to start than a call, so the calls begin when the first one is done.
            concurrent.futures.wait(jobs, return_when=concurrent.futures.FIRST_COMPLETED)
            jobs += [pool.submit(count_up, member) for member in cluster.members]
            for job in jobs:
                job.result()
    page = call(cluster.members[1], "history", {"name": "counter"})
    assert page["more"]
    older = call(cluster.members[2], "history", {"name": "counter", "before": page["versions"][-1]["number"]})
    versions = page["versions"] + older["versions"]
    assert [int(version["number"]) for version in versions] == list(range(total + 1, 0, -1))
    for version in versions:  # each publish has added 1 to one text and kept the others
        numbers = [number for text in version["documents"].values() for number in json.loads(text).values()]
        assert sum(numbers) == int(version["number"]) - 1, version


def users_are_recorded_audited_and_limited(folder):
    authority = Authority(str(folder / "ca"))
    tls = Tls(authority.cert, authority.issue(), authority.issue("root"), peers=False)
    (folder / "limits.yaml").write_text("limits:\n  - {user: bob, methods: [Configuration/Publish], requests: 1/10min}\n")
    flags = (f"--audit-log={folder}/audit.log", f"--rate-limits-file={folder}/limits.yaml", "--bcrypt-cost=4")
    with Cluster(Binary.of(SERVER), tls=tls, flags=flags) as cluster:
        member = cluster.members[0]
        tool = Tool(CTL, cluster, folder)
        tool.environment |= {"ETCDCTL_ENDPOINTS": member.client_url, "ETCDCTL_CACERT": authority.cert}

        def ctl(pair, *words):
            return tool.run(*words, "--cert", pair.cert, "--key", pair.key)

        def publish(pair, number, *words):
            ctl(pair, "config", "publish", tool.file("app.json", {"n": number}), "--author", "typed", *words)

        for user in ("root", "ada", "bob", "web"):
            ctl(tls.client, "user", "add", f"{user}:secret")
            ctl(tls.client, "user", "grant-role", user, "root")
        publish(tls.client, 1, "--user", "ada:secret")  # nobody is authenticated yet
        ctl(tls.client, "auth", "enable")
        token = post(member, "auth/authenticate", {"name": "bob", "password": "secret"})[1]["token"]
        publish(tls.client, 2, "--user", "ada:secret")
        publish(tls.client, 3, "--auth-jwt-token", token)
        publish(authority.issue("web"), 4)
        request = {"texts": {"app": '{"n": 5}'}, "delete_schemas": ["app"]}
        revision = call(member, "publish", request, Authorization=token)["header"]["revision"]
        call(member, "publish", request, 429, Authorization=token)
        versions = call(member, "history", {"name": "app"}, Authorization=token)["versions"]
        assert [(each["author"], each.get("user")) for each in versions] == [
            ("bob", "bob"),
            ("typed", "web"),
            ("typed", "bob"),
            ("typed", "ada"),
            ("typed", None),
        ], versions

        def audited():
            lines = (folder / "audit.log").read_text().split("\n")[:-1]
            return [line for line in map(json.loads, lines) if line["method"].endswith("/Publish")]

        wait_until(lambda: len(audited()) == 2, HANG_LIMIT_S, "the audit log has both publishes")
        done, limited = audited()
        assert done["keys"] == [{"op": "delete", "key": "config.schema/app"}, {"op": "put", "key": "config/app"}], done
        assert (done["user"], done["revision"]) == ("bob", int(revision)), done
        assert limited["outcome"] == "ResourceExhausted" and "revision" not in limited, limited


def main():
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        with Cluster(Binary.of(SERVER), size=3, steady=True) as cluster:
            tool = Tool(CTL, cluster, folder)
            the_guide_works(cluster, tool)
            mistakes_are_rejected(cluster)
            only_mask_hides_secrets(cluster)
            the_list_shows_versions_and_rollouts(cluster, tool)
            concurrent_publishers_lose_nothing(cluster, tool)
        users_are_recorded_audited_and_limited(folder)
