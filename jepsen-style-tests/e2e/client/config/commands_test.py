"""The `config` commands that work on files, folders and roles: apply, list, delete, grant, validate, get, diff and history.

python3 -m e2e config_commands [TEST ...]
"""

import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, ProductionCluster, wait_until
from e2e.client.config import pages
from e2e.support.settings import BIN, CTL, SERVER
from e2e.support.tool import Tool

# Commands that the guide only mentions. They continue from its examples.
AFTER_THE_GUIDE = """
conclavectl config validate settings/search@eu.json
conclavectl config validate settings/payments/refunds.yaml --offline
conclavectl config delete search@eu -m "same limit everywhere"
conclavectl config delete search -m "service retired"
conclavectl config history search
conclavectl config rollback search -m "still needed"
"""


class StoreTest(unittest.TestCase):
    """Gives each test an empty store and an empty folder."""

    server = ""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(Binary.of(cls.server or SERVER), flags=("--bcrypt-cost=4",), steady=True))

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.tool = Tool(CTL, self.cluster, self.folder)
        self.tool.environment |= {"ETCDCTL_COMMAND_TIMEOUT": f"{HANG_LIMIT_S}s", "ETCDCTL_DIAL_TIMEOUT": f"{HANG_LIMIT_S}s", "TMPDIR": str(self.folder)}
        self.tool.run("del", "--prefix", "config")

    def config(self, *words, **options):
        return self.tool.run("config", *words, **options)

    def file(self, name, content):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        return self.tool.file(name, content)

    def publish(self, name, content, *words, **options):
        return self.config("publish", self.file(name, content), *words, **options)

    def listed(self, *words):
        return {each["name"]: (each["version"], each["layers"]) for each in json.loads(self.config("list", "-w", "json", *words))}

    def revision(self):
        return json.loads(self.tool.run("get", "none", "-w", "json"))["header"]["revision"]


class ApplyTest(StoreTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(ProductionCluster(Binary.of(SERVER), voters=1))

    def apply(self, *words, **options):
        return self.config("apply", str(self.folder / "git"), *words, **options)

    def test_the_commands_of_the_guide_work(self):
        script = pages.all_commands(pages.GIT) + pages.commands(pages.GUIDE, "Permissions") + AFTER_THE_GUIDE
        path = f"{BIN}:{os.environ['PATH']}"
        done = subprocess.run(
            ["bash", "-ec", script],
            cwd=self.folder,
            env=self.tool.environment | {"PATH": path},
            text=True,
            capture_output=True,
            timeout=HANG_LIMIT_S,
            check=False,
        )
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(self.listed(), {"search": (5, ["canary"]), "payments/refunds.yaml": (1, [])})

    def test_publishes_a_folder_once_and_names_skipped_files(self):
        self.file("git/app.json", {"n": 1})
        self.file("git/app@eu.json", {"n": 2})
        self.file("git/team/values.yaml", "n: 1\n")
        self.file("git/team/values.schema.json", {"required": ["n"]})
        skipped = (".git/x.json", "app.json~", "README.md", "LICENSE.txt", "Makefile", "common.schema.json")
        for name in skipped:
            self.file("git/" + name, b"\0")
        os.mkfifo(self.folder / "git/pipe.json")
        before = self.revision()
        self.assertIn('+{"n": 2}', self.apply("--dry-run"))
        self.assertEqual(self.revision(), before)
        said = self.apply()
        for name in (*skipped, "pipe.json"):
            self.assertIn(f"Skipped {name.split('/')[0]}: ", said)
        self.assertEqual(self.listed(), {"app": (1, ["eu"]), "team/values.yaml": (1, [])})
        self.assertIn("required", self.config("schema", "team/values.yaml"))
        self.assertIn("Nothing to change", self.apply("--prune"))
        self.assertEqual(self.revision(), before + 1)
        self.file("git/app.json", {"n": 3})
        broken = self.file("git/team/values.yaml", "m: 1\n")
        self.assertIn(broken + ":1: ", self.apply(status=3))
        self.assertEqual(self.revision(), before + 1)

    def test_fails_if_the_store_changes_after_the_diff(self):
        self.publish("app.json", {"n": 1})
        # The diff is larger than a pipe, so the command waits in the middle of it.
        self.file("git/app.json", json.dumps({"n": list(range(30_000))}, indent=1))
        with self.tool.start("config", "apply", str(self.folder / "git")) as apply:
            self.assertIn("--- app", apply.stdout.readline())
            self.config("set", "app", "/n", "2", "--author", "ada")
            self.assertIn("by ada", apply.stdout.read()[-500:])
        self.assertEqual(apply.returncode, 1)
        self.assertEqual(self.config("get", "app", "/n"), "2\n")

    def test_prunes_only_under_the_prefix(self):
        empty = self.file("empty.json", {})
        self.config("publish", *(f"{name}={empty}" for name in ("a/app", "a/app@eu", "a/old", "a/old@eu", "a/.env", "a2/app", "b")))
        self.config("schema", "a/app", empty)
        self.file("git/README.md", "")
        self.assertIn("no configuration files", self.apply("--prune", status=3))
        layer = self.file("git/app@eu.json", {})
        self.assertIn("has no file", self.apply("--prune", "--prefix", "a", status=3))
        os.remove(layer)
        self.file("git/app.json", {})
        self.apply("--prune", "--prefix", "", status=128)
        self.assertIn("Nothing to change", self.apply("--prefix", "a"))
        self.assertIn("--- schema of a/app", self.apply("--prune", "--prefix", "a"))
        self.assertEqual(self.listed(), {"a/.env": (1, []), "a/app": (2, []), "a2/app": (1, []), "b": (1, [])})
        self.config("rollback", "a/old")
        self.assertEqual(self.listed("a/o"), {"a/old": (3, ["eu"])})

    def test_follows_links_without_loops(self):
        git = self.folder / "git"
        self.file("git/..2026_01/app.json", {})
        (git / "..data").symlink_to("..2026_01")
        (git / "app.json").symlink_to("..data/app.json")
        (git / "..2026_01/loop").symlink_to(git)
        (git / "..2026_01/up").symlink_to(self.folder)
        self.assertIn("Skipped loop/: ", self.apply())
        self.assertEqual(self.listed(), {"app": (1, [])})
        (git / "..2026_01/gone.json").symlink_to("nowhere")
        self.assertIn("gone.json: No such file", self.apply("--prune", status=6))

    def test_applies_and_lists_hundreds_of_configurations_and_layers(self):
        for number in range(130):
            self.file(f"git/service{number}.json", {})
            self.file(f"git/service0@host{number}.json", {})
        self.apply()
        listed = self.listed()
        self.assertEqual([version for version, _ in listed.values()], 130 * [1])
        self.assertEqual(len(listed["service0"][1]), 130)
        self.config("delete", "service0", "service1")
        self.assertEqual(len(self.listed()), 128)


class FilesTest(StoreTest):
    def test_explains_files_that_are_no_documents(self):
        self.assertIn("is a folder", self.config("publish", str(self.folder), status=6))
        self.assertIn("larger than 8 MiB", self.config("publish", "app=/dev/zero", status=3))
        self.assertIn("binary", self.publish("logo.json", b"\x89PNG\r\n\x1a\n\0\0\0\r", status=3))

    def test_layers_are_named_after_their_files(self):
        self.config(
            "publish",
            self.file("app.toml", "n = 1\n"),
            self.file("app@eu.toml", "n = 2\n"),
            self.file("web.json", {}),
            self.file("web@prod.env", {}),
            self.file("web@a.conf.json", {}),
        )
        self.assertEqual(self.listed(), {"app.toml": (1, ["eu"]), "web": (1, ["a.conf", "prod.env"])})
        self.assertEqual(self.config("get", "app.toml", "/n", "--layers", "eu"), "2\n")

    def test_edit_uses_the_recorded_format(self):
        self.config("edit", "app", "--format", "yaml", "-y", EDITOR="echo 'n: 1' >")
        self.config("edit", "app", "-y", EDITOR="sed -i s/1/2/")
        self.assertEqual(self.config("get", "app", "/n"), "2\n")
        self.assertIn("write null", self.config("edit", "app@eu", "-y", EDITOR="echo 'n:' >", status=3))

    def test_a_profile_is_validated_with_its_layer(self):
        text = "n: 1\n---\nspring.config.activate.on-profile: eu\nn: 20\n"
        self.assertIn('profile "eu" has no layer', self.publish("app.yaml", text))
        self.assertNotIn("Warning", self.publish("app@eu.yaml", "{}"))
        self.assertEqual(self.config("get", "app.yaml", "/n", "--layers", "eu"), "20\n")
        self.config("schema", "app.yaml", self.file("s.json", {"properties": {"n": {"maximum": 10}}}), status=3)

    def test_validate_agrees_with_publish(self):
        document = self.file("app.yaml", "host: a\nport: 1\n")
        schema = self.file("s.json", {"required": ["host"], "properties": {"port": {"maximum": 9}}})
        self.config("publish", document)
        self.config("schema", "app.yaml", schema)
        for text, status in (("port: 2", 0), ("port: 12", 3), ("host: null", 3), ("port:", 3), ("---\n# later", 3), ("a: " + 500_000 * "x", 3)):
            with self.subTest(text[:20]):
                layer = self.file("app@eu.yaml", text)
                self.assertIn("the stored schema" if status == 0 else "Error: ", self.config("validate", layer, status=status))
                self.config("validate", document, layer, "--schema", schema, "--endpoints", "", status=status)
                self.config("publish", layer, status=status)
        self.assertIn("its document", self.config("validate", layer, "--offline", status=128))
        self.assertIn("no document other", self.config("validate", self.file("other@eu.json", {}), status=1))
        self.assertEqual(self.config("validate", document, self.file("prod/app.yaml", "host: b")).count("is valid"), 2)
        self.tool.run("put", "config/app.yaml", "port: 1")
        self.config("validate", self.file("app.yaml", "port: 1"), status=3)

    def test_flags_are_checked_as_readers_check_them(self):
        flag = {"state": "ENABLED", "variants": {"on": True}, "defaultVariant": "on"}
        self.assertIn("targetting", self.publish("flags.json", {"flags": {"a": flag | {"targetting": {}}}}))
        flag["variant"] = flag.pop("variants")
        self.publish("flags.json", {"flags": {"a": flag}}, status=3)

    def test_checks_combinations_of_layers(self):
        self.config("publish", self.file("app.json", {"a": 1, "b": 2}), self.file("app@x.json", {"a": None}), self.file("app@y.json", {}))
        self.config("schema", "app", self.file("s.json", {"minProperties": 1}))
        layer = self.file("app@y.json", {"b": None})
        self.assertNotIn("Warning", self.config("validate", layer))
        self.assertIn("with the layers x,y", self.config("validate", layer, "--layers", "x,y", status=3))
        self.assertIn('no layer "z"', self.config("validate", layer, "--layers", "z", status=3))
        self.tool.run("put", "config.seen/app@host/1", json.dumps({"version": 1, "state": "applied", "layers": ["x", "y"]}))
        self.assertIn("a running reader will reject", self.config("publish", layer))

    def test_get_diff_and_history_know_layers_and_deletions(self):
        self.config("publish", self.file("app.json", {"n": 1}), self.file("app@europe.json", {"n": 2}))
        self.assertIn('do you mean "europe"', self.config("get", "app", "--layers", "eruope"))
        layer = self.file("app@europe.json", {"n": 3})
        self.assertIn('-{"n": 2}', self.config("diff", "app", layer, status=1))
        self.config("publish", layer)
        self.assertEqual(self.config("get", "app@europe", "/n", "--version", "1"), "2\n")
        self.assertIn('+{"n": 3}', self.config("diff", "app@europe", status=1))
        self.assertIn('no layer "us"', self.config("delete", "app@europe", "app@us", status=1))
        self.assertIn("app@europe is deleted", self.config("delete", "app@europe"))
        self.config("delete", "app")
        self.assertIn('-{"n": 1}', self.config("diff", "app", status=1))
        self.assertIn("has no document", self.config("get", "app", "--version", "4", status=1))
        self.assertRegex(self.config("history", "app"), r"(?s)\n4 .*\[deleted\]\n3 .*\[format json\]\n$")
        self.assertIn("no document nothing", self.config("history", "nothing", status=1))


class GrantTest(StoreTest):
    @contextlib.contextmanager
    def authentication(self, *roles):
        for user in ("root", *roles):
            self.tool.run("user", "add", f"{user}:pw")
        for role in roles:
            self.tool.run("user", "grant-role", role, role)
        self.tool.run("auth", "enable")
        yield
        self.tool.run("auth", "disable", "--user", "root:pw")

    def test_a_grant_never_removes_a_permission(self):
        self.assertIn("config.format/app", self.config("grant", "app", "--writer", "both", "--dry-run"))
        self.assertNotIn("both", self.tool.run("role", "list"))
        self.config("grant", "app", "--writer", "both")
        self.assertIn("can already write", self.config("grant", "app", "--reader", "both"))
        writable = self.tool.run("role", "get", "both").split("KV Write:")[1]
        self.assertIn("config/app\n", writable)
        self.assertIn("config.seen/app@", writable)

    def test_roles_can_do_their_work_and_no_more(self):
        reader, writer, team = (("--user", f"{user}:pw") for user in ("reader", "writer", "team"))
        self.publish("app2.json", {})
        self.config("grant", "app", "--reader", "reader", "--writer", "writer")
        self.config("grant", "team/", "--prefix", "--writer", "team")
        with self.authentication("reader", "writer", "team"):
            self.publish("app.json", {"n": 1}, self.file("app@eu.json", {"m": 1}), *writer)
            self.config("schema", "app", self.file("s.json", {"required": ["n"]}), *writer)
            self.tool.run("put", "config.seen/app@host/1", json.dumps({"version": 1, "state": "applied"}), *reader)
            self.assertIn("applied", self.config("status", "app", "-w", "json", *reader))
            with self.tool.start("config", "publish", self.file("app.json", {"n": 2}), "--stages", "100", "--bake", "1s", *writer) as publish:
                try:
                    wait_until(lambda: '"below":10000' in self.tool.run("get", "config.stage/app", *reader), HANG_LIMIT_S, "the stage")
                    self.tool.run("put", "config.seen/app@host/1", json.dumps({"version": 2, "state": "applied"}), *reader)
                    self.assertEqual(publish.wait(HANG_LIMIT_S), 0)
                finally:
                    publish.kill()
            self.assertEqual(self.config("get", "app", "/n", *reader), "2\n")
            for words in (("history", "app"), ("schema", "app"), ("diff", "app", "2"), ("validate", self.file("app.json", {"n": 3}))):
                self.config(*words, *reader)
            for words in (("set", "app", "/n", "4"), ("rollback", "app"), ("schema", "app", "--delete"), ("delete", "app@eu"), ("delete", "app")):
                self.assertIn("permission denied", self.config(*words, *reader, status=1))
                self.config(*words, *writer)
            for user in (reader, writer, team):
                self.assertIn("config/app2", self.config("get", "app2", *user, status=1))
            for number in range(14):
                self.file(f"git/service{number}.json", {})
            self.file("git/Makefile", "")
            self.config("apply", str(self.folder / "git"), "--prefix", "team", "--prune", *team)
            self.assertEqual(len(self.listed("team/", *team)), 14)
            self.assertIn("the prefix config/", self.config("list", *team, status=1))


class EtcdGrantTest(GrantTest):
    server = "etcd"
