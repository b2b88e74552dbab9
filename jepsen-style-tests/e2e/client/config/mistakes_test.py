"""What the `config` commands say about likely mistakes.

python3 -m e2e config_mistakes [TEST ...]
"""

import json

from e2e.client.config import commands_test
from e2e.support.tool import read_until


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
        self.assertIn("not a schema", self.publish("web.schema.json", {}))
        self.assertIn("no keyword", self.config("schema", "app.properties", self.file("values.json", {"port": 1})))
        self.assertIn("named like a layer", self.config("publish", "db=" + self.file("db@eu.json", {})))

    def test_warns_about_a_profile_file_only_beside_its_document(self):
        self.assertNotIn("Spring profile", self.publish("application-common.yml", "a: 1"))
        base = self.file("application.yml", "spring.config.import: application-db.yml")
        self.assertIn("name the file application@test.yml", self.publish("application-test.yml", "a: 1", base))
        self.assertIn("name the file application@prod.yml", self.publish("application-prod.yml", "a: 1"))
        self.assertNotIn("Spring profile", self.publish("application-db.yml", "a: 1"))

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
