"""The `config` commands work for a user whose rate limit is below the number of requests that one command sends.

python3 -m e2e config_rate_limits [TEST ...]
"""

import os
import pathlib
import tempfile
import unittest

from cluster import HANG_LIMIT_S, Binary, ProductionCluster, wait_until
from e2e.client.config.render_sources_test import text_of
from e2e.client.config.rollouts_test import publish, report, status_of
from e2e.support.ctl import Started
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool

LIMITS = """\
exempt:
  roles: [root]
limits:
  - per: user
    requests: 2/s
  - user: hourly
    requests: 1/h
    methods: [KV]
"""


class RateLimitTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.folder / "limits.yaml").write_text(LIMITS)
        flags = (f"--rate-limits-file={cls.folder}/limits.yaml",)
        cls.cluster = cls.enterClassContext(ProductionCluster(Binary.of(SERVER), voters=1, flags=flags))
        cls.root = Tool(CTL, cls.cluster, cls.folder)
        cls.root.run("role", "add", "all")
        cls.root.run("role", "grant-permission", "all", "--from-key", "readwrite", "")

    def tool_of(self, user):
        """Returns the tool of a new user. It knows one member, because each member counts separately."""
        self.cluster.issue_certificate(user)
        self.root.run("user", "add", user, "--no-password")
        self.root.run("user", "grant-role", user, "all")
        tool = Tool(CTL, self.cluster, self.folder)
        tool.environment |= self.cluster.environment_of(user) | {"ETCDCTL_ENDPOINTS": self.cluster.members[0].client_url}
        return tool

    def start(self, tool, *words):
        process = Started([CTL, "config", *words], tool.environment)
        self.addCleanup(process.close)
        return process

    def test_quick_publish_waits_and_records_the_user(self):
        said = publish(self.tool_of("ci"), "quick", 1)
        self.assertEqual(said.count("continuing more slowly"), 1, said)
        self.assertEqual(status_of(self.root, "quick")["user"], "ci")

    def test_quick_the_cluster_advances_a_rollout_whose_publisher_has_no_requests_left(self):
        publish(self.root, "starved", 1)
        report(self.root, "starved", "a", 1)
        publisher = self.start(self.root, "publish", self.root.file("starved.json", 2), "--stages", "50", "--bake", "0s", "--wait", "1h")
        publisher.expect("50 %")
        publisher.kill()
        hourly = self.tool_of("hourly")
        resume = self.start(hourly, "resume", "starved", "--wait", "1h")
        resume.expect("the cluster advances version 2")
        resume.kill()
        self.assertRegex(hourly.run("config", "get", "starved", status=1), r"Error: .*try again in \d+ min")
        wait_until(lambda: status_of(self.root, "starved")["stage"].get("cluster", {}).get("user") == "hourly", HANG_LIMIT_S, "the hand-over")
        report(self.root, "starved", "a", 2)
        wait_until(lambda: status_of(self.root, "starved")["version"] == 2, HANG_LIMIT_S, "the rollout to complete")

    def test_every_command_that_exits(self):
        tool = self.tool_of("operator")
        os.mkdir(self.folder / "git")
        file = tool.file("git/app.json", {"n": 1})
        schema = tool.file("schema", {"type": "object"})
        for command in (
            f"apply {self.folder}/git",
            f"schema app {schema}",
            f"validate {file}",
            "set app /n 2",
            "edit app --yes",
            "get app",
            "diff app 1 1",
            "history app",
            "list",
            "status app",
            "rollback app 1",
            f"publish {file} --dry-run",
        ):
            tool.run("config", *command.split(), VISUAL="sed -i s/2/3/")
        self.assertIn("all instances take it now", publish(tool, "app", {"n": 4}, "--stages", "10,50", "--bake", "0s", "--force"))
        self.assertIn("is deleted", tool.run("config", "delete", "app"))

    def test_render_reads_and_watches_more_than_the_limit_admits_at_once(self):
        publish(self.root, "site", {"n": 1})
        template, out = self.root.file("t", "{{n}} {{a | length}}{{b | length}}{{c | length}}"), self.folder / "out"
        self.start(self.tool_of("web"), "render", "site", "--prefix", "a/", "--prefix", "b/", "--prefix", "c/", "--file", f"{template}:{out}")
        wait_until(lambda: text_of(out) == "1 000", HANG_LIMIT_S, "the file")
        # One watch for each source, and five for the configuration: its document, schema, stage, version and format.
        wait_until(lambda: self.cluster.members[0].metric("etcd_debugging_mvcc_watcher_total") == 8, HANG_LIMIT_S, "all watches")
        self.root.run("put", "c/1", "")
        publish(self.root, "site", {"n": 2})
        wait_until(lambda: text_of(out) == "2 001", HANG_LIMIT_S, "the changes")
