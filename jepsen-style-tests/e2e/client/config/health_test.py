"""Tests what `config render` and `config watch` report about their services."""

import pathlib
import subprocess

from cluster import HANG_LIMIT_S
from e2e.client.config.render_test import ReaderTest
from e2e.support.settings import CTL

CHECK = ("--health-check", "cat out; test ! -e down", "--health-retries", "1")


class Health(ReaderTest):
    def test_a_failure_during_the_bake_time_restores_the_file(self):
        self.publish(1)
        self.start("render", "app", "--to", "out", *CHECK)
        self.wait_state("applied", 1)
        rollout = self.start("publish", self.tool.file("app.json", 2), "--stages", "100", "--bake", "1h")
        self.wait_state("applied", 2)
        self.tool.file("down", "")
        rollout.expect("abandoned")
        self.assertIn("the health check ended with status 1: 2", rollout.output())
        self.wait_text("1")
        self.wait_state("failing", 1)
        pathlib.Path("down").unlink()
        self.wait_state("applied", 1)

    def test_a_host_whose_reload_has_always_failed_does_not_abandon_a_rollout(self):
        self.publish(1)
        for instance, reload, state in (("a", "true", "applied"), ("b", "false", "failing")):
            self.start("render", "app", "--to", instance, "--instance", instance, "--reload", reload)
            self.wait_state(state, 1)
        self.publish(2, "--stages", "100", "--bake", "0s")

    def test_watch_exits_when_its_consumer_has_gone(self):
        self.publish(1)
        with subprocess.Popen([CTL, "config", "watch", "app", "--instance", "a"], env=self.tool.environment, stdout=subprocess.PIPE) as watch:
            try:
                self.wait_state("applied", 1)
                watch.stdout.close()
                self.assertEqual(watch.wait(HANG_LIMIT_S), 6)
            finally:
                watch.kill()

    def test_the_output_of_commands_stays_on_the_instance_if_there_are_secrets(self):
        self.tool.run("config", "schema", "app", self.tool.file("schema.json", {"writeOnly": True}))
        self.publish('"head;hunter2"')
        for flag, state in (("--check", "rejected"), ("--reload", "failing"), ("--health-check", "failing")):
            retries = ("--health-retries", "1") if flag == "--health-check" else ()
            render = self.start("render", "app", "--to", "out", flag, 'cut -d";" -f2 app.json; false "$1"', *retries)
            reason = self.wait_state(state, 1)["reason"]
            self.assertIn("ended with status 1", reason)
            self.assertNotIn("hunter", reason)
            render.expect("hunter2")
            self.stop(render)

    def test_a_check_that_would_not_run_is_rejected(self):
        self.assertIn("--health-check", self.once(*CHECK, status=128))
        self.assertIn("need --health-check", self.tool.run("config", "watch", "app", "--health-retries", "1", status=128))
