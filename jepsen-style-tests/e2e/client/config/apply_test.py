"""`config apply` with abandoned and running rollouts, emergency changes and stages.

python3 -m e2e config_apply [TEST ...]
"""

import base64
import json
import os
import pathlib
import subprocess

from cluster import HANG_LIMIT_S, Binary, ProductionCluster, wait_until
from e2e.client.config import commands_test
from e2e.support.settings import SERVER
from e2e.support.tool import read_until

AT_ONCE = ("--stages", "50", "--bake", "0s", "--force")
BACKGROUND_KEYS = (b"config.seen/", b"config.conductor/", b"conclave.rollout/")


class FolderTest(commands_test.StoreTest):
    def apply(self, *words, **options):
        return self.config("apply", str(self.folder / "git"), *words, **options)

    def settled_pairs(self):
        """Returns all pairs with their revisions, except those that readers and rollout controllers write in the background."""
        pairs = json.loads(self.tool.run("get", "--prefix", "", "-w", "json")).get("kvs", [])
        return [pair for pair in pairs if not base64.b64decode(pair["key"]).startswith(BACKGROUND_KEYS)]

    def refused(self, *words):
        """Returns the error without the diff, and checks that nothing is written."""
        before = self.settled_pairs()
        said = self.apply(*words, status=1)
        self.assertEqual(self.settled_pairs(), before)
        return said[said.index("Error: ") :]

    def kept(self, *words):
        """Returns the output of a successful apply, and checks that it publishes nothing."""
        before = self.tool.run("get", "--prefix", "config/", "-w", "json")
        said = self.apply(*words)
        self.assertEqual(json.loads(self.tool.run("get", "--prefix", "config/", "-w", "json")).get("kvs"), json.loads(before).get("kvs"))
        return said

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
        self.file("git/app.yaml", "db: good\nn: 1\nhosts: [a]\nlater: 1\n")
        self.apply()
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
        for words in ((), ("--prune",)):
            self.assertIn("app@eu repeats", self.refused(*words))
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
        self.assertIn("a value of version 2, but the rollback in version 4", self.refused())
        self.file("git/app.json", {"n": 2, "other": 1})
        self.assertIn("the rollback in version 4", self.refused())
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
        self.assertIn("web", self.listed())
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
        self.file("git/web.json", {})
        self.assertRegex(self.apply(*self.SLOW), "(?s)version 2 continues.*web has version 1 now")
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
            self.assertIn("the emergency change of version 2 by ada have changed it (/limit, /n)", self.kept(*words))
        self.assertIn("more than an emergency change", self.refused("--allow-undo-emergency"))
        self.file("git/app.json", {"limit": 120, "n": 2})
        self.refused()
        self.apply("--emergency", "--dry-run")
        self.file("git/app.json", {"limit": 0, "n": 3})
        self.assertIn("(/n)", self.refused())
        self.file("git/app.json", {"limit": 0, "n": 2, "new": 1})
        self.assertNotIn("Warning", self.apply())
        # Git has the kill switch now, so a commit lifts it.
        self.file("git/app.json", {"limit": 100, "n": 3})
        self.assertIn("Warning: app undoes", self.apply())
        for limit in (0, 100):
            self.file("git/app.json", {"limit": limit, "n": 3})
            self.assertNotIn("Warning", self.apply())

    def test_the_flag_lifts_a_kill_switch_that_git_has_not_seen(self):
        self.file("git/app.json", {"limit": 100})
        self.apply()
        self.config("set", "app", "/limit", "0", "--emergency")
        layer = self.file("git/app@eu.json", {"limit": 5})
        self.assertIn("app@eu undoes", self.refused())
        os.remove(layer)
        self.apply("--allow-undo-emergency")
        self.assertEqual(self.config("get", "app", "/limit"), "100\n")

    def test_keeps_an_emergency_layer_and_deletion(self):
        self.file("git/app.json", {"on": True})
        self.file("git/web.json", {"on": True})
        self.apply()
        self.config("set", "app@eu", "/on", "false", "--emergency")
        self.assertIn("Nothing to change", self.apply())
        self.assertIn("app@eu keeps", self.kept("--prune"))
        self.config("delete", "web", "--emergency")
        self.assertIn("has deleted it", self.kept())
        self.apply("--prune", "--allow-undo-emergency")
        self.assertEqual(self.listed(), {"app": (3, []), "web": (3, [])})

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
        for words in (("--force",), ("--bake", "1s"), ("--stages", ""), ("--stages", "10", "--emergency")):
            self.apply(*words, status=128)
        self.file("git/app.json", {"n": 2})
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
        self.assertIn("--allow-abandoned", self.kept())
        self.assertEqual(self.config("get", "app", "/n"), "2\n")
        self.apply(*AT_ONCE, "--allow-abandoned")
        self.assertEqual(self.config("get", "app", "/n"), "3\n")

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


class StagesTest(FolderTest):
    """One command for every commit."""

    STAGES = ("--stages", "100", "--bake", "1s")

    def reader(self, name, *words):
        """Starts an instance that fails with the value "bad"."""
        process = self.tool.start("config", "watch", name, "--instance", "a", *words, "--", "grep", "-v", "bad")
        self.enterContext(process)
        self.addCleanup(process.kill)
        wait_until(lambda: "applied" in self.config("status", name), HANG_LIMIT_S, "the reader")
        return process

    def outcomes(self, status=0):
        done = subprocess.run(
            [self.tool.program, "config", "apply", str(self.folder / "git"), *self.STAGES, "-w", "json"],
            env=self.tool.environment,
            capture_output=True,
            text=True,
            timeout=HANG_LIMIT_S,
            check=False,
        )
        self.assertEqual(done.returncode, status, done.stderr)
        return {each["name"]: each.get("rollout") or each.get("at_once") for each in json.loads(done.stdout)}

    def test_stages_what_has_readers_and_publishes_the_rest(self):
        for name in ("app", "web", "unread", "hidden", "hidden@eu"):
            self.file(f"git/{name}.json", {"n": 1})
        self.assertEqual(set(self.outcomes().values()), {"it is new"})
        self.reader("app")
        self.reader("web")
        self.reader("hidden", "--layers", "eu")
        for name in ("app", "web", "unread", "hidden"):
            self.file(f"git/{name}.json", {"n": 2})
        self.file("git/app@us.json", {"n": 3})
        plan = self.apply(*self.STAGES, "--dry-run")
        for line in ("app: rolled out in stages", "app@us: published untried", "unread: published at once"):
            self.assertIn(line, plan)
        expected = {"app": "completed", "web": "completed", "unread": "no running instance reads it", "hidden": "the change affects no running instance"}
        self.assertEqual(self.outcomes(), expected)
        self.assertEqual(self.apply(), "Nothing to change: 4 up to date.\n")

    def test_an_abandoned_rollout_stops_neither_the_others_nor_later_commits(self):
        for name in ("app", "web"):
            self.file(f"git/{name}.json", {"n": 1})
        self.apply()
        self.reader("app")
        self.reader("web")
        self.file("git/app.json", {"n": "bad"})
        self.file("git/web.json", {"n": 2})
        self.assertEqual(self.outcomes(status=1), {"app": "abandoned", "web": "completed"})
        self.file("git/web.json", {"n": 3})
        self.assertEqual(self.outcomes(), {"app": None, "web": "completed"})
        self.file("git/app.json", {"n": "fixed"})
        self.assertEqual(self.outcomes(), {"app": "completed"})

    def test_the_rest_of_an_abandoned_commit_returns_only_in_stages_after_a_failure(self):
        self.file("git/app.json", {"v": 1, "n": 1})
        self.file("git/app@us.json", {"v": 1})
        self.apply()
        self.reader("app")
        self.file("git/app.json", {"v": "bad", "n": 2})
        self.file("git/app@us.json", {"v": 2})
        self.apply(*self.STAGES, status=1)
        self.assertEqual(self.config("get", "app", "/v", "--layers", "us"), "1\n")
        self.file("git/app.json", {"v": 2, "n": 2})
        self.file("git/app@us.json", {"v": 3})
        self.assertIn("repeats a part", self.refused())
        self.apply(*self.STAGES)
        self.file("git/app.json", {"v": 3, "n": 3})
        with self.tool.start("config", "apply", str(self.folder / "git"), "--stages", "100", "--bake", "1h") as job:
            read_until(job, "% of version")
            self.config("rollback", "app")
            job.communicate(timeout=HANG_LIMIT_S)
        self.file("git/app.json", {"v": 3, "n": 4})
        self.assertIn("repeats a part", self.refused(*self.STAGES))
        for value in ({"v": 2, "n": 2}, {"v": 3, "n": 2}):  # after a revert, the part is a new decision
            self.file("git/app.json", value)
            self.apply()
        self.assertEqual(self.config("get", "app", "/v"), "3\n")

    def test_a_waiting_schema_still_masks_the_secret_of_a_layer(self):
        self.file("git/app.json", {"on": True})
        self.apply()
        self.config("set", "app", "/on", "false")
        self.file("git/app.schema.json", {"properties": {"on": {"const": True}, "token": {"writeOnly": True}}})
        self.file("git/app@eu.json", {"token": "hunter2"})
        said = self.apply() + self.config("diff", "app", "2", "3", status=1)
        self.assertIn("its schema file waits", said)
        self.assertNotIn("hunter2", said)

    def test_a_revert_may_remove_the_schema_file(self):
        self.file("git/app.json", {"n": 1, "token": "hunter2"})
        schema = self.file("git/app.schema.json", {"required": ["token"], "properties": {"n": {"type": "integer"}, "token": {"writeOnly": True}}})
        self.apply()
        text = pathlib.Path(schema).read_text()
        os.remove(schema)
        self.assertNotIn("schema", self.apply(*self.STAGES))
        self.file("git/app.json", {"n": "typo", "token": "hunter2"})
        self.apply(*self.STAGES, status=3)
        self.file("git/app.json", {"n": 2, "token": "hunter2"})
        self.file("git/app.schema.json", text)
        self.apply(*self.STAGES)
        os.remove(schema)
        self.file("git/app.json", {"n": 1})
        self.assertNotIn("hunter2", self.apply(*self.STAGES) + self.config("diff", "app", "1", "3", status=1))

    def test_the_rest_of_an_abandoned_commit_needs_a_reader_that_gets_it(self):
        self.file("git/app.json", {"v": 1, "n": 1})
        self.file("git/app@eu.json", {"v": 1})
        self.apply()
        failing = self.reader("app")
        self.file("git/app.json", {"v": "bad", "n": 2})
        self.apply(*self.STAGES, status=1)
        failing.terminate()
        failing.wait(HANG_LIMIT_S)
        self.reader("app", "--layers", "eu")
        self.file("git/app.json", {"v": "bad", "n": 3})
        for words in ((), ("--force",)):
            self.assertIn("repeats a part", self.refused(*self.STAGES, *words))

    def test_labels_that_match_no_reader_publish_nothing(self):
        self.file("git/app.json", {"n": 1})
        self.apply()
        self.reader("app")
        self.file("git/app.json", {"n": 2})
        self.assertIn("cannot roll out app", self.refused(*self.STAGES, "--only", "zone=typo"))

    def test_a_new_required_key_is_rolled_out_with_its_schema(self):
        def commit(value):
            keys = {key: {"$ref": "#/$defs/any", "writeOnly": key == "token"} for key in value}
            self.file("git/app.schema.json", {"properties": keys, "required": list(value), "additionalProperties": False, "$defs": {"any": {}}})
            self.file("git/app.json", value)

        commit({"n": 1})
        self.apply()
        self.reader("app")
        commit({"n": 1, "token": "bad-hunter2"})
        self.assertNotIn("hunter2", self.apply(*self.STAGES, status=1))
        self.assertNotIn("hunter2", self.config("diff", "app", "1", "2", status=1))
        self.config("set", "app", "/other", "1", status=3)  # neither schema has this key
        self.file("git/web.json", {})
        self.assertIn("its schema file waits", self.apply(*self.STAGES))
        commit({"n": 1, "token": "good"})
        self.assertIn("replaces the interim schema", self.apply(*self.STAGES))
        self.assertEqual(json.loads(self.config("schema", "app")), json.loads((self.folder / "git/app.schema.json").read_text()))
        self.assertIn("--relax-schema", self.config("rollback", "app", status=3))
        self.assertIn("restores version 1", self.config("rollback", "app", "--relax-schema"))
        self.assertNotIn('"good"', self.config("diff", "app", "1", "3", status=1))
        self.assertIn("its schema file waits", self.kept(*self.STAGES))
        commit({"n": 1})
        self.apply(*self.STAGES)
        self.assertNotIn("interim", self.config("schema", "app"))

    def test_a_running_rollout_blocks_only_its_own_configuration(self):
        for name in ("app", "web"):
            self.file(f"git/{name}.json", {"n": 1})
        self.apply()
        self.stage("app", {"app": '{"n": 2}'})
        self.file("git/app.json", {"n": 3})
        self.file("git/web.json", {"n": 2})
        self.assertIn("app: version 2 is being rolled out", self.apply(*self.STAGES, status=1))
        self.assertEqual(self.listed(), {"app": (1, []), "web": (2, [])})
        self.config("rollback", "app")
        self.apply(*self.STAGES)
        self.assertEqual(self.config("get", "app", "/n"), "3\n")
