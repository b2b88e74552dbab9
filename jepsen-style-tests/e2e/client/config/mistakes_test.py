"""The safeguards of `config apply`, and what the `config` commands say about likely mistakes.

python3 -m e2e config_mistakes [TEST ...]
"""

import json
import os
import subprocess

from cluster import HANG_LIMIT_S, Binary, ProductionCluster, wait_until
from e2e.client.config import commands_test
from e2e.support.settings import SERVER
from e2e.support.tool import read_until

AT_ONCE = ("--stages", "50", "--bake", "0s", "--force")


class FolderTest(commands_test.StoreTest):
    def apply(self, *words, **options):
        return self.config("apply", str(self.folder / "git"), *words, **options)

    def refused(self, *words):
        """Returns the error without the diff, and checks that nothing is written."""
        before = self.revision()
        said = self.apply(*words, status=1)
        self.assertEqual(self.revision(), before)
        return said[said.index("Error: ") :]

    def stage(self, name, documents, **fields):
        """Leaves a rollout that no controller runs, as an earlier release does."""
        document = json.loads(self.tool.run("get", f"config/{name}", "-w", "json"))["kvs"][0]
        version = json.loads(self.config("history", name, "-w", "json"))[0]["version"] + 1
        self.tool.run(
            "put",
            f"config.stage/{name}",
            json.dumps(
                {
                    "documents": documents,
                    "time": "2026-01-01T00:00:00Z",
                    "version": version,
                    "base": document["mod_revision"],
                    "percent": 10,
                    "below": 1000,
                    "steps": [10],
                    "bake_s": 300,
                    "fail_percent": 5,
                    "only": {},
                }
                | fields
            ),
        )

    def abandon(self, name, documents):
        self.stage(name, documents)
        self.assertIn("is abandoned", self.config("rollback", name))


class AbandonedTest(FolderTest):
    def test_rejects_every_abandoned_text_in_any_layout(self):
        self.file("git/app.yaml", "db: good\nn: 1\nhosts: [a]\n")
        self.apply()
        for text in ("db: hunter2\nn: 1\nhosts: [a]\n", "db: good\nn: 2\nhosts: [a]\n", "db: good\nn: 1\nhosts: [a, b]\n"):
            self.abandon("app.yaml", {"app.yaml": text})
        self.config("set", "app.yaml", "/later", "1")
        self.file("git/other.json", {})
        for text, found in (
            ("# why\nhosts:\n- a\nn: 1\ndb: 'hunter2'\n", "version 2 (/db)"),
            ("{db: good, n: 2.0, hosts: [a], x: 1}", "version 3 (/n)"),
            ("{db: good, n: 1, hosts: [c, a, b]}", "version 4 (/hosts)"),
        ):
            self.file("git/app.yaml", text)
            error = self.refused()
            self.assertIn(f"app.yaml repeats the change of {found}, whose rollout was abandoned", error)
            self.assertNotIn("hunter2", error)
        for words in (("--dry-run",), ("--emergency",), ("--allow-undo-emergency",), ("-w", "json"), ("--split",), AT_ONCE):
            self.assertIn("--allow-abandoned", self.refused(*words))
        self.assertIn("Warning: app.yaml repeats", self.apply("--allow-abandoned"))
        for hosts in ("[a]", "[a, b]"):  # b has been in force now
            self.file("git/app.yaml", f"db: fixed\nn: 3\nhosts: {hosts}\n")
            self.assertNotIn("repeats", self.apply())

    def test_a_fix_passes_with_a_warning(self):
        self.publish("git/app.json", {"db": "good", "n": 1})
        self.abandon("app", {"app": '{"db": "bad", "n": 2}'})
        self.file("git/app.json", {"db": "fixed", "n": 2})
        self.assertIn("Warning: app repeats a part of the change of version 2 (/n)", self.apply())
        self.file("git/app.json", {"db": "bad", "n": 3})
        self.assertIn("(/db)", self.refused())

    def test_rejects_layers_their_deletion_and_opaque_text(self):
        self.file("git/app.json", "{}")
        layer = self.file("git/app@eu.json", '{"n": 1}')
        self.file("git/site.conf", "listen 80;\n")
        self.apply()
        self.abandon("app", {"app": "{}", "app@us": '{"n": 2}'})
        self.abandon("site.conf", {"site.conf": "listen 80;\nbroken;\n"})
        os.remove(layer)
        self.assertIn("Nothing to change", self.apply())
        self.assertIn("app@eu repeats", self.refused("--prune"))
        self.file("git/app@us.json", {"n": 2})
        self.file("git/site.conf", "  listen 81;\r\n  broken;\r\n")
        self.assertRegex(self.refused(), "app@us repeats.*\nsite.conf repeats the change of version 2, ")

    def test_an_emergency_does_not_put_the_staged_text_in_force(self):
        self.publish("git/app.json", {"n": 1})
        self.stage("app", {"app": '{"n": 2}'})
        self.file("git/app.json", {"n": 2})
        self.assertIn("--allow-abandoned", self.refused("--emergency"))

    def test_a_trimmed_history_protects_its_oldest_version(self):
        self.publish("git/app.json", {"n": 1})
        self.abandon("app", {"app": '{"n": 2}'})
        self.publish("git/web.json", {"on": True})
        self.config("set", "web", "/on", "false", "--emergency")
        for name in ("app", "web"):
            self.tool.run("del", f"config.log/{name}@0000000001")
        self.file("git/app.json", {"n": 2})
        self.assertRegex(self.refused(), "app repeats.*\nweb undoes")

    def test_other_commands_and_rollbacks_warn(self):
        self.publish("git/app.json", {"n": 1})
        self.publish("git/app.json", {"n": 2}, self.file("app@eu.json", {}))
        self.abandon("app", {"app": '{"n": 3}', "app@eu": "{}"})
        self.assertRegex(self.config("rollback", "app", status=1), "version 3 was abandoned already.* to version 1 by its number")
        self.assertEqual(self.config("get", "app", "/n"), "2\n")
        self.assertIn("app@eu is deleted", self.config("rollback", "app", "1"))
        self.assertIn("version 2 (/n), which was rolled back", self.apply())
        self.assertIn("was abandoned", self.publish("app.json", {"n": 3}, "--dry-run"))
        self.assertIn("was abandoned", self.config("rollback", "app", "3"))

    def test_a_rollback_undoes_a_direct_write_after_an_abandoned_rollout(self):
        self.publish("app.json", {"n": 1})
        self.abandon("app", {"app": '{"n": 2}'})
        self.tool.run("put", "config/app", "{}")
        self.assertIn("restores version 1", self.config("rollback", "app"))


class RolloutInProgressTest(FolderTest):
    SLOW = ("--stages", "50", "--bake", "1h", "--force")

    def setUp(self):
        super().setUp()
        self.publish("git/app.json", {"n": 1})

    def cancelled_apply(self):
        with self.tool.start("config", "apply", str(self.folder / "git"), *self.SLOW) as job:
            try:
                read_until(job, "50 % of version")
            finally:
                job.kill()

    def test_a_revert_fails_until_the_rollout_is_abandoned(self):
        self.file("git/app.json", {"n": 2})
        self.cancelled_apply()
        self.file("git/app.json", {"n": 1})
        self.file("git/web.json", {})
        for words in ((), self.SLOW, ("--dry-run",), ("--split",), ("-w", "json")):
            self.assertIn("config rollback app", self.apply(*words, status=1))
        self.assertNotIn("web", self.listed())
        self.config("rollback", "app")
        self.apply()

    def test_an_emergency_abandons_a_reverted_layer(self):
        layer = self.file("git/app@eu.json", {"n": 2})
        self.cancelled_apply()
        os.remove(layer)
        self.assertIn("config rollback app", self.apply(status=1))
        self.assertIn("version 2 is abandoned", self.apply("--emergency"))

    def test_the_rollout_of_another_command_or_folder_continues(self):
        self.publish("app@eu.json", {})
        text = (self.folder / "git/app.json").read_text()
        for documents, update_id in (({"app": "{}"}, "1"), ({"app": text, "app@eu": '{"n": 2}'}, "apply-1")):
            self.stage("app", documents, id=update_id)
            self.assertIn("continues", self.apply())

    def test_a_repeated_apply_follows_its_rollout(self):
        self.file("git/app.json", '{"n": 2}')
        self.stage("app", {"app": '{"n": 2}'}, stopped="restored")
        self.assertIn("has stopped: restored", self.refused(*self.SLOW))
        self.stage("app", {"app": '{"n": 2}'}, bake_s=0)
        self.assertIn("already has these texts", self.apply(*self.SLOW, "--dry-run"))
        other = self.file("git/web.json", {})
        self.assertIn("is being rolled out", self.refused(*self.SLOW))
        os.remove(other)
        self.assertEqual(json.loads(self.apply(*self.SLOW, "-w", "json")), [{"name": "app", "version": 2, "changed": True, "rollout": "completed"}])

    def test_set_rolls_out_a_value(self):
        self.config("set", "app", "/n", "2", "--bake", "1s", status=128)
        self.assertIn("nothing is published", self.config("set", "app", "/n", "2", "--stages", "50", status=1))
        self.assertIn("all instances take it now", self.config("set", "app", "/n", "2", *AT_ONCE))
        self.assertIn("no rollout is started", self.config("set", "app", "/n", "2", *AT_ONCE))


class EmergencyTest(FolderTest):
    def test_keeps_a_kill_switch_until_it_is_lifted(self):
        self.file("git/app.json", {"limit": 100, "n": 1})
        self.apply()
        self.config("set", "app", "/limit", "0", "--emergency", "--author", "ada")
        self.config("set", "app", "/n", "2")
        self.assertRegex(self.config("history", "app"), r"\n2 .*\[emergency\]")
        for words in ((), ("--dry-run",), ("--emergency",), ("--allow-abandoned",), AT_ONCE):
            self.assertIn("app undoes the emergency change of version 2 by ada (/limit)", self.refused(*words))
        self.file("git/app.json", {"limit": 120, "n": 1})
        self.refused()
        self.apply("--emergency", "--dry-run")
        self.file("git/app.json", {"limit": 0, "n": 3})
        self.assertNotIn("Warning", self.apply())
        layer = self.file("git/app@eu.json", {"limit": 5})
        self.assertIn("app@eu undoes", self.refused())
        os.remove(layer)
        self.file("git/app.json", {"limit": 100, "n": 3})
        self.apply("--allow-undo-emergency")
        for limit in (0, 100):
            self.file("git/app.json", {"limit": limit, "n": 3})
            self.assertNotIn("Warning", self.apply())

    def test_keeps_an_emergency_layer_and_deletion(self):
        self.file("git/app.json", {"on": True})
        self.file("git/web.json", {"on": True})
        self.apply()
        self.config("set", "app@eu", "/on", "false", "--emergency")
        self.assertIn("Nothing to change", self.apply())
        self.assertIn("app@eu undoes", self.refused("--prune"))
        self.config("delete", "web", "--emergency")
        self.assertIn("web undoes", self.refused())

    def test_recognizes_the_emergency_change_of_an_earlier_release(self):
        self.publish("git/app.json", {"on": True})
        entry = {"time": "2026-01-01T00:00:00Z", "documents": {"app": '{"on":false}'}}
        abandoned = entry | {"documents": {"app": '{"on":true,"n":1}'}, "abandoned": "emergency change by ada"}
        puts = {
            "config/app": '{"on":false}',
            "config.log/app": "3",
            "config.log/app@0000000002": json.dumps(abandoned),
            "config.log/app@0000000003": json.dumps(entry),
        }
        script = "\n" + "".join(f"put {key} {json.dumps(value)}\n" for key, value in puts.items()) + "\n\n"
        subprocess.run([self.tool.program, "txn"], input=script, text=True, env=self.tool.environment, check=True, capture_output=True, timeout=HANG_LIMIT_S)
        self.assertIn("emergency change of version 3", self.refused())


class ApplyFlagsTest(FolderTest):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(ProductionCluster(Binary.of(SERVER), voters=1))

    def test_rolls_out_one_changed_configuration(self):
        self.file("git/app.json", {"n": 1})
        self.file("git/app.schema.json", {})
        self.file("git/web.json", {"n": 1})
        self.apply()
        self.assertIn("no rollout is started", self.apply(*AT_ONCE))
        for words in (("--force",), ("--bake", "1s"), ("--stages", ""), ("--stages", "10", "--emergency"), ("--stages", "10", "--split")):
            self.apply(*words, status=128)
        self.file("git/app.json", {"n": 2})
        self.assertIn("no running instance", self.refused("--stages", "10"))
        self.file("git/web.json", {"n": 2})
        self.assertIn("changes 2: app, web", self.apply(*AT_ONCE, status=3))
        self.file("git/web.json", {"n": 1})
        self.file("git/app.schema.json", {"type": "object"})
        self.assertIn("cannot change the schema", self.apply(*AT_ONCE, status=3))
        self.file("git/app.schema.json", {})
        self.assertIn("Dry run: 1 to change", self.apply(*AT_ONCE, "--dry-run"))
        self.assertEqual(json.loads(self.apply(*AT_ONCE, "--prune", "-w", "json")), [{"name": "app", "version": 2, "changed": True, "rollout": "completed"}])
        with self.tool.start("config", "watch", "app", "--instance", "a", "--", "grep", "2") as reader:
            try:
                read_until(reader, '"n":2')
                wait_until(lambda: "applied" in self.config("status", "app"), HANG_LIMIT_S, "the reader")
                self.file("git/app.json", {"n": 3})
                self.assertIn("the rollout was abandoned", self.apply("--stages", "100", "--bake", "1h", status=1))
            finally:
                reader.kill()
        self.assertIn("--allow-abandoned", self.apply(status=1))
        self.assertEqual(self.config("get", "app", "/n"), "2\n")

    def test_the_advised_format_flag_works(self):
        self.file("git/web/tsconfig.json", '{"n": 1, // why\n}')
        self.file("git/Procfile", "web: run\n")
        self.assertIn("--format web/tsconfig.json=jsonc", self.apply("--prefix", "team", status=3))
        for wrong in ("jsonc", "tsconfig.json=jsonc", "Procfile=txt"):
            self.apply("--format", wrong, status=128)
        self.apply("--format", "web/tsconfig.json=jsonc", "--format", "Procfile=text")
        self.assertEqual(self.apply(), "Nothing to change: 2 up to date.\n")

    def test_splits_a_folder_that_exceeds_one_transaction(self):
        for number in range(8):
            self.file(f"git/chart{number}.txt", 100_000 * "x")
        self.assertIn("add --split", self.apply(status=3))
        broken = self.file("git/zone.json", "{")
        self.assertIn(broken, self.apply("--split", status=3))
        self.assertEqual(self.listed(), {})
        os.remove(broken)
        self.assertEqual(len(json.loads(self.apply("--split", "-w", "json"))), 8)
        self.assertIn("Nothing to change: 8", self.apply())


class WarningsTest(commands_test.StoreTest):
    def test_names_a_new_configuration_and_suggests_it(self):
        self.assertIn('under the name "checkout"', self.publish("checkout.json", {"n": 1}))
        self.assertIn('under the name "shop.toml"', self.publish("shop.toml", "n = 1"))
        self.assertEqual(self.publish("shop.toml", "n = 2"), "shop.toml has version 2 now\n")
        for command, *words in (
            ("get",),
            ("get", "--version", "1"),
            ("set", "/n", "1"),
            ("diff",),
            ("diff", "1", "2"),
            ("history",),
            ("rollback",),
            ("status",),
            ("resume",),
            ("delete",),
            ("schema",),
        ):
            self.assertIn('do you mean "checkout"', self.config(command, "checkout.json", *words, status=1), command)
        self.assertIn('do you mean "shop.toml"', self.publish("shop@eu.json", {}, status=1))
        for words in (
            ("list", "chekout"),
            ("grant", "chekout", "--reader", "r", "--dry-run"),
            ("schema", "chekout", self.file("s.json", {})),
            ("publish", self.file("checkout.yaml", "n: 1"), "--dry-run"),
            ("validate", "team/checkout=" + self.file("a.json", {})),
        ):
            self.assertIn('do you mean "checkout"', self.config(*words), words)
        self.publish("shard1.json", {})
        self.assertNotIn("Warning", self.publish("shard2.json", {}))

    def test_a_shared_folder_does_not_make_names_similar(self):
        file = self.file("a.json", {})
        for name in ("team/a", "team/s", "team/checkout", "shop/checkout"):
            self.assertNotIn("Warning", self.config("publish", f"{name}={file}"))
        for name in ("team/chekout", "taem/checkout"):
            self.assertIn('do you mean "team/checkout"', self.config("publish", f"{name}={file}", "--dry-run"))

    def test_conduct_warns_about_a_prefix_without_names(self):
        self.config("publish", "team/app=" + self.file("a.json", {}))
        with self.tool.start("config", "conduct", "taem/") as conduct:
            try:
                read_until(conduct, 'Warning: no name starts with "taem/"; do you mean "team/"')
            finally:
                conduct.kill()

    def test_warns_when_a_text_loses_its_content(self):
        for name, text, empty in (("a.env", "A=1", ""), ("b.toml", "a = 1", "# none"), ("c.conf", "a", "\n"), ("d.json", '{"a": 1}', "{}")):
            self.publish(name, text)
            self.assertIn("is empty, so the change removes all", self.publish(name, empty, "--dry-run"), name)
        self.assertIn("is empty", self.config("edit", "a.env", "-y", EDITOR="true >"))
        self.assertIn("Warning: new.txt is empty", self.config("publish", "new.txt=/dev/null"))
        self.publish("app.json", {"a": 1, "b": 2})
        self.assertIn("none of the keys", self.publish("app.json", {"c": 1}))

    def test_warns_about_files_that_are_read_as_something_else(self):
        self.publish("app.properties", "a=1")
        self.assertIn("is read as properties, not as yaml", self.config("publish", "app.properties=" + self.file("app.yaml", "a: 2")))
        self.assertIn("from properties to text", self.publish("app.properties", "a=1", "--format", "text"))
        self.assertIn("name the file application@prod.yml", self.publish("application-prod.yml", "a: 1"))
        self.assertIn("not a schema", self.publish("web.schema.json", {}))
        self.assertIn("no keyword", self.config("schema", "app.properties", self.file("values.json", {"port": 1})))
        self.assertIn("named like a layer", self.config("publish", "db=" + self.file("db@eu.json", {})))

    def test_set_warns_about_new_keys_layers_and_overrides(self):
        self.publish("app.json", {"db": {"port": 1, "host": "a"}, "list": []}, self.file("app@prod.json", {"db": {"host": "b"}}))
        self.assertEqual(self.config("set", "app", "/db/port", "2"), "app has version 2 now\n")
        self.assertNotIn("Warning", self.config("set", "app", "/list/-", "2"))
        self.assertIn('do you mean "/db/port"', self.config("get", "app", "db/port", status=1))
        for pointer in ("/db/prot", "/db.port", "/port"):
            self.assertIn(f'had no key {pointer}, so it is added; do you mean "/db/port"', self.config("set", "app", pointer, "3"))
        self.assertIn("overrides /db/host: prod", self.config("set", "app", "/db/host", "c"))
        self.assertIn("now an empty string", self.config("set", "app@prod", "/db/host", ""))
        self.assertIn('new layer; do you mean "prod"', self.config("set", "app@prdo", "/db/port", "3"))
        self.assertIn("replaces all of app", self.config("set", "app", "", '{"db": 1}'))

    def test_warns_about_layers_that_instances_use_or_lack(self):
        self.publish("app.json", {"n": 1}, self.file("app@eu.json", {"n": 2}))
        self.tool.run("put", "config.seen/app@host/1", json.dumps({"version": 1, "state": "applied", "layers": ["eu", "us"]}))
        self.assertNotIn("Warning", self.publish("app@us.json", {"n": 3}))
        self.assertIn("no running instance uses the new layer app@ue", self.publish("app@ue.json", {"n": 3}))
        self.assertIn("running instances use the layer app@eu", self.config("delete", "app@eu"))
        self.assertIn("still has running instances", self.config("delete", "app"))

    def test_watch_warns_about_a_missing_layer_or_document(self):
        self.publish("app.json", {"n": 1})
        with self.tool.start("config", "watch", "app", "--layers", "prdo") as watch:
            try:
                read_until(watch, 'Warning: app has no layer "prdo"')
            finally:
                watch.kill()
        with self.tool.start("config", "watch", "app.json") as watch:
            try:
                read_until(watch, 'do you mean "app"')
            finally:
                watch.kill()

    def test_warns_about_flags_without_effect(self):
        document = self.file("app.json", {"n": 1})
        self.config("publish", document, self.file("app@a.json", {}), self.file("app@b.json", {}))
        for words, warning in (
            (("get", "app", "--layers", "a", "--layers", "b"), "--layers is given 2 times"),
            (("grant", "app", "--reader", "a", "--reader", "b", "--dry-run"), "--reader is given 2 times"),
            (("grant", "team/", "--reader", "a", "--dry-run"), "without --prefix"),
            (("validate", document, "--schema", ""), "--schema has an empty value"),
            (("get", "app", "--hex"), "--hex has no effect"),
            (("diff", "app", document, "-w", "json"), "-w json has no effect"),
        ):
            self.assertIn("Warning: " + warning, self.config(*words))
