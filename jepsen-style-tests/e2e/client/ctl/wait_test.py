"""How `lock run` and `elect run` wait: time limits, --hold-at-least, messages, and what the command inherits.

python3 -m e2e ctl_wait [unittest's arguments]
"""

import re
import signal
import sys
import time

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from cluster.ports import reserve_ports
from e2e.support.ctl import LONG_TTL_S, Started, ToolTest, tool_environment
from e2e.support.settings import CTL, SERVER

LONG_TTL = f"--ttl={LONG_TTL_S}"
NOT_ACQUIRED = 75
LONG_AGO = "1970-01-02T00:00:00Z"
ECHO = ("--", "echo", "ran")
ON_TERMINAL = (sys.executable, "-c", "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))")


class WaitTest(ToolTest):
    @classmethod
    def setUpClass(cls) -> None:
        cluster = cls.enterClassContext(Cluster(Binary.of(SERVER)))
        cls.environment = tool_environment() | {"ETCDCTL_ENDPOINTS": cluster.endpoints[0]}

    def outcome(self, how: str, *arguments: str) -> tuple[int, str]:
        done = self.ctl(how, "run", LONG_TTL, *arguments)
        return done.returncode, done.stdout + done.stderr

    def hold(self, name: str, *flags: str, how: str = "lock") -> Started:
        holder = self.start(how, "run", LONG_TTL, *flags, name, "--", "sh", "-c", f"echo holds; exec sleep {LONG_TTL_S}")
        holder.expect("holds")
        return holder

    def keys(self, name: str) -> list[str]:
        return self.ctl("get", "--prefix", name + "/", "--keys-only").stdout.split()

    def wait_for_keys(self, name: str, count: int) -> None:
        wait_until(lambda: len(self.keys(name)) == count, HANG_LIMIT_S, f"{count} keys under {name}")

    def test_free_lock_is_acquired_however_short_the_limit(self) -> None:
        for how, limit in (("lock", "--try"), ("lock", "--wait=1ns"), ("elect", "--wait=0")):
            self.assertEqual(self.outcome(how, limit, "free", *ECHO), (0, "ran\n"))

    def test_gives_up_silently_if_the_lock_is_held(self) -> None:
        self.hold("held")
        self.assertEqual(self.outcome("lock", "--try", "held", *ECHO), (NOT_ACQUIRED, ""))
        self.assertEqual(self.outcome("lock", "--try", "-E", "0", "held", *ECHO), (0, ""))
        for how in ("lock", "elect"):
            begun = time.monotonic()
            self.assertEqual(self.outcome(how, "--wait", "200ms", "held", *ECHO), (NOT_ACQUIRED, ""))
            self.assertGreaterEqual(time.monotonic() - begun, 0.2)
        self.wait_for_keys("held", 1)

    def test_waiter_under_nohup_survives_signals_and_runs(self) -> None:
        holder = self.hold("nohup")
        waiter = self.start("lock", "run", LONG_TTL, "--wait=1h", "nohup", *ECHO, wrapper=("env", "--ignore-signal=HUP,CHLD"))
        self.wait_for_keys("nohup", 2)
        waiter.send_signal(signal.SIGHUP)
        waiter.send_signal(signal.SIGWINCH)
        holder.terminate()
        self.assertEqual((waiter.wait(HANG_LIMIT_S), waiter.output()), (0, "ran\n"))

    def test_command_gets_exactly_the_callers_descriptors(self) -> None:
        caller = ("sh", "-c", 'exec "$@" 3</dev/null 7</dev/null <&-', "sh")
        done = self.ctl("lock", "run", LONG_TTL, "fds", "--", "sh", "-c", "ls /proc/$$/fd; true", wrapper=caller)
        self.assertEqual(done.stdout.split(), ["1", "2", "3", "7"])

    def test_hold_at_least_outlasts_a_quick_or_failed_command(self) -> None:
        flags = ("--try", "--hold-at-least=1h", "once")
        self.assertEqual(self.outcome("lock", *flags, "--", "false"), (1, ""))
        self.assertEqual(self.outcome("lock", *flags, *ECHO), (NOT_ACQUIRED, ""))
        lease = re.search(r'"Lease" : (\d+)', self.ctl("get", "once/hold-at-least", "-w", "fields").stdout)[1]
        self.assertIn("TTL(3600s)", self.ctl("lease", "timetolive", f"{int(lease):x}").stdout)

    def test_hold_at_least_stops_a_waiter_that_queued_earlier(self) -> None:
        holder = self.hold("queued")
        first = self.start("lock", "run", LONG_TTL, "--hold-at-least=1h", "queued", *ECHO)
        self.wait_for_keys("queued", 2)
        second = self.start("lock", "run", LONG_TTL, "queued", *ECHO)
        self.wait_for_keys("queued", 3)
        before = set(self.keys("queued"))
        holder.terminate()
        self.assertEqual(first.wait(HANG_LIMIT_S), 0)
        wait_until(lambda: len(set(self.keys("queued")) - before) == 2 or second.poll() is not None, HANG_LIMIT_S, "a new key")
        self.assertEqual(second.output(), "")
        self.ctl("del", "queued/hold-at-least")
        self.assertEqual((second.wait(HANG_LIMIT_S), second.output()), (0, "ran\n"))

    def test_hold_at_least_outlasts_a_killed_tool(self) -> None:
        self.hold("killed", "--hold-at-least=1h").kill()
        self.ctl("lease", "revoke", self.keys("killed")[0].removeprefix("killed/"))  # as if it had expired
        self.assertEqual(self.keys("killed"), ["killed/hold-at-least"])
        self.assertEqual(self.outcome("lock", "--try", "killed", *ECHO), (NOT_ACQUIRED, ""))

    def reserve(self, name: str, changes: dict[int, str]) -> str:
        """Reserves the lock for an hour, replaces words of "HOST until TIME boot ID UPTIME", and returns the lease."""
        self.assertEqual(self.outcome("lock", "--hold-at-least=1h", name, "--", "true"), (0, ""))
        key, *words = self.ctl("get", f"{name}/hold-at-least").stdout.split()
        self.ctl("put", "--ignore-lease", key, " ".join(changes.get(i, word) for i, word in enumerate(words)))
        return format(int(re.search(r'"Lease" : (\d+)', self.ctl("get", key, "-w", "fields").stdout)[1]), "x")

    def test_ended_reservation_does_not_wait_for_its_extended_lease(self) -> None:
        for limit in ("--try", "--wait=1ms", "--wait=1h"):
            lease = self.reserve("ended", {2: LONG_AGO, 5: "0"})
            self.assertRegex(lease, "713e70$", "a timer lease")
            self.assertEqual(self.outcome("lock", limit, "ended", *ECHO), (0, "ran\n"))
            self.assertIn("TTL(3600s)", self.ctl("lease", "timetolive", lease).stdout)

    def test_reservation_stays_without_proof_of_its_end(self) -> None:
        cases = {"clock-was-set": {2: LONG_AGO}, "other-machine": {2: LONG_AGO, 4: "other", 5: "0"}, "container": {5: "0"}}
        for name, changes in cases.items():
            self.reserve(name, changes)
            status, text = self.outcome("lock", "--try", name, *ECHO)
            self.assertEqual((status, f"should have expired at {LONG_AGO}" in text), (NOT_ACQUIRED, 2 in changes), name)

    def test_simultaneous_tries_run_the_command_once(self) -> None:
        for number, limit in enumerate(("--try", "--wait=1ms") * 3):
            tools = [self.start("lock", "run", LONG_TTL, limit, "--hold-at-least=1h", f"cron{number}", *ECHO) for _ in range(3)]
            self.assertEqual(sorted(tool.wait(HANG_LIMIT_S) for tool in tools), [0, NOT_ACQUIRED, NOT_ACQUIRED])

    def test_stray_key_is_reported_with_escapes(self) -> None:
        self.ctl("put", "stray/\x1b[2J", "17")
        waiter = self.start("elect", "run", LONG_TTL, "stray", *ECHO)
        message = r'the key "stray/\x1b[2J" has no lease'
        for limit in ("--try", "--wait=1ms"):
            status, text = self.outcome("lock", limit, "stray", *ECHO)
            self.assertEqual(status, 1)
            self.assertIn(message, text)
        waiter.expect(message)
        self.ctl("del", "stray/\x1b[2J")
        waiter.expect("ran\n")

    def test_holder_of_a_longer_name_is_no_ordinary_conflict(self) -> None:
        self.hold("outer/inner")
        for limit in ("--try", "--wait=1ms"):
            status, text = self.outcome("lock", limit, "-E", "0", "outer", *ECHO)
            self.assertEqual(status, 1)
            self.assertIn("belongs to another name", text)

    def test_holder_is_named_on_a_terminal(self) -> None:
        self.hold("named", "--value=host\x1b7", how="elect")
        expected = rf'held by "{self.keys("named")[0]}" ("host\x1b7")'
        waiter = self.start("elect", "run", LONG_TTL, "named", *ECHO, wrapper=ON_TERMINAL)
        self.assertIn(expected, self.ctl("lock", "run", LONG_TTL, "--try", "named", *ECHO, wrapper=ON_TERMINAL).stdout)
        waiter.expect(expected)

    def test_unreachable_cluster_is_reported_and_is_no_conflict(self) -> None:
        endpoint = f"127.0.0.1:{reserve_ports(1)[0].number}"
        flags = (f"--endpoints={endpoint}", "--command-timeout=100ms", "-E", "0", "away", *ECHO)
        waiter = self.start("lock", "run", *flags)
        for limit in ("--try", "--wait=1ms"):
            status, text = self.outcome("lock", limit, *flags)
            self.assertEqual(status, 2)
            self.assertIn(f"no answer from {endpoint}", text)
        waiter.expect(f"no answer from {endpoint}")

    def test_durations(self) -> None:
        show = ("ttl", "--", "sh", "-c", '"$0" lease timetolive "${ETCD_LOCK_KEY#*/}"', CTL)
        for ttl in ("90", "90s", "1m30s", "89.5"):
            self.assertIn("TTL(90s)", self.ctl("lock", "run", "--ttl", ttl, *show).stdout)
        for flags, status in (
            ("--ttl=0", 128),
            ("--wait=-1", 128),
            ("--hold-at-least=-1s", 128),
            ("--try --wait=1", 128),
            ("-E 256", 128),
            ("--wait=soon", 1),
            ("--wait=", 1),
            ("--ttl=99999999999999999999", 1),
        ):
            done = self.ctl("lock", "run", *flags.split(), "bad", *ECHO)
            self.assertEqual((done.returncode, done.stdout), (status, ""), flags)
