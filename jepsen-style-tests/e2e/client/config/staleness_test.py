"""Tests what a reader says about itself: the lines `stale`, `current` and `trouble`, its log, and its row in `config status`."""

import contextlib
import json
import os
import signal
import subprocess
import threading
import time
from urllib.parse import unquote

from cluster import HANG_LIMIT_S, wait_until
from e2e.client.config.render_test import ReaderTest
from e2e.support.settings import CTL


class Service:
    """Runs `config reader`, answers each request with `ok`, and keeps the other lines and each `apply`."""

    def __init__(self, environment, flags):
        environment = environment | {"CONCLAVE_CONFIGURATION_PROTOCOL": "2"}
        self.child = subprocess.Popen(
            [CTL, "config", "reader", "app", *flags], env=environment, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
        )
        self.lines = []
        self._thread = threading.Thread(target=self._serve)
        self._thread.start()

    def _serve(self):
        for line in self.child.stdout:
            word = line.split()[0]
            if word not in ("validate", "check"):
                self.lines.append(unquote(line.strip()))
            if word in ("validate", "apply", "check"):
                self.send("ok")

    def send(self, line):
        with contextlib.suppress(BrokenPipeError):
            os.write(self.child.stdin.fileno(), line.encode() + b"\n")

    def expect(self, start):
        """Returns the first line with this start, once there is one."""
        wait_until(lambda: any(line.startswith(start) for line in self.lines), HANG_LIMIT_S, f"the line {start!r}")
        return next(line for line in self.lines if line.startswith(start))

    def close(self):
        """Exits in good order."""
        self.child.terminate()
        self._thread.join()
        if not self.child.stdout.closed:
            self.child.communicate()

    def crash(self):
        self.child.kill()
        self.close()


class ServiceTest(ReaderTest):
    def service(self, *flags):
        service = Service(self.tool.environment, flags)
        self.addCleanup(service.close)
        return service

    def enable_auth(self):
        """Adds the user `app` with the role `reader`, and makes later commands run as root."""
        for command in (
            "user add root:root",
            "user grant-role root root",
            "user add app:pw",
            "config grant app --reader reader",
            "user grant-role app reader",
            "auth enable",
        ):
            self.tool.run(*command.split())
        self.tool.environment["ETCDCTL_USER"] = "root:root"

    def service_as_app(self, *flags):
        service = Service(self.tool.environment | {"ETCDCTL_USER": "app:pw"}, flags)
        self.addCleanup(service.close)
        return service


class Protocol(ServiceTest):
    def test_a_cached_value_is_stale_before_its_apply_and_current_after_the_next(self):
        self.publish(1)
        before_ms = time.time() * 1000 - 1
        self.once("--cache-dir", "cache")
        self.publish(2)
        after_ms = time.time() * 1000
        self.cluster.kill()
        service = self.service("--cache-dir=cache", "--command-timeout=100ms")
        service.expect("apply 1")
        self.cluster.members[0].start()
        service.expect("current")
        self.assertEqual([line.split()[0] for line in service.lines], ["ready", "stale", "apply", "apply", "current"])
        self.assertTrue(before_ms <= int(service.lines[1].split()[1]) <= after_ms, service.lines)

    def test_a_healthy_reader_sends_only_values_and_reports_a_health_check_on_request(self):
        self.publish(1)
        service = self.service("--cache-dir=cache")
        self.assertNotIn("health_check", self.wait_state("applied", 1))
        service.send("own-check")
        wait_until(lambda: self.instances()[0].get("health_check"), HANG_LIMIT_S, "the report of the check")
        self.publish(2)
        self.assertTrue(self.wait_state("applied", 2)["health_check"])
        self.assertEqual(service.lines, ["ready 2", "apply 1 1", "apply 2 2"])

    def test_each_report_of_a_reader_with_a_check_command_says_so(self):
        self.publish(1)
        service = self.service("--health-check=true")
        self.wait_state("applied", 1)
        self.publish(2, "--stages", "100", "--bake", "0s")
        service.close()
        watch = self.enterContext(
            subprocess.Popen([CTL, "watch", "--prefix", "config.seen/", "--rev", "1"], env=self.tool.environment, stdout=subprocess.PIPE, text=True)
        )
        self.addCleanup(watch.kill)
        for report in (json.loads(line) for line in watch.stdout if line.startswith("{")):
            self.assertTrue(report.get("health_check"), report)
            if report["state"] == "left":
                break

    def test_a_cache_that_cannot_be_written_is_trouble_until_it_can(self):
        self.publish(1)
        self.tool.file("cache", "a file is in the way")
        service = self.service("--cache-dir=cache/app")
        service.expect("trouble cannot write the cache")
        self.assertIn("cannot write the cache", self.wait_state("applied", 1)["trouble"])
        self.assertIn("cannot write the cache", self.tool.run("config", "status", "app"))
        os.remove("cache")
        wait_until(lambda: service.lines[-1] == "trouble" and "trouble" not in self.instances()[0], HANG_LIMIT_S, "the end of the trouble")
        self.assertTrue(os.path.exists("cache/app/app.json"))
        self.assertFalse([line for line in service.lines if line.startswith("stale")])


class Permissions(ServiceTest):
    def test_a_reader_without_its_role_is_stale_and_recovers(self):
        self.publish(1)
        self.enable_auth()
        service = self.service_as_app()
        self.wait_state("applied", 1)
        [key] = self.tool.run("get", "--prefix", "config.seen/", "--keys-only").split()
        self.tool.run("user", "revoke-role", "app", "reader")
        self.assertIn("permission denied", service.expect("stale"))
        self.tool.run("lease", "revoke", key.rpartition("/")[2])  # as its expiry would
        service.expect("trouble no permission to write")
        self.tool.run("user", "grant-role", "app", "reader")
        service.expect("current")
        self.assertNotIn("trouble", self.wait_state("applied", 1))

    def test_status_shows_a_reader_that_may_only_write_its_report(self):
        self.publish(1)
        self.enable_auth()
        self.service_as_app()
        self.wait_state("applied", 1)
        self.tool.run("role", "revoke-permission", "reader", "config/app")
        wait_until(lambda: "cannot read the key config/app" in self.tool.run("config", "status", "app"), HANG_LIMIT_S, "the trouble")

    def test_a_reader_that_may_not_read_the_history_does_not_undo_a_rollback(self):
        self.publish(1)
        self.publish(2)
        self.enable_auth()
        self.tool.run("role", "revoke-permission", "reader", "config.log/app@", "--prefix")
        first = self.service_as_app("--cache-dir=cache")
        first.expect("apply 2")
        cache = self.folder / "cache/app.json"
        wait_until(lambda: json.loads(cache.read_text())["content"]["passed"], HANG_LIMIT_S, "the end of the trial")
        first.close()
        self.tool.run("config", "rollback", "app")
        for _ in range(3):
            service = self.service_as_app("--cache-dir=cache")
            self.assertEqual(service.expect("apply"), "apply 3 1")
            service.crash()


class Commands(ServiceTest):
    def test_render_logs_that_it_is_stale_and_current(self):
        self.publish({"n": 1})
        render = self.start("render", "app", "--to", "out", "--template", self.tool.file("t", "{{n}}"))
        self.wait_state("applied", 1)
        self.publish({})
        render.expect("app is stale since 2")
        self.publish({"n": 3})
        render.expect("app is current again")

    def test_an_overwritten_file_stays_and_is_not_reported_as_applied(self):
        self.publish(1)
        render = self.start("render", "app", "--to", "out")
        self.wait_state("applied", 1)
        self.out.write_text("by hand")
        self.assertIn("out was changed by another program", self.wait_state("failing", 1)["reason"])
        self.assertEqual(self.out.read_text(), "by hand")
        render.send_signal(signal.SIGHUP)
        self.wait_state("applied", 1)
        rollout = self.start("publish", self.tool.file("app.json", 2), "--stages", "100", "--bake", "1h")
        self.wait_state("applied", 2)
        self.out.write_text("by hand")
        wait_until(lambda: "another program" in self.wait_state("trying", 2)["reason"], HANG_LIMIT_S, "the reason")
        self.assertIsNone(rollout.poll())

    def test_a_file_that_its_reload_edits_or_that_gets_the_same_content_stays_applied(self):
        self.publish(1)
        render = self.start("render", "app", "--to", "out", "--reload", 'echo edited >>"$1"', "--health-check", "echo >>checks", "--health-interval", "1s")
        self.wait_state("applied", 1)
        os.replace(self.tool.file("copy", self.out.read_text()), self.out)
        checks = self.folder / "checks"
        enough = len(checks.read_text()) + 3
        wait_until(lambda: len(checks.read_text()) >= enough, HANG_LIMIT_S, "three more checks")
        self.assertEqual(self.instances()[0]["state"], "applied")
        self.assertNotIn("another program", render.output())

    def test_status_counts_the_processes_of_an_instance(self):
        self.publish(1)
        for host in range(21):
            for process in range(3 if host == 0 else 1):
                self.tool.run("put", f"config.seen/app@web{host}/{process}", '{"version": 1, "state": "applied"}')
        status = self.tool.run("config", "status", "app")
        self.assertRegex(status, r"INSTANCE +VERSION.*PROCESSES\nweb0 +1 +applied.* 3\nweb1 .* 1\n")
        self.assertIn("21 of 21 instances", status)
        self.assertEqual(json.loads(self.tool.run("config", "status", "app", "-w", "json"))["instance_count"], 21)
