"""What `doctor`, `status`, `usage`, the health checks and the console's calls report about ZooKeeper's listener and tree.

python3 -m e2e zookeeper_tools [unittest's arguments]
"""

import base64
import json
from typing import Any

from e2e.support.ctl import run_ctl
from e2e.support.http_json import exchange
from e2e.support.zookeeper.fixture import ListenerTest
from e2e.support.zookeeper.wire import Mode, Op, create_body, digest, set_body, version_body

STAT_FIELDS = ("czxid", "mzxid", "ctime", "mtime", "version", "cversion", "aversion", "ephemeral_owner", "data_length", "num_children", "pzxid")


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def decoded(text: str) -> str:
    return base64.b64decode(text).decode()


class ToolsTest(ListenerTest):
    def report(self, *words: str) -> Any:
        return json.loads(run_ctl(f"--endpoints={self.member.client_url}", "--command-timeout=30s", "-w", "json", *words, check=False).stdout)

    def check(self, name: str, *options: str) -> Any:
        return next(check for check in self.report("doctor", *options)["checks"] if check["name"] == name)

    def page(self, path: str) -> tuple[int, str]:
        return exchange(self.member.http_connection(), path)

    def call(self, method: str, status: int = 200, token: str = "", **request: Any) -> Any:
        answered, text = exchange(self.member.http_connection(), f"/v3/{method}", request, {"Authorization": token} if token else {})
        self.assertEqual(answered, status, text)
        return json.loads(text)

    def enable_authentication(self) -> None:
        for command in ("user add root:secret", "user grant-role root root", "auth enable"):
            self.ctl(*command.split())

    def test_listener_that_an_etcd_key_blocks(self) -> None:
        self.start(listening=False)
        self.ctl("put", "zk.hosts", "a:2181")
        self.assertEqual(self.check("zookeeper")["result"], "skipped")
        self.assertIn("not enabled", self.call("zookeeper/node", 400)["message"])
        self.cluster.add_listener(self.member)
        self.restart()
        check = self.check("zookeeper")
        self.assertEqual(check["result"], "critical")
        self.assertIn("conclavectl get zk. zk0 --keys-only", check["findings"][0]["remedy"])
        self.assertIn(check["findings"][0]["text"], [problem["text"] for problem in self.report("status")["problems"]])
        self.assertEqual([self.page(path)[0] for path in ("/readyz", "/readyz/zookeeper")], [200, 503])
        self.ctl("del", "zk.hosts")
        self.session()
        self.assertEqual(self.check("zookeeper")["result"], "ok")
        self.assertEqual(self.page("/readyz/zookeeper"), (200, "ok\n"))
        self.assertIn("No client has a key or a znode", self.check("data")["summary"])

    def test_listener_at_which_no_client_can_authenticate(self) -> None:
        self.start("--bcrypt-cost=4")
        self.enable_authentication()
        self.assertIn("neither TLS nor SASL", self.check("zookeeper", "--user=root:secret")["findings"][0]["text"])
        self.restart("--zookeeper-require-auth=false")
        self.session()
        self.assertEqual(self.check("zookeeper", "--user=root:secret")["result"], "ok")

    def test_full_store_names_the_tree(self) -> None:
        self.start("--quota-backend-bytes=1000000")
        wire = self.session()
        for number in range(9):
            wire.ok(Op.CREATE, create_body(f"/{number}", bytes(99_000)))
        self.assertIn("only a ZooKeeper client can delete", self.check("quota")["findings"][0]["remedy"])
        self.assertEqual(self.check("data")["summary"], "The store has 0 etcd keys and 9 znodes.")
        self.assertIn("zk.node/ their Stat", run_ctl(f"--endpoints={self.member.client_url}", "usage").stderr)

    def test_node_equals_what_a_zookeeper_client_reads(self) -> None:
        self.start()
        wire = self.session()
        wire.ok(Op.CREATE, create_body("/a", None, acl=((31, "digest", digest("ada", "secret")), (31, "world", "anyone"))))
        for name in ("gone", "b", "b/deep", "é"):
            wire.ok(Op.CREATE, create_body(f"/a/{name}"))
        wire.ok(Op.CREATE, create_body("/a/c", "first", Mode.EPHEMERAL))
        wire.ok(Op.SET_DATA, set_body("/a/c", "second"))
        wire.ok(Op.DELETE, version_body("/a/gone"))
        parent, child = (self.call("zookeeper/node", path=encoded(path), limit=2) for path in ("/a", "/a/c"))
        for path, stat in (("/a", parent["stat"]), ("/a/c", child["stat"]), ("/a/c", parent["children"][1]["stat"])):
            self.assertEqual(tuple(int(stat.get(field, 0)) for field in STAT_FIELDS), wire.stat(path))
        self.assertEqual((parent["is_data_null"], decoded(child["data"])), (True, "second"))
        self.assertEqual([decoded(entry["id"]) for entry in parent["acl"]], ["ada:x", "anyone"])
        rest = self.call("zookeeper/node", path=encoded("/a"), **{"from": parent["next"]})
        self.assertEqual([decoded(each["name"]) for each in parent["children"] + rest["children"]], ["b", "c", "é"])
        self.assertNotIn("next", rest)
        self.call("zookeeper/node", 404, path=encoded("/a/gone"))
        for bad in ({"path": encoded("/a/")}, {"path": encoded("a")}, {"limit": 1001}, {"limit": -1}):
            self.call("zookeeper/node", 400, **bad)

    def test_sessions_and_their_nodes_come_in_pages(self) -> None:
        self.start()
        owner, idle = self.session(), self.session()
        paths = [f"/e{number}" for number in range(5)]
        owner.pipeline((Op.CREATE, create_body(path, flags=Mode.EPHEMERAL)) for path in paths)
        first = self.call("zookeeper/sessions", limit=1)
        second = self.call("zookeeper/sessions", limit=1, from_id=first["next_id"])
        self.assertEqual((first["count"], second.get("next_id")), ("2", None))
        listed = {int(each["id"]): list(map(decoded, each.get("ephemerals", []))) for each in first["sessions"] + second["sessions"]}
        self.assertEqual(listed, {owner.session: paths[:3], idle.session: []})
        (head,) = self.call("zookeeper/sessions", id=str(owner.session), limit=4)["sessions"]
        (tail,) = self.call("zookeeper/sessions", id=str(owner.session), from_path=head["next_path"])["sessions"]
        self.assertEqual(list(map(decoded, head["ephemerals"] + tail["ephemerals"])), paths)
        owner.end()
        self.assertNotIn("sessions", self.call("zookeeper/sessions", id=str(owner.session)))

    def test_roles_limit_the_nodes_that_a_user_sees(self) -> None:
        self.start("--bcrypt-cost=4")
        self.session().pipeline((Op.CREATE, create_body(path, "data")) for path in ("/a", "/a/b", "/c", "/c/d"))
        for command in (
            "role add eve",
            "role grant-permission eve read zk/a/ --prefix",
            "role grant-permission eve read zk/c",
            "user add eve:secret",
            "user grant-role eve eve",
        ):
            self.ctl(*command.split())
        self.enable_authentication()
        token = self.call("auth/authenticate", name="eve", password="secret")["token"]
        for path, fields in (("/a", {"children"}), ("/a/b", {"stat", "acl", "data"}), ("/c", {"stat", "acl", "data"})):
            self.assertEqual(self.call("zookeeper/node", token=token, path=encoded(path)).keys(), fields | {"header"}, path)
        for path in ("/", "/c/d", "/missing"):
            self.call("zookeeper/node", 403, token, path=encoded(path))
        self.call("zookeeper/sessions", 403, token)
