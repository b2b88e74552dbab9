"""Rollouts continue through a rolling upgrade of the production cluster, from a release whose leader does not run them.

python3 -m e2e rollout_upgrade
"""

import json
import os
import pathlib
import tempfile
import unittest
from unittest import mock

from cluster import HANG_LIMIT_S, Binary, ProductionCluster, wait_until
from e2e.support import released_servers
from e2e.support.ctl import Started
from e2e.support.settings import BIN, CTL, SERVER
from e2e.support.tool import Tool

PREVIOUS = "0a9ce963"  # the last release whose leader runs no rollouts
INSTANCES = ("lb1", "lb2")
# Holds back the result of an instance, so that a stage lasts until the test removes the file NAME.hold.
CHECK = 'while [ -e {folder}/{name}.hold ]; do sleep 0.05; done; ! grep -q bad "$1"'


class RolloutUpgradeTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        # The cluster needs conclavectl for its certificates, and the release's folder has none.
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{BIN}:{os.environ['PATH']}"))
        self.cluster = self.enterContext(ProductionCluster(Binary.of(released_servers.find(PREVIOUS))))
        self.root = Tool(CTL, self.cluster, self.folder)
        self.cluster.issue_certificate("ci")
        self.root.run("user", "add", "ci", "--no-password")
        self.root.run("config", "grant", "app/", "--prefix", "--writer", "ci")
        self.root.run("user", "grant-role", "ci", "ci")
        (self.folder / "app").mkdir()

    def start(self, *words, user="ci", endpoint=None):
        environment = self.root.environment | self.cluster.environment_of(user) | ({"ETCDCTL_ENDPOINTS": endpoint} if endpoint else {})
        process = Started([CTL, "config", *words], environment)
        self.addCleanup(process.close)
        return process

    def add_configuration(self, name):
        """Publishes a first version, and starts two instances."""
        self.root.run("config", "publish", f"{name}={self.root.file(name + '.json', [1])}")
        for instance in INSTANCES:
            self.start(
                "render",
                name,
                "--to",
                f"{self.folder}/{name}.{instance}",
                "--instance",
                instance,
                "--exec-timeout=0",
                "--check",
                CHECK.format(folder=self.folder, name=name),
                user="root",
            )
        wait_until(lambda: self.states(name) == ["applied"] * 2, HANG_LIMIT_S, f"the instances of {name}")

    def status(self, name):
        return json.loads(self.root.run("config", "status", name, "-w", "json"))

    def states(self, name):
        return [instance["state"] for instance in self.status(name)["instances"]]

    def begin(self, name, value, **options):
        """Returns the publisher of a rollout, once an instance is trying the version."""
        self.root.file(name + ".hold", "")
        publisher = self.start("publish", f"{name}={self.root.file(name + '.json', [value])}", "--stages", "50", "--bake", "1s", "--wait", "1h", **options)
        wait_until(lambda: "trying" in self.states(name), HANG_LIMIT_S, f"the first stage of {name}")
        return publisher

    def finish(self, name, value):
        """Lets the instances answer, and waits until the rollout has ended and both have the value."""
        (self.folder / f"{name}.hold").unlink()
        wait_until(lambda: "stage" not in self.status(name), HANG_LIMIT_S, f"the rollout of {name} to end")
        wait_until(lambda: all((self.folder / f"{name}.{each}").read_text() == f"[{value}]" for each in INSTANCES), HANG_LIMIT_S, f"the files of {name}")

    def restart(self, member, binary):
        self.assertEqual(member.terminate(), 0)
        member.binary = binary
        member.start()
        member.wait_healthy()

    def move_leader(self, member):
        """Uses conclavectl, because the cluster's own function has no credentials."""

        def leads():
            if self.cluster.leader() is member:
                return True
            [line] = [line for line in self.root.run("member", "list").splitlines() if f", {member.name}, " in line]
            self.root.run("move-leader", line.partition(",")[0])
            return False

        wait_until(leads, HANG_LIMIT_S, f"{member.name} to lead")

    def test_rollouts_continue_through_the_upgrade(self):
        current = Binary.of(SERVER)
        for name in ("app/early", "app/orphan", "app/mixed", "app/bad"):
            self.add_configuration(name)
        # The commands are the controllers of these two, as those of a released conclavectl are.
        early = self.begin("app/early", 2)
        early.expect("the server is etcd or an earlier release")
        self.begin("app/orphan", 2).kill()

        first, second, last = self.cluster.members[:3]
        self.restart(first, current)
        self.move_leader(last)
        # An upgraded follower records these two for a later leader.
        for name, value in (("app/mixed", 2), ("app/bad", "bad")):
            publisher = self.begin(name, value, endpoint=first.client_url)
            publisher.expect("its leader has not taken it over")
            publisher.kill()
        for leader, controller in ((first, "cluster"), (last, ""), (first, "cluster")):
            self.move_leader(leader)
            wait_until(
                lambda wanted=controller: self.status("app/mixed")["stage"]["controller"] == wanted,
                HANG_LIMIT_S,
                f"the controller {controller!r} under {leader.name}",
            )
        # The members of the earlier release apply the new leader's steps.
        self.finish("app/bad", 1)
        self.assertIn("1 of 1 instances that received it are unhealthy", self.root.run("config", "history", "app/bad"))

        for member in (second, last, self.cluster.replica):
            self.restart(member, current)
        self.move_leader(second)
        # The upgraded cluster does not advance a rollout that it was never given, until it is resumed.
        wait_until(lambda: self.status("app/orphan")["stage"]["paused"], HANG_LIMIT_S, "the rollout to pause")
        resume = self.start("resume", "app/orphan", "--wait", "1h")
        resume.expect("the cluster advances version 2")
        resume.kill()
        for name in ("app/early", "app/orphan", "app/mixed"):
            self.finish(name, 2)
            self.assertEqual(self.status(name)["user"], "ci")
        self.assertEqual(early.wait(HANG_LIMIT_S), 0, early.output())
        wait_until(lambda: not self.root.run("get", "--prefix", "conclave.rollout/", "--keys-only"), HANG_LIMIT_S, "the records to be deleted")
        self.assertEqual(self.root.run("alarm", "list"), "")
