"""Fast failover, step-downs and health checks of `conclavectl elect run` and `lock run`.

The leases outlast the test, so a takeover proves a revocation.
"""

import contextlib
import json
import os
import pathlib
import select
import signal
import tempfile
import time

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support.ctl import LONG_TTL_S, ToolTest, pause, tool_environment
from e2e.support.pidfd import pidfd_open, pidfd_send_signal
from e2e.support.settings import SERVER

FAST = "--fast-failover"
# Each command fails if a process of an earlier one still has the file locked.
EXCLUSIVE = "exec 9>>lock; flock -n 9 || { echo overlap; exit 1; }; "
LEADS = 'echo "leads $$ $PPID"; '
WORK = LEADS + "exec sleep 120"
# Its child outlasts SIGTERM until the file `finish` exists.
SLOW_TO_STOP = f"(trap 'echo asked' TERM; {LEADS} while [ -e lock ] && [ ! -e finish ]; do sleep 0.02; done) & wait"


class FailoverTest(ToolTest):
    @classmethod
    def setUpClass(cls):
        cluster = cls.enterClassContext(Cluster(Binary.of(SERVER), 1))
        cls.environment = tool_environment() | {"ETCDCTL_ENDPOINTS": cluster.endpoints[0]}

    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        self.name = self._testMethodName

    def run_command(self, *flags, how="elect", script=WORK):
        return self.start(how, "run", f"--ttl={LONG_TTL_S}", *flags, self.name, "--", "sh", "-c", EXCLUSIVE + script)

    def status(self):
        return json.loads(self.ctl("elect", "--status", self.name, "-w", "json").stdout)

    def start_two(self, *flags, **how):
        """Returns the leader and a standby, and notes the pids of the leader's command and guardian."""
        leader = self.run_command(*flags, **how)
        leader.expect("leads")
        self.command, self.guardian = map(int, leader.output().split("leads ")[1].split()[:2])
        self.token = self.status()["leader"]["token"]
        standby = self.run_command()
        wait_until(lambda: self.status()["waiting"], HANG_LIMIT_S, "the standby's key")
        return leader, standby

    def watcher_of(self, tool):
        """Returns a pidfd of the tool's watcher, or None."""
        for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):
                if path.read_bytes() == f"conclave-watch\0watch-process\0{tool.pid}\0".encode():
                    watcher = pidfd_open(int(path.parent.name))
                    self.addCleanup(os.close, watcher)
                    return watcher
        return None

    def wait_for_exit(self, pidfd):
        self.assertTrue(select.select([pidfd], [], [], HANG_LIMIT_S)[0])

    def check_still_leads(self):
        time.sleep(0.3)
        self.assertEqual(self.status()["leader"]["token"], self.token)

    def test_off_by_default(self):
        leader, _ = self.start_two()
        self.assertIsNone(self.watcher_of(leader))
        leader.kill()
        self.check_still_leads()

    def test_killed_tool_is_replaced_once_its_descendants_are_gone(self):
        leader, standby = self.start_two(FAST, script=SLOW_TO_STOP)
        watcher = self.watcher_of(leader)
        pidfd_send_signal(watcher, signal.SIGTERM)  # as systemd does
        leader.kill()
        wait_until(lambda: "asked" in leader.output(), HANG_LIMIT_S, "SIGTERM")
        self.check_still_leads()
        pathlib.Path("finish").touch()
        standby.expect("leads")
        self.wait_for_exit(watcher)

    def test_no_revocation_without_the_guardians_proof(self):
        leader, _ = self.start_two(FAST, script=SLOW_TO_STOP)
        watcher = self.watcher_of(leader)
        pause(leader)
        os.kill(self.guardian, signal.SIGKILL)
        leader.kill()
        self.wait_for_exit(watcher)
        self.check_still_leads()

    def test_paused_tool_and_dead_watcher_keep_the_lease(self):
        leader, standby = self.start_two(FAST)
        pause(leader)
        self.check_still_leads()
        pidfd_send_signal(self.watcher_of(leader), signal.SIGKILL)
        leader.send_signal(signal.SIGCONT)
        self.check_still_leads()
        leader.terminate()
        standby.expect("leads")

    def test_killed_standby_leaves_the_queue(self):
        self.run_command().expect("leads")
        standby = self.run_command(FAST)
        wait_until(lambda: self.status()["waiting"], HANG_LIMIT_S, "the standby's key")
        standby.kill()
        wait_until(lambda: not self.status()["waiting"], HANG_LIMIT_S, "the revocation")

    def check_delay(self, kill):
        leader, standby = self.start_two(FAST, "--failover-delay=700ms")
        killed = time.monotonic()
        kill(leader)
        standby.expect("leads")
        self.assertGreaterEqual(time.monotonic() - killed, 0.7)

    def test_delay_after_the_tools_death(self):
        self.check_delay(lambda leader: leader.kill())

    def test_delay_after_the_commands_death(self):
        self.check_delay(lambda _: os.kill(self.command, signal.SIGKILL))

    def test_hold_at_least_is_not_revoked(self):
        holder = self.run_command(FAST, f"--hold-at-least={LONG_TTL_S}", how="lock")
        holder.expect("leads")
        watcher = self.watcher_of(holder)
        holder.kill()
        self.wait_for_exit(watcher)
        self.assertIn("reserves it until --hold-at-least", self.ctl("elect", "--step-down", self.name).stderr)

    def test_step_down_waits_for_the_command(self):
        leader, standby = self.start_two("--value=a\x1b\n", script=SLOW_TO_STOP)
        self.assertRegex(self.ctl("elect", "--status", self.name).stdout, r'^leader   "a\\x1b\\n", token \d+.* of 1000 s left\nwaiting .*\n$')
        request = self.start("elect", "--step-down", self.name)
        leader.expect("asked")
        self.check_still_leads()
        pathlib.Path("finish").touch()
        standby.expect("leads")
        self.assertEqual((request.wait(HANG_LIMIT_S), leader.wait(HANG_LIMIT_S)), (0, 5))
        self.assertIn("a step-down was requested", leader.output())

    def test_step_down_of_plain_elect_leaves_the_lease(self):
        leader = self.start("elect", self.name, "proposal")
        leader.expect("proposal")
        self.token = self.status()["leader"]["token"]
        self.start("elect", "--step-down", self.name)
        self.assertEqual(leader.wait(HANG_LIMIT_S), 5)
        self.check_still_leads()

    def test_daemons_of_a_failed_wrapper_are_terminated(self):
        _, standby = self.start_two(FAST, script=f"setsid sleep 120 & {LEADS} while [ ! -e finish ]; do sleep 0.02; done; exit 137")
        pathlib.Path("finish").touch()
        standby.expect("leads")

    def test_health_check_hands_over(self):
        leader, standby = self.start_two("--health-check=echo checked >&2; test ! -e sick", "--health-interval=200ms", "--health-retries=5")
        leader.expect("checked", 6)
        self.check_still_leads()
        pathlib.Path("sick").touch()
        standby.expect("leads")
        self.assertEqual(leader.wait(HANG_LIMIT_S), 5)
        self.assertRegex(leader.output(), r"\(5 of 5\).*\n.*because the health check failed")

    def test_health_check_that_fails_now_and_then_keeps_the_leader(self):
        alternating = "if rm passes 2>/dev/null; then echo passed >&2; else touch passes; false; fi"
        leader, _ = self.start_two(f"--health-check={alternating}", "--health-interval=200ms", "--health-retries=5")
        leader.expect("passed", 7)
        self.check_still_leads()

    def test_hanging_health_check_counts_after_the_start_period(self):
        begun = time.monotonic()
        leader = self.run_command("--health-check=sleep 100", "--health-interval=100ms", "--health-retries=1", "--health-start-period=1")
        self.assertEqual(leader.wait(HANG_LIMIT_S), 5)
        self.assertIn("timed out after 100ms", leader.output())
        self.assertGreaterEqual(time.monotonic() - begun, 1)

    def test_leader_of_a_longer_name_is_left_alone(self):
        self.name = "outer/inner"
        self.start_two()
        for flag in ("--status", "--step-down"):
            done = self.ctl("elect", flag, "outer")
            self.assertEqual((done.returncode, done.stdout), (1, ""))
            self.assertIn("belongs to a longer name", done.stderr)
        self.check_still_leads()

    def test_step_down_outlasts_a_rate_limit(self):
        limits = pathlib.Path("limits.json").absolute()
        limits.write_text(json.dumps({"limits": [{"per": "all", "methods": ["KV/Txn"], "requests": "1/s"}]}))
        cluster = self.enterContext(Cluster(Binary.of(SERVER), flags=(f"--rate-limits-file={limits}",)))
        self.environment = self.environment | {"ETCDCTL_ENDPOINTS": cluster.endpoints[0]}
        leader = self.run_command()
        leader.expect("leads")
        self.assertEqual((self.ctl("elect", "--step-down", self.name).returncode, leader.wait(HANG_LIMIT_S)), (0, 5))

    def test_election_without_candidates_is_an_error(self):
        for flag in ("--status", "--step-down"):
            done = self.ctl("elect", flag, self.name)
            self.assertEqual((done.returncode, done.stderr), (1, f'Error: "{self.name}" has no leader: there are no candidates\n'))

    def test_flags_without_effect_are_rejected(self):
        for flags in (["--failover-delay=1"], [FAST, "--failover-delay=6"], ["--health-retries=1"], ["--health-check", ""]):
            self.assertEqual(self.ctl("elect", "run", *flags, self.name, "--", "true").returncode, 128, flags)
