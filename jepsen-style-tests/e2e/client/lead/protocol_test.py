"""Tests the statements of docs/internals/line-protocols.md on `conclavectl candidate`. Tier 2 runs the class Quick."""

import fcntl
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import time
from urllib.parse import unquote_to_bytes

from cluster import HANG_LIMIT_S
from e2e.client.lead.harness import ElectionTest, Program, boot_ms, eventually
from e2e.support.ctl import LONG_TTL_S, is_unlocked, pause
from e2e.support.settings import CTL

# A service that only starts the child, which then talks to the test.
SERVICE = ("bash", "-c", '"$0" "$1" --pid=$$ "${@:2}" <&0 & wait')


class Child(Program):
    answers = True
    deadline = 0
    members = ""

    def step(self):
        """Returns the fields of the next line. Answers a ping, records a deadline, and skips a member list."""
        while (fields := self.read().split(" "))[0] == "members":
            self.members = " ".join(fields)
        if fields[0] == "ping" and self.answers:
            try:
                self.send("pong")
            except BrokenPipeError:
                pass
        if fields[0] == "leading":
            self.token, self.stop_at, self.deadline = map(int, fields[1:4])
            self.fence = fields[4]
        return fields

    def expect(self, kind, skipping=("ping", "leading")):
        limit = time.monotonic() + HANG_LIMIT_S
        while (fields := self.step())[0] != kind:
            assert fields[0] in skipping and time.monotonic() < limit, f"expected {kind}, got {fields}"
        return fields[1:]

    def request(self, line, kind="ok"):
        self.send(line)
        return self.expect(kind)

    def expect_end(self):
        self.expect("ended", skipping=("ping", "leading", "stop"))
        assert (self.read(), self.process.wait(HANG_LIMIT_S)) == ("", 0)


class ProtocolTest(ElectionTest):
    version = 1

    def child(self, *flags, ttl=LONG_TTL_S, wrapper=(), **options):
        command = [*wrapper, CTL, "candidate", *([f"--ttl={ttl}s"] if ttl else []), *flags, "--", self.name]
        child = self.closing(Child(command, self.environment, **options))
        self.assertEqual(child.read(), f"ready {self.version}")
        return child

    def leader(self, *flags, **options):
        child = self.child(*flags, **options)
        child.expect("leading")
        return child

    def await_expiry(self, child):
        """Checks that the leader's key disappears, but not before the last deadline."""
        child.answers = False
        self.await_queue(0)
        gone = boot_ms()
        while child.step() != [""]:
            pass
        self.assertGreaterEqual(gone, child.deadline)


class Quick(ProtocolTest):
    def test_leads_and_hands_over(self):
        self.name = "-dash"
        before = boot_ms()
        first = self.leader()
        self.assertTrue(before < first.stop_at < first.deadline <= boot_ms() + 1000 * LONG_TTL_S)
        self.assertRegex(first.fence, rf"^-dash/[0-9a-f]+@{first.token}$")
        self.assertEqual(os.getsid(first.process.pid), first.process.pid)
        second = self.child("--value=b")
        eventually(lambda: self.queue() == [socket.gethostname().encode(), b"b"])
        first.send("resign\r")
        first.expect_end()
        second.expect("leading")
        self.assertGreater(second.token, first.token)

    def test_uses_a_member_list_only_with_the_same_endpoints(self):
        first = self.leader()
        eventually(lambda: first.request("get 1 k") and first.members)
        gone = f"unix:{self.folder}/gone"
        same, other = (self.child(f"--endpoints={gone}", f"--value={value}") for value in ("same", "other"))
        other.send(first.members)
        self.assertEqual(other.request("get 1 k", "failed")[1], "lost")
        same.send(first.members.replace(self.environment["ETCDCTL_ENDPOINTS"], gone, 1))
        first.send("resign")
        same.expect("leading")
        self.assertEqual(self.queue(), [b"same"])

    def test_requests_and_their_encoding(self):
        child = self.leader()
        raw = "".join(f"%{byte:02x}" if chr(byte) in "% \r\n" else chr(byte) for byte in range(256))
        number, revision = child.request(f"put 18446744073709551615 a%20b {raw}\r")
        self.assertEqual((number, self.values("a b")), ("18446744073709551615", [bytes(range(256))]))
        _, later = child.request("put 0 empty ")
        self.assertEqual(child.request("get 0 empty"), ["0", later, ""])
        _, modified, value = child.request("get 2 a%20b")
        self.assertEqual((modified, unquote_to_bytes(value)), (revision, bytes(range(256))))
        self.assertRegex(value, r"^[!-~]+\Z")
        self.assertGreater(int(child.request("delete 3 a%20b")[1]), int(later))
        self.assertEqual(child.request("get 4 a%20b"), ["4", "0"])
        self.assertEqual(child.request("put 5  v", "failed")[:2], ["5", "rejected"])

    def test_64_requests_wait_in_order_and_further_ones_are_rejected(self):
        child = self.leader()
        child.send(*(f"put {number} counter {number}" for number in range(70)))
        self.assertEqual([child.expect("failed")[:2] for _ in range(6)], [[str(number), "rejected"] for number in range(64, 70)])
        self.assertEqual([int(child.expect("ok")[0]) for _ in range(64)], list(range(64)))
        self.assertEqual(self.values("counter"), [b"63"])

    def test_a_standby_cannot_write_and_leaves_at_once(self):
        self.leader()
        for leave in (lambda child: child.send("resign"), lambda child: child.socket.shutdown(socket.SHUT_WR), lambda child: child.process.terminate()):
            standby = self.child()
            self.await_queue(2)
            self.assertEqual(standby.request("put 1 standby v", "failed")[:2], ["1", "lost"])
            leave(standby)
            standby.expect_end()
            self.await_queue(1)
        self.assertEqual(self.values("standby"), [])

    def test_a_deleted_key_ends_the_term_and_fences_a_write(self):
        child = self.leader()
        pause(child.process)
        child.send("put 1 stale v")
        self.call("kv/deleterange", key=child.fence.split("@")[0])
        child.process.send_signal(signal.SIGCONT)
        child.expect("ended", skipping=("stop", "failed", "ping"))
        self.assertEqual(self.values("stale"), [])

    def test_stop_keeps_the_leadership_until_resign(self):
        def step_down(_):
            self.closing(Program([CTL, "elect", "--step-down", self.name], self.environment, stderr=subprocess.DEVNULL))

        for cause in (lambda child: child.send("watchdog 1"), lambda child: child.process.terminate(), step_down):
            child = self.leader()
            cause(child)
            child.expect("stop")
            child.request("put 1 last v")
            child.send("resign")
            child.expect_end()
            self.assertEqual(self.queue(), [])

    def test_a_malformed_line_keeps_the_lease_until_resign(self):
        for line in ("nonsense", "put 1 k", "get x k", "get 1 %4", "watchdog -1", "put 1 k " + "v" * (8 << 20)):
            child = self.leader()
            self.assertRegex(child.request(line, "error")[0], "malformed|8%20MiB")
            self.assertEqual(len(self.queue()), 1)
            child.send("resign")
            self.assertNotEqual(child.process.wait(HANG_LIMIT_S), 0)
            self.assertEqual(self.queue(), [])

    def test_fast_failover_needs_the_death_and_waits_for_the_delay(self):
        child = self.leader("--fast-failover", "--failover-delay=200ms", wrapper=SERVICE)
        child.socket.shutdown(socket.SHUT_WR)
        child.expect("stop")
        self.assertEqual(len(self.queue()), 1)
        killed = boot_ms()
        child.process.kill()
        self.await_queue(0)
        self.assertGreaterEqual(boot_ms(), killed + 200)

    def test_rejects_invalid_flags_and_never_prompts(self):
        for flags, text in (
            ("--fast-failover", "--pid"),
            (f"--fast-failover --pid={os.getppid()}", "parent"),
            ("--user=app", "password"),
            ("--failover-delay=1s", "--fast-failover"),
        ):
            self.assertIn(text, self.child(*flags.split()).expect("error")[0])

    def test_an_unknown_flag_exits_without_ready(self):
        child = self.closing(Program([CTL, "candidate", "--novel", self.name], self.environment, stderr=subprocess.DEVNULL))
        self.assertEqual((child.read(), child.process.wait(HANG_LIMIT_S)), ("", 1))

    def test_resign_cancels_waiting_requests(self):
        child = self.leader()
        child.send("put 1 cancelled v", "resign")
        self.assertEqual(child.expect("failed")[:2], ["1", "lost"])
        child.expect_end()
        self.assertEqual(self.values("cancelled"), [])

    def test_keeps_no_file_of_the_service_open(self):
        with open(self.folder / "lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.leader(pass_fds=[lock.fileno()])
        self.assertTrue(is_unlocked(lock.name))


class QuickVersion2(ProtocolTest):
    version = 2

    def setUp(self):
        super().setUp()
        records = self.enterContext(tempfile.TemporaryDirectory(prefix="a b", dir="/dev/shm"))
        self.environment |= {"CONCLAVE_ELECTION_PROTOCOL": "2", "CONCLAVE_GRACE_MS": f"{LONG_TTL_S}000", "CONCLAVE_FAILOVER_DIR": records}

    def expect_stop(self, child, cause):
        self.assertEqual(unquote_to_bytes(*child.expect("stop")), cause)
        self.assertEqual(len(self.queue()), 1)
        child.send("resign")
        child.expect_end()

    def test_a_later_service_gets_version_3(self):
        self.environment["CONCLAVE_ELECTION_PROTOCOL"], self.version = "4", 3
        self.child()

    def test_a_step_down_lets_only_a_service_of_version_3_finish(self):
        step_down = [CTL, "elect", "--step-down", self.name]
        child = self.leader()
        request = self.closing(Program(step_down, self.environment, stderr=subprocess.DEVNULL))
        self.expect_stop(child, b"a step-down was requested")
        request.process.wait(HANG_LIMIT_S)
        self.environment["CONCLAVE_ELECTION_PROTOCOL"], self.version = "3", 3
        child = self.leader()
        self.closing(Program(step_down, self.environment, stderr=subprocess.DEVNULL))
        self.assertEqual(child.expect("finish"), ["step-down"])
        child.send("watchdog 1")
        self.expect_stop(child, b"the watchdog expired")

    def test_sigterm_ends_the_child_of_a_dead_service_and_leaves_the_lease(self):
        child = self.leader()
        child.socket.shutdown(socket.SHUT_RDWR)
        child.process.terminate()
        self.assertEqual((child.process.wait(HANG_LIMIT_S), len(self.queue())), (0, 1))

    def test_sigterm_ends_a_campaign_and_lets_a_leader_finish(self):
        leader, standby = self.leader(), self.child()
        standby.process.terminate()
        standby.expect_end()
        leader.process.terminate()
        leader.expect("finish")
        leader.request("put 1 k v")
        leader.send("finishing", "watchdog 1")
        self.expect_stop(leader, b"the watchdog expired")

    def test_finishing_and_sigterm_each_begin_the_grace_period(self):
        self.environment["CONCLAVE_GRACE_MS"] = "200"
        for begin in (lambda child: child.send("finishing"), lambda child: (child.process.terminate(), child.expect("finish"))):
            child, began = self.leader(), boot_ms()
            begin(child)
            self.expect_stop(child, b"the grace period ended")
            self.assertGreaterEqual(boot_ms() - began, 200)

    def test_ignores_the_signals_of_a_reload(self):
        child = self.leader()
        for number in (signal.SIGHUP, signal.SIGQUIT, signal.SIGUSR1):
            child.process.send_signal(number)
            child.request("put 1 k v")

    def test_rejects_an_invalid_grace_period(self):
        for text in ("-1", "30s"):
            self.environment["CONCLAVE_GRACE_MS"] = text
            self.assertIn("CONCLAVE_GRACE_MS", *self.child().expect("error"))

    def test_the_record_has_a_leaders_lease_only_between_mapped_and_resign(self):
        child = self.child("--fast-failover", f"--pid={os.getpid()}")
        record = pathlib.Path(unquote_to_bytes(*child.expect("record")).decode())
        child.expect("leading")
        self.assertFalse(any(record.read_bytes()))
        child.request("mapped\nget 1 k")
        self.assertTrue(any(record.read_bytes()))
        child.send("resign")
        child.expect_end()
        self.assertEqual(list(record.parent.iterdir()), [])


class Slow(ProtocolTest):
    def test_pings_and_renews_with_the_default_ttl(self):
        child = self.leader(ttl=None)
        lease = int(child.fence.split("/")[1].split("@")[0], 16)
        self.assertEqual(self.call("lease/timetolive", ID=lease)["grantedTTL"], "10")
        child.answers = False
        child.expect("ping")
        child.answers, answered = True, boot_ms()
        child.request("pong", "ping")
        self.assertTrue(1000 <= boot_ms() - answered < 2000)
        token, stop_at, deadline = child.token, child.stop_at, child.deadline
        child.expect("leading")
        self.assertTrue(child.token == token and child.stop_at > stop_at and child.deadline > deadline)

    def test_a_silent_leader_is_not_renewed(self):
        child = self.leader("--fast-failover", f"--pid={os.getpid()}", ttl=3)
        silent = boot_ms()
        self.await_expiry(child)
        self.assertLessEqual(child.deadline, silent + 600 + 3000)

    def test_renewals_resume_after_a_short_silence(self):
        child = self.leader(ttl=6)
        time.sleep(2.5)
        child.expect("leading")

    def test_a_silent_standby_leaves_the_queue_until_it_answers(self):
        leader, started = self.leader(), boot_ms()
        standby = self.child(ttl=3)
        self.await_queue(2)
        self.await_queue(1)
        self.assertGreaterEqual(boot_ms(), started + 1500)
        leader.send("resign")
        standby.expect("leading")

    def test_the_lease_lasts_until_the_deadline_without_a_resignation(self):
        for cause in (
            lambda child: child.socket.shutdown(socket.SHUT_RDWR),
            lambda child: child.send("nonsense"),
            lambda child: child.process.terminate(),
            lambda child: child.process.kill(),
        ):
            child = self.leader("--fast-failover", f"--pid={os.getpid()}", ttl=3)
            cause(child)
            self.await_expiry(child)
            child.process.wait(HANG_LIMIT_S)

    def test_a_death_without_fast_failover_revokes_nothing(self):
        child = self.leader(ttl=3, wrapper=("bash", "-c", '"$0" "$@" <&0 & wait'))
        child.process.kill()
        child.socket.shutdown(socket.SHUT_WR)
        self.await_expiry(child)

    def test_pongs_extend_no_deadline_after_a_stop_or_an_error(self):
        for cause, kind in (
            (lambda child: child.send("watchdog 1"), "stop"),
            (lambda child: child.process.terminate(), "stop"),
            (lambda child: child.send("nonsense"), "error"),
        ):
            child = self.leader(ttl=3)
            cause(child)
            child.expect(kind)
            child.expect("", skipping=("ping", "ended"))
            self.assertGreaterEqual(boot_ms(), child.deadline)
            self.await_queue(0)

    def test_the_watchdog_can_be_repeated_and_turned_off(self):
        child = self.leader(ttl=4)
        for _ in range(5):
            child.request("watchdog 1500", "ping")
        child.send("watchdog 0")
        for _ in range(5):
            child.expect("ping")

    def test_a_request_to_a_paused_member_times_out_as_unknown(self):
        self.use_own_cluster()
        child = self.leader("--command-timeout=2s")
        os.kill(self.member.pid, signal.SIGSTOP)
        eventually(lambda: self.member.is_paused())
        sent = boot_ms()
        self.assertEqual(child.request("put 1 k v", "failed")[:2], ["1", "unknown"])
        self.assertLess(boot_ms() - sent, 4000)

    def test_a_line_of_8_mib_is_a_request(self):
        self.assertEqual(self.leader().request("put 1 k ".ljust((8 << 20) - 1, "v"), "failed")[:2], ["1", "rejected"])

    def test_uses_a_context_and_warns_on_the_standard_error(self):
        (self.folder / "conclave").mkdir()
        endpoint = self.environment.pop("ETCDCTL_ENDPOINTS")
        (self.folder / "conclave/contexts.yaml").write_text(f"contexts:\n  test:\n    endpoints: ['{endpoint}']\n")
        with open(self.folder / "errors", "w") as errors:
            self.leader("--context=test", ttl=99.5, stderr=errors)
        self.assertIn("--ttl", (self.folder / "errors").read_text())
