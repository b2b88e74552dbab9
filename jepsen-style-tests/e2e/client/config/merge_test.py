"""Git and people share one store: what `config apply` keeps, removes and rejects.

python3 -m e2e config_merge [TEST ...]
"""

import json
import os
import shutil
import subprocess

from cluster import HANG_LIMIT_S
from e2e.client.config import apply_test


def git(folder, *words, time=1_800_000_000):
    environment = os.environ | {"GIT_COMMITTER_DATE": f"{time} +0000", "GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_NOSYSTEM": "1"}
    command = ["git", "-C", str(folder), "-c", "user.name=test", "-c", "user.email=test@example.com", *words]
    return subprocess.run(command, env=environment, check=True, capture_output=True, text=True, timeout=HANG_LIMIT_S).stdout.strip()


class StoreChangesTest(apply_test.FolderTest):
    def setUp(self):
        super().setUp()
        self.file("git/app.yaml", "on: true\nn: 1\n")
        self.apply()

    def value(self, pointer):
        return json.loads(self.config("get", "app.yaml", pointer))

    def test_a_commit_to_another_file_keeps_every_kind_of_change(self):
        for number, (change, actor) in enumerate(
            (
                (("config", "set", "app.yaml", "/on", "false", "--author", "ada"), "version 2 by ada"),
                (("put", "config/app.yaml", "on: false\nn: 5\n"), "/n, /on"),
                (("config", "delete", "app.yaml"), "deleted it"),
            )
        ):
            self.tool.run(*change)
            before = self.tool.run("get", "config/app.yaml")
            self.file("git/web.json", {"n": number})
            self.assertRegex(self.apply(), f"app.yaml keeps the store's value.*{actor}")
            self.assertEqual(self.tool.run("get", "config/app.yaml"), before)
            self.assertEqual(self.config("get", "web", "/n"), f"{number}\n")
        self.apply("--overwrite")
        self.assertTrue(self.value("/on"))

    def test_files_that_only_git_changes_go_back_and_forth_in_silence(self):
        for number in (2, 1, 2, 1):
            self.file("git/app.yaml", f"on: true\nn: {number}\n")
            self.assertNotIn("Warning", self.apply())
            self.assertEqual(self.value("/n"), number)

    def test_two_changes_conflict_until_the_file_has_both(self):
        self.config("set", "app.yaml", "/on", "false")
        self.file("git/app.yaml", "# a comment is no change\non: true\nn: 1\n")
        self.kept()
        self.file("git/app.yaml", "on: true\nn: 2\n")
        for words in ((), ("--dry-run",), ("--allow-abandoned",), ("--allow-undo-emergency",), ("--emergency",), apply_test.AT_ONCE):
            self.assertRegex(self.refused(*words), r"(?s)has changed it \(/on\).*config publish.*--overwrite")
        self.file("git/app.yaml", "n: 2\non: false\n")
        self.assertNotIn("Warning", self.apply())
        self.file("git/app.yaml", "on: true\nn: 1\n")
        self.apply()
        self.assertTrue(self.value("/on"))

    def test_a_rolled_back_change_returns_only_by_a_new_commit(self):
        self.file("git/app.yaml", "on: true\nn: 2\n")
        self.apply()
        self.config("rollback", "app.yaml")
        self.assertIn("the rollback in version 3", self.kept())
        self.file("git/app.yaml", "on: true\nn: 1\n")
        self.assertEqual(self.apply(), "Nothing to change: 1 up to date.\n")
        self.file("git/app.yaml", "on: true\nn: 2\n")
        self.assertIn("which was rolled back", self.apply())
        self.assertEqual(self.value("/n"), 2)

    def test_a_change_stays_after_the_history_has_dropped_its_base(self):
        self.config("set", "app.yaml", "/on", "false")
        self.tool.run("del", "config.log/app.yaml@0000000001")
        self.kept()
        self.file("git/app.yaml", "on: true\nn: 2\n")
        self.refused()

    def test_the_history_stands_in_for_a_missing_or_corrupt_record(self):
        self.config("set", "app.yaml", "/on", "false")
        for change in (("del", "config.applied/app.yaml"), ("put", "config.applied/app.yaml", "[")):
            self.tool.run(*change)
            self.assertIn("keeps the store's value", self.kept())

    def test_the_first_run_after_an_upgrade_keeps_a_kill_switch(self):
        for name in ("flags", "plain"):
            self.publish(f"{name}.json", {"on": True, "n": 1})
            self.publish(f"{name}.json", {"on": True, "n": 2})
        self.file("git/plain.json", {"on": True, "n": 3})
        self.assertNotIn("Warning", self.apply())
        self.config("set", "flags", "/on", "false")
        self.config("set", "flags", "/n", "3")
        self.file("git/flags.json", {"on": True, "n": 3})
        self.assertRegex(self.refused(), r"a value of version 2, but .*version 3 .*\(/on\)")

    def test_a_rollback_of_a_pruned_configuration_stays(self):
        os.rename(self.folder / "git/app.yaml", self.folder / "git/web.yaml")
        self.apply("--prune")
        self.config("rollback", "app.yaml")
        self.assertIn("app.yaml keeps", self.kept("--prune"))

    def test_a_schema_is_merged_too(self):
        self.file("git/app.schema.json", {"type": "object"})
        self.apply()
        self.config("schema", "app.yaml", self.file("other.json", {"required": ["n"]}))
        self.assertIn("keeps the store's schema", self.apply())
        self.file("git/app.schema.json", {"required": ["on"]})
        self.assertIn("its schema has changed in the folder and the store", self.refused())

    def test_a_second_person_does_not_roll_back_further(self):
        for number in (2, 3, 4):
            self.config("set", "app.yaml", "/n", str(number))
        self.config("rollback", "app.yaml", "--author", "ada")
        self.assertIn("is rolled back already, to version 3", self.config("rollback", "app.yaml", "--author", "bob", status=1))
        self.assertIn("restores version 2", self.config("rollback", "app.yaml", "--author", "ada"))
        entry = json.loads(self.tool.run("get", "config.log/app.yaml@0000000006", "--print-value-only"))
        self.tool.run("put", "config.log/app.yaml@0000000006", json.dumps(entry | {"time": "2020-01-01T00:00:00Z"}))
        self.assertIn("restores version 1", self.config("rollback", "app.yaml", "--author", "bob"))


class LayersTest(apply_test.FolderTest):
    def test_removes_only_the_layers_that_it_has_created(self):
        self.file("git/app.json", {"n": 1})
        layer = self.file("git/app@eu.json", {"n": 2})
        self.apply()
        self.config("set", "app@us", "/n", "3")
        os.remove(layer)
        self.assertIn("app@us stays", self.apply())
        self.assertEqual(self.listed()["app"][1], ["us"])

    def test_a_layer_that_a_person_has_changed_is_not_removed(self):
        self.file("git/app.json", {"on": True})
        layer = self.file("git/app@eu.json", {})
        self.apply()
        self.config("set", "app@eu", "/on", "false")
        os.remove(layer)
        self.assertIn("app@eu: its file is gone", self.refused())

    def test_folders_leave_the_layers_of_other_folders(self):
        folders = {"eu": ("app", "app@eu"), "us": ("app", "app@us"), "a/eu": ("app@a",), "b/eu": ("app@b",)}
        for _ in range(2):
            for folder, names in folders.items():
                for name in names:
                    self.file(f"{folder}/{name}.json", {})
                self.config("apply", str(self.folder / folder))
        self.assertEqual(self.listed(), {"app": (4, ["a", "b", "eu", "us"])})


class CommitsTest(apply_test.FolderTest):
    def commit(self, value, time=1_800_000_000):
        """Returns a shallow clone of a new commit, as a job has it."""
        self.file("origin/settings/app.json", value)
        origin = self.folder / "origin"
        git(origin, "init")
        git(origin, "add", ".")
        git(origin, "commit", "--allow-empty", "-m", "change", time=time)
        clone = self.folder / git(origin, "rev-parse", "HEAD")
        git(origin, "clone", "--depth", "1", origin.as_uri(), str(clone))
        return str(clone / "settings")

    def test_a_job_for_an_older_commit_undoes_nothing(self):
        first, second, third = self.commit({"n": 1}, 1_700_000_000), self.commit({"n": 2}), self.commit({"n": 3})
        self.config("apply", third)
        before = self.revision()
        for job in (first, second):  # by time, and as the parent
            self.assertIn("has been applied; nothing is published", self.config("apply", job, status=1))
            self.assertIn("Dry run: 1 to change", self.config("apply", job, "--dry-run"))
        self.assertEqual(self.config("apply", third), "Nothing to change: 1 up to date.\n")
        self.assertEqual(self.revision(), before)
        self.config("apply", first, "--overwrite")
        self.config("apply", second)
        self.assertEqual(self.config("get", "app", "/n"), "2\n")

    def test_a_commit_that_changes_nothing_still_outdates_older_jobs(self):
        first, second, revert = (self.commit({"n": number}) for number in (1, 2, 1))
        self.config("apply", first)
        self.config("apply", revert)
        self.config("apply", second, status=1)

    def test_a_newer_commit_from_a_slow_clock_is_applied(self):
        for number, time in ((1, 1_800_000_000), (2, 1_700_000_000)):
            self.config("apply", self.commit({"n": number}, time))
        self.assertEqual(self.config("get", "app", "/n"), "2\n")

    def test_a_newer_job_stops_an_older_one_in_the_middle(self):
        first, second, revert = (self.commit(value) for value in ({}, json.dumps({"n": list(range(30_000))}, indent=1), {}))
        self.config("apply", first)
        # The diff is larger than a pipe, so the command waits in the middle of it.
        with self.tool.start("config", "apply", second) as older:
            older.stdout.readline()
            self.config("apply", revert)
            older.communicate(timeout=HANG_LIMIT_S)
        self.assertEqual((older.returncode, self.listed()), (1, {"app": (1, [])}))

    def test_an_older_job_that_finishes_first_does_not_stop_a_newer_one(self):
        first, second, third = (self.commit(value) for value in ({}, {"n": 1}, json.dumps({"n": list(range(30_000))}, indent=1)))
        self.config("apply", first)
        with self.tool.start("config", "apply", third) as newer:
            newer.stdout.readline()
            self.config("apply", second)
            newer.communicate(timeout=HANG_LIMIT_S)
        self.assertEqual((newer.returncode, self.config("get", "app", "/n/2")), (0, "2\n"))

    def test_an_older_job_is_recognized_in_a_renamed_or_generated_folder(self):
        first, second = self.commit({"n": 1}), self.commit({"n": 2})
        os.rename(second, second + "-generated")
        git(second + "-generated", "remote", "set-url", "origin", "git@example.com:team/renamed.git")
        self.config("apply", second + "-generated")
        self.config("apply", first, status=1)

    def test_repositories_are_told_apart_by_their_whole_path(self):
        layers = self.folder / "layers"
        self.publish("app.json", {})
        git(self.folder, "init", "layers")
        git(layers, "remote", "add", "origin", "none")
        for layer, url, expected in (
            ("eu", "git@example.com:eu/config.git", ["eu"]),
            ("us", "git@example.com:us/config.git", ["eu", "us"]),
            ("us2", "https://ci:token@example.com:8443/us/config/", ["eu", "us2"]),
            ("us3", "git@example.org:us/config.git", ["eu", "us2", "us3"]),
        ):
            git(layers, "remote", "set-url", "origin", url)
            file = self.file(f"layers/app@{layer}.json", {})
            self.config("apply", str(layers))
            os.remove(file)
            self.assertEqual(self.listed()["app"][1], expected)
        self.assertNotIn("token", self.tool.run("get", "config.applied/app"))

    def test_another_checkout_removes_the_layer(self):
        layer = self.file("origin/settings/app@eu.json", {})
        self.config("apply", self.commit({}))
        os.remove(layer)
        self.config("apply", self.commit({}))
        self.assertEqual(self.listed(), {"app": (2, [])})

    def test_the_commit_time_stands_in_for_git(self):
        first, second = self.commit({"n": 1}), self.commit({"n": 2})
        self.assertIn("--commit-time", self.config("apply", second, "--dry-run", PATH=str(self.folder)))
        shutil.rmtree(os.path.join(first, "../.git"))
        self.config("apply", second, "--commit-time", "200")
        self.file(second + "/app.json", {"n": 3})  # the flag also wins over the checkout
        self.config("apply", second, "--commit-time", "100", status=1)
        self.config("apply", first, "--commit-time", "100", status=1)
        self.config("apply", first, "--commit-time", "300")


class EarlierRoleTest(apply_test.FolderTest):
    def test_a_role_without_the_record_still_keeps_a_rollback(self):
        for words in (("user", "add", "root:pw"), ("user", "grant-role", "root", "root"), ("user", "add", "ci:pw")):
            self.tool.run(*words)
        self.config("grant", "app", "--writer", "ci")
        self.tool.run("role", "revoke-permission", "ci", "config.applied/app")
        self.tool.run("user", "grant-role", "ci", "ci")
        self.tool.run("auth", "enable")
        self.addCleanup(self.tool.run, "auth", "disable", "--user", "root:pw")
        self.tool.environment["ETCDCTL_USER"] = "ci:pw"
        for number in (1, 2, 1, 3):
            self.file("git/app.json", {"n": number})
            self.assertIn("no permission for config.applied/app", self.apply())
            self.assertEqual(self.config("get", "app", "/n"), f"{number}\n")
        self.config("rollback", "app")
        self.assertIn("keeps the store's value", self.apply())
        self.assertEqual(self.config("get", "app", "/n"), "1\n")
        del self.tool.environment["ETCDCTL_USER"]
