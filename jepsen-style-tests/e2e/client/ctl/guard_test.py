"""The guardian of `elect run` and `lock run`, with real processes and without a store.

    python3 -m e2e ctl_guard [--timing] [unittest's arguments]

conclave-guard-player is the tool's side with a lease of its own. The command and all of its children must
exit when the lease is lost, and not earlier. --timing also checks that they exit before the lease expires, and that
SIGTERM arrives early enough to be handled.
"""

import os
import pathlib
import pty
import re
import select
import signal
import subprocess
import sys
import tempfile
import time
import unittest

from cluster import HANG_LIMIT_S, wait_until
from e2e.support.ctl import LONG_TTL_S, is_unlocked, pause, wait_unlocked
from e2e.support.settings import BIN, TIMING

TTL_MS = 3000
PLAYER = f"{BIN}/conclave-guard-player"
LONG_TTL_MS = 1000 * LONG_TTL_S
NS_PER_MS = 1_000_000
KILL_MARGIN_MS = 500
CUT_OFF, DELETE_KEY = signal.SIGXCPU, signal.SIGXFSZ  # commands for the player

# Appends "NAME NANOSECONDS" to a file, again and again. The second argument says what it does on SIGTERM, the third
# how many children do the same. The file is locked until all of them have exited.
HEART = """
import fcntl, os, signal, sys, time
path, on_term, children = sys.argv[1], sys.argv[2], int(sys.argv[3])
out = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
fcntl.flock(out, fcntl.LOCK_SH)
def say(what):
    os.write(out, f"{what} {time.clock_gettime_ns(time.CLOCK_BOOTTIME)}\\n".encode())
def asked(number, frame):
    say("asked")
    if on_term == "end":
        sys.exit(0)
signal.signal(signal.SIGTERM, asked)
for _ in range(children):
    if os.fork() == 0:
        break
say("started")
while True:
    say("beat")
    time.sleep(0.01)
"""

# Starts processes that ignore SIGTERM and leave the process group in every way, then runs its arguments. They lock the
# same file as HEART, and exit by themselves some time after the hang limit.
ESCAPES = f"""
import fcntl, os, signal, sys, time
out = os.open(sys.argv[4], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
fcntl.flock(out, fcntl.LOCK_SH)
until = time.monotonic() + {HANG_LIMIT_S + 10}
def orphan():
    if os.fork():
        os._exit(0)
def daemon():
    os.setsid()
    orphan()
def chain():
    for _ in range(10):
        os.setsid()
        if os.fork():
            return
def stopped():
    os.setsid()
    if child := os.fork():
        while time.monotonic() < until:
            os.kill(child, signal.SIGSTOP)
            time.sleep(0.01)
        os.kill(child, signal.SIGKILL)
def fork_loop():
    while time.monotonic() < until:
        daemon()
ready, all_ready = os.pipe()
for escape in (os.setpgrp, os.setsid, daemon, chain, stopped, fork_loop):
    if os.fork() == 0:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        os.close(all_ready)
        escape()
        while time.monotonic() < until:
            os.write(out, b"beat %d\\n" % time.clock_gettime_ns(time.CLOCK_BOOTTIME))
            time.sleep(0.05)
        os._exit(0)
os.close(all_ready)
os.read(ready, 1)
os.execv(sys.argv[1], sys.argv[1:])
"""
WITH_ESCAPES = (sys.executable, "-c", ESCAPES)


class Run:
    """The player with the heart as its command."""

    def __init__(self, directory: str, ttl_ms: int = TTL_MS, on_term: str = "end", children: int = 0, wrapper: tuple[str, ...] = ()):
        self._beats = os.path.join(directory, "beats")
        self._lease = os.path.join(directory, "lease")
        heart = [*wrapper, sys.executable, "-c", HEART, self._beats, on_term, str(children)]
        self.process = subprocess.Popen(
            [PLAYER, str(ttl_ms), *heart], env={**os.environ, "PLAYED_LEASE": self._lease}, stdin=subprocess.DEVNULL, start_new_session=True
        )
        wait_until(lambda: self.count("started") == children + 1, HANG_LIMIT_S, "the command to run")

    def _events(self) -> list[tuple[str, int]]:
        if not os.path.exists(self._beats):
            return []
        with open(self._beats, encoding="ascii") as stream:
            pairs = [line.split() for line in stream if line.endswith("\n")]
        return [(what, int(when)) for what, when in pairs]

    def count(self, what: str) -> int:
        return sum(event == what for event, _ in self._events())

    def last(self, what: str) -> int:
        return max((when for event, when in self._events() if event == what), default=0)

    def lease_ends(self) -> list[int]:
        """Returns the expiry of the lease after its grant and after each renewal."""
        with open(self._lease, encoding="ascii") as stream:
            return [int(line) for line in stream if line.endswith("\n")]

    def guardian(self) -> int:
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children", encoding="ascii") as stream:
            return int(stream.read().split()[0])

    def wait_exited(self) -> int:
        """Blocks until all processes of the command have exited, and returns the time at which that was noticed."""
        wait_unlocked(self._beats)
        return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


def is_running(pid: int) -> bool:
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="ascii").rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError:
        return False


def armed_deadline(pid: int) -> int:
    """Returns when the timerfd of the process fires, or 0 if it is not armed. A stall can only make the result earlier."""
    now = time.clock_gettime_ns(time.CLOCK_BOOTTIME)
    for path in pathlib.Path(f"/proc/{pid}/fdinfo").iterdir():
        if match := re.search(r"^it_value: \((\d+), (\d+)\)", path.read_text(encoding="ascii"), re.MULTILINE):
            left = int(match[1]) * 1000 * NS_PER_MS + int(match[2])
            return left and now + left
    return 0


class GuardTest(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory(prefix="conclave-guard-")
        self.addCleanup(directory.cleanup)
        self.directory = directory.name

    def run_heart(self, **how: object) -> Run:
        run = Run(self.directory, **how)
        self.addCleanup(run.process.wait)
        self.addCleanup(run.process.kill)
        return run

    def check_exits(self, run: Run, sigterms: int | None = None) -> int:
        """Waits for the command to exit and returns that time. With --timing, checks that it exited before the lease
        expired, and that it handled `sigterms` signals before it was killed."""
        exited = run.wait_exited()
        if TIMING:
            self.assertLess(run.last("beat"), run.lease_ends()[-1])
            if sigterms is not None:
                self.assertEqual(run.count("asked"), sigterms)
        return exited

    def play(self, *command: str, ttl_ms: int = LONG_TTL_MS, **how: object) -> subprocess.CompletedProcess:
        return subprocess.run([PLAYER, str(ttl_ms), *command], capture_output=True, text=True, timeout=HANG_LIMIT_S, **how)

    # ---- nothing goes wrong ----

    def test_status_is_the_commands(self) -> None:
        self.assertEqual(self.play("sh", "-c", "exit 3").returncode, 3)
        self.assertEqual(self.play("sh", "-c", "kill -KILL $$").returncode, 128 + signal.SIGKILL)
        missing = self.play("/nowhere/to/be/found")
        self.assertEqual(missing.returncode, 127)
        self.assertIn("cannot run /nowhere/to/be/found: No such file", missing.stderr)

    def test_input_output_and_environment_are_the_commands(self) -> None:
        done = self.play("sh", "-c", 'echo "$CONCLAVE_FENCE $(cat)"; echo oh >&2', input="hello")
        self.assertEqual((done.stdout, done.stderr), ("played@7 hello\n", "oh\n"))
        self.assertEqual(self.play("--no-input", "cat", input="hello").stdout, "")

    def test_renewals_postpone_the_end(self) -> None:
        run = self.run_heart(on_term="go on")
        wait_until(lambda: len(run.lease_ends()) >= 3 or run.process.poll() is not None, HANG_LIMIT_S, "two renewals")
        run.process.send_signal(CUT_OFF)
        # On a busy machine the last renewal may reach the guardian too late.
        self.assertGreaterEqual(self.check_exits(run), min(run.lease_ends()[-2:]) - TTL_MS // 3 * NS_PER_MS)

    def timing_short_lease_lasts_while_it_is_renewed(self) -> None:
        self.assertEqual(self.play("sh", "-c", "sleep 4; exit 9", ttl_ms=1500).returncode, 9)

    def test_what_the_command_leaves_behind_ends_with_it(self) -> None:
        heart = [sys.executable, "-c", HEART, os.path.join(self.directory, "beats"), "end", "0"]
        script = '"$@" & while ! [ -s "$4" ]; do sleep 0.05; done; exit 4'
        done = self.play("sh", "-c", script, "sh", *heart, env={**os.environ, "PLAYED_LINGER_MS": "0"})
        self.assertEqual(done.returncode, 4)
        with open(os.path.join(self.directory, "beats"), encoding="ascii") as stream:
            self.assertIn("asked", stream.read().splitlines()[-1])

    def test_log_filter_finishes(self) -> None:
        log = pathlib.Path(self.directory, "log")
        done = self.play(
            "bash",
            "-c",
            'exec > >(text=$(cat); sleep 0.2; echo "$text" >"$0"); echo last; exit 4',
            str(log),
            env={**os.environ, "PLAYED_LINGER_MS": str(LONG_TTL_MS)},
        )
        self.assertEqual((done.returncode, log.read_text(encoding="ascii")), (4, "last\n"))

    def test_daemon_survives_only_a_command_that_exits_by_itself(self) -> None:
        for last, survives in (("exit 0", True), ("kill -KILL $$", False)):
            script = f"echo $(setsid -f sh -c 'echo $$; exec sleep {HANG_LIMIT_S} >&- 2>&-'); {last}"
            daemon = int(self.play("sh", "-c", script, env={**os.environ, "PLAYED_LINGER_MS": "0"}).stdout)
            self.assertEqual(is_running(daemon), survives)
            if survives:
                os.kill(daemon, signal.SIGKILL)

    def start_script(self, script: str, *wrapper: str) -> subprocess.Popen:
        """Starts a shell script, and blocks until it has printed "ready"."""
        process = subprocess.Popen(
            [PLAYER, str(LONG_TTL_MS), *wrapper, "bash", "-c", script], stdout=subprocess.PIPE, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True
        )
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        self.assertEqual(process.stdout.readline(), "ready\n")
        return process

    def test_signals_go_to_the_command(self) -> None:
        for number in (
            signal.SIGINT,
            signal.SIGTERM,
            signal.SIGHUP,
            signal.SIGQUIT,
            signal.SIGUSR1,
            signal.SIGUSR2,
            signal.SIGWINCH,
            signal.SIGALRM,
            signal.SIGRTMIN + 3,
        ):
            for wrapper in ((), ("setsid",)):
                with self.subTest(signal=number, wrapper=wrapper):
                    # The loop starts no process, because bash can lose a SIGINT while it waits for one.
                    script = f"ulimit -c 0; trap 'exit 6' {int(number)}; echo ready; while :; do :; done"
                    process = self.start_script(script, *wrapper)
                    process.send_signal(number)
                    self.assertEqual(process.wait(HANG_LIMIT_S), 6)

    def test_user_signal_does_not_reach_the_children_of_the_command(self) -> None:
        process = self.start_script(
            f"sleep {LONG_TTL_S} & trap 'kill $!; wait $!; exit $?' USR1; "
            "until [ $(cat /proc/$!/comm) = sleep ]; do :; done; echo ready; while :; do sleep 0.01; done"
        )
        process.send_signal(signal.SIGUSR1)
        self.assertEqual(process.wait(HANG_LIMIT_S), 128 + signal.SIGTERM)

    def test_command_inherits_ignored_and_blocked_signals(self) -> None:
        start = ("env", "--ignore-signal=HUP,CHLD,PIPE", "--block-signal=USR2,TERM")
        show = ("env", "--list-signal-handling", "true")
        direct, wrapped = (
            subprocess.run([*start, *wrapper, *show], capture_output=True, text=True, timeout=HANG_LIMIT_S, check=True)
            for wrapper in ((), (PLAYER, str(LONG_TTL_MS)))
        )
        self.assertIn("CHLD", direct.stderr)
        self.assertEqual(wrapped.stderr, direct.stderr)

    def test_socket_activation_names_the_command(self) -> None:
        command = ["sh", "-c", 'LISTEN_PID=$$ exec "$@"', "sh", PLAYER, str(LONG_TTL_MS), "sh", "-c", 'test "$LISTEN_PID" = $$']
        self.assertEqual(subprocess.run(command, timeout=HANG_LIMIT_S).returncode, 0)

    # ---- the hold runs out ----

    def test_deadlines_precede_the_expiry_of_the_lease(self) -> None:
        run = self.run_heart(ttl_ms=LONG_TTL_MS, on_term="go on")
        guardian = run.guardian()
        self.addCleanup(os.killpg, guardian, signal.SIGKILL)
        (expiry,) = run.lease_ends()
        expiry += NS_PER_MS  # the player rounds to milliseconds
        sigterm_by = expiry - LONG_TTL_MS * NS_PER_MS // 3
        self.assertLessEqual(wait_until(lambda: armed_deadline(guardian), HANG_LIMIT_S, "the deadline for SIGTERM"), sigterm_by)
        run.process.kill()
        wait_until(lambda: armed_deadline(guardian) > sigterm_by, HANG_LIMIT_S, "the deadline for SIGKILL")
        self.assertLessEqual(armed_deadline(guardian), expiry - KILL_MARGIN_MS * NS_PER_MS)

    def test_tool_is_killed(self) -> None:
        run = self.run_heart(ttl_ms=LONG_TTL_MS, children=3)
        run.process.kill()
        self.check_exits(run)
        self.assertEqual(run.count("asked"), 4)

    def test_tool_is_killed_and_the_command_will_not_end(self) -> None:
        run = self.run_heart(on_term="go on", children=3)
        run.process.kill()
        exited = self.check_exits(run, sigterms=4)
        self.assertGreaterEqual(exited, run.lease_ends()[0] - KILL_MARGIN_MS * NS_PER_MS)  # it had its time

    def timing_tool_is_killed_with_a_short_lease(self) -> None:
        run = self.run_heart(ttl_ms=1500, on_term="go on", children=1)
        run.process.kill()
        self.check_exits(run)

    def test_tool_is_stopped_for_longer_than_the_lease(self) -> None:
        run = self.run_heart(on_term="go on")
        pause(run.process)
        self.check_exits(run, sigterms=1)
        run.process.send_signal(signal.SIGCONT)
        self.assertEqual(run.process.wait(HANG_LIMIT_S), 5)

    def test_store_is_out_of_reach(self) -> None:
        run = self.run_heart()
        run.process.send_signal(CUT_OFF)
        self.assertEqual(run.process.wait(HANG_LIMIT_S), 5)
        exited = self.check_exits(run, sigterms=1)
        self.assertGreaterEqual(run.last("asked") or exited, run.lease_ends()[0] - TTL_MS // 3 * NS_PER_MS)

    def test_key_is_deleted(self) -> None:
        run = self.run_heart(ttl_ms=LONG_TTL_MS, on_term="go on")
        run.process.send_signal(DELETE_KEY)
        self.assertEqual(run.process.wait(HANG_LIMIT_S), 5)
        self.check_exits(run, sigterms=1)

    def test_guardian_is_killed(self) -> None:
        run = self.run_heart(ttl_ms=LONG_TTL_MS, on_term="go on", children=2)
        os.kill(run.guardian(), signal.SIGKILL)
        self.assertEqual(run.process.wait(HANG_LIMIT_S), 128 + signal.SIGKILL)
        self.check_exits(run)

    def test_command_and_guardian_are_stopped(self) -> None:
        run = self.run_heart(on_term="go on")
        os.killpg(run.guardian(), signal.SIGSTOP)
        run.process.send_signal(CUT_OFF)
        self.assertEqual(run.process.wait(HANG_LIMIT_S), 5)
        self.check_exits(run)

    # ---- processes leave the command's group ----

    def test_sigterm_reaches_other_groups_and_sessions(self) -> None:
        run = self.run_heart(ttl_ms=LONG_TTL_MS, children=2, wrapper=("timeout", "1h", "setsid", "--fork", "--wait"))
        run.process.kill()
        self.check_exits(run)
        self.assertGreaterEqual(run.count("asked"), 3)

    def test_escaped_processes_are_killed_after_the_tool_was_killed(self) -> None:
        run = self.run_heart(wrapper=WITH_ESCAPES)
        run.process.kill()
        self.check_exits(run)

    def test_escaped_processes_are_gone_when_the_tool_exits(self) -> None:
        run = self.run_heart(ttl_ms=LONG_TTL_MS, wrapper=WITH_ESCAPES)
        run.process.send_signal(DELETE_KEY)
        self.assertEqual(run.process.wait(HANG_LIMIT_S), 5)
        self.assertTrue(is_unlocked(os.path.join(self.directory, "beats")))

    def test_escaped_processes_are_killed_after_the_guardian_was_killed(self) -> None:
        run = self.run_heart(ttl_ms=LONG_TTL_MS, wrapper=WITH_ESCAPES)
        os.kill(run.guardian(), signal.SIGKILL)
        self.assertEqual(run.process.wait(HANG_LIMIT_S), 128 + signal.SIGKILL)
        self.assertTrue(is_unlocked(os.path.join(self.directory, "beats")))

    def timing_escaped_processes_are_killed_while_the_guardian_is_stopped(self) -> None:
        run = self.run_heart(wrapper=WITH_ESCAPES)
        os.killpg(run.guardian(), signal.SIGSTOP)
        run.process.send_signal(CUT_OFF)
        self.check_exits(run)

    def test_children_that_the_tool_inherited_are_not_killed(self) -> None:
        script = f'sleep {HANG_LIMIT_S} >&- & echo $!; exec "$0" {LONG_TTL_MS} sh -c "kill -KILL 0"'
        done = subprocess.run(["sh", "-c", script, PLAYER], stdout=subprocess.PIPE, timeout=HANG_LIMIT_S)
        self.assertEqual(done.returncode, 128 + signal.SIGKILL)
        self.assertTrue(is_running(int(done.stdout)))
        os.kill(int(done.stdout), signal.SIGKILL)


class Shell:
    """An interactive bash on a terminal of its own."""

    def __init__(self) -> None:
        self.pid, self._terminal = pty.fork()
        if self.pid == 0:
            os.environ.update(PS1="ready$ ", TERM="dumb", PLAYER=PLAYER)
            os.execvp("bash", ["bash", "--norc", "--noprofile", "--noediting", "-i"])
        self._seen = ""
        self.expect(r"ready\$ ")

    def type(self, text: str) -> None:
        os.write(self._terminal, text.encode())

    def expect(self, pattern: str) -> str:
        """Reads up to the first match, and returns what came before and with it."""
        deadline = time.monotonic() + HANG_LIMIT_S
        while not (match := re.search(pattern, self._seen)):
            readable = select.select([self._terminal], [], [], max(0, deadline - time.monotonic()))[0]
            if not readable:
                raise TimeoutError(f"no {pattern!r} on the terminal but {self._seen!r}")
            self._seen += os.read(self._terminal, 65536).decode(errors="replace")
        found, self._seen = self._seen[: match.end()], self._seen[match.end() :]
        return found

    def close(self) -> None:
        os.kill(self.pid, signal.SIGKILL)
        os.close(self._terminal)
        os.waitpid(self.pid, 0)


class TerminalTest(unittest.TestCase):
    def setUp(self) -> None:
        self.shell = Shell()
        self.addCleanup(self.shell.close)

    def start_reader(self, prefix: str = "", suffix: str = "") -> None:
        """Starts a command that reads the terminal, and blocks until it has answered a line."""
        self.shell.type(f"{prefix} sed 's/.*/<&>/' {suffix}\nhello\n")
        self.shell.expect("<hello>")

    def test_command_reads_the_terminal_and_ctrl_c_ends_it(self) -> None:
        self.start_reader(f"$PLAYER {LONG_TTL_MS}", '; echo "status=$?"')
        self.shell.type("\x03")
        self.shell.expect("status=130")
        self.shell.expect(r"ready\$ ")

    def test_ctrl_c_reaches_a_command_in_its_own_group(self) -> None:
        self.shell.type(f"$PLAYER {LONG_TTL_MS} timeout 1h sh -c 'echo be''gun; exec sleep {LONG_TTL_S}'; echo \"status=$?\"\n")
        self.shell.expect("begun")
        self.shell.type("\x03")
        self.shell.expect("status=130")

    def test_interactive_program(self) -> None:
        self.shell.type(f"$PLAYER {LONG_TTL_MS} env PS1='inn''er> ' bash --norc --noprofile --noediting -i\n")
        self.shell.expect(r"inner> ")
        self.start_reader()  # a job of the inner shell's own
        self.shell.type("\x03")
        self.shell.expect(r"inner> ")
        self.shell.type("exit 3\n")
        self.shell.expect(r"ready\$ ")
        self.shell.type('echo "status=$?"\n')
        self.shell.expect("status=3")

    def test_ctrl_z_and_fg(self) -> None:
        self.shell.type(f"$PLAYER {LONG_TTL_MS} sh -c 'echo begun; read line; echo \"<$line>\"'\n")
        self.shell.expect("begun\r\n")
        self.shell.type("\x1a")
        self.shell.expect("Stopped")
        self.shell.expect(r"ready\$ ")
        self.shell.type("echo sh''ell\n")  # the terminal is the shell's again
        self.shell.expect("shell\r\n")
        self.shell.type("fg\n")
        self.shell.expect("fg\r\n.*\n")
        self.shell.type("again\n")
        self.shell.expect("<again>")
        self.shell.expect(r"ready\$ ")

    def test_stopped_command_ends_with_its_lease(self) -> None:
        self.start_reader(f"$PLAYER {TTL_MS}")
        self.shell.type("\x1a")
        self.shell.expect("Stopped")
        time.sleep(TTL_MS / 1000)  # the stopped player cannot renew, so this expires the lease
        self.shell.type('fg; echo "status=$?"\n')
        self.shell.expect("status=5")

    def test_terminal_in_a_pipeline(self) -> None:
        # The terminal stays with the pipeline until the command wants it.
        self.shell.type(f"$PLAYER {LONG_TTL_MS} sh -c 'echo begun >/dev/tty; read line </dev/tty; echo \"<$line>\"' | cat\n")
        self.shell.expect("begun\r\n")
        self.shell.type("mine\n")
        self.shell.expect("<mine>")
        self.shell.expect(r"ready\$ ")
