"""What conclavectl does for people, on real terminals and with real servers: completion, contexts, escaping, progress and `top`.

    python3 -m e2e ctl_terminal [--timing] [unittest's arguments]

It needs bash, zsh, fish and etcd. Completion and `top` stop waiting for a member after about a second. Without --timing
the tests ask again when that happens. With --timing the first answer counts, and completion must keep its time limit.
"""

import codecs
import fcntl
import json
import os
import pty
import re
import select
import shlex
import shutil
import signal
import stat
import struct
import subprocess
import tempfile
import termios
import threading
import time
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from cluster.ports import reserve_ports
from e2e.support import rpc
from e2e.support.backup_agent import Agent, backup_environment
from e2e.support.ctl import LONG_TTL_S, tool_environment
from e2e.support.s3_mock import Mock
from e2e.support.settings import BIN, CTL, SERVER, TIMING

UNUSED_ENDPOINT = f"127.0.0.1:{reserve_ports(1)[0].number}"
COMPLETION_LIMIT_S = 1.2  # conclavectl completion --help
PROCESS_START_S = 0.1  # the limit counts from main()

# Stands in for conclavectl on the shells' PATH. Completion prints no candidates when its 0.7 s for a call to the store are
# over. Only an empty answer that took this long is repeated, so a wrong answer still fails the test.
UNHURRIED_TOOL = """#!/bin/bash
[ "$1" = __complete ] || exec {ctl} "$@"
while
  begin=${{EPOCHREALTIME/./}}
  answer=$({ctl} "$@")
  [ -z "$answer" ] && (( ${{EPOCHREALTIME/./}} - begin >= 700000 && SECONDS < {limit_s} ))
do :; done
printf '%s\\n' "$answer"
"""

# Keys, and what of them somebody types before the tab. None may run anything, or be taken for a flag.
KEYS = {
    "plain/one": "plain/o",
    "plain/two": "plain/t",
    "with space/a b": "with",
    "single'quote": "single",
    'double"quote': "double",
    "dollar$(touch RAN)": "dol",
    "backtick`touch RAN`": "backt",
    "semi;touch RAN;": "semi",
    "glob*?[a]{b,c}": "glob",
    "bang!!x": "bang",
    "colon:a=b": "colon",
    "über/straße": "über/s",
}
HIDDEN = ["-dash", "bell\a", "title\x1b]0;gotcha\a", "line\nbreak"]

CLUSTER: Cluster


def setUpModule() -> None:  # noqa: N802, unittest's name
    global CLUSTER
    CLUSTER = Cluster(Binary.of(SERVER), 3)
    CLUSTER.__enter__()


def tearDownModule() -> None:  # noqa: N802, unittest's name
    CLUSTER.__exit__(None, None, None)


class Terminal:
    """A program on a terminal of its own."""

    def __init__(self, command: list[str], directory: str, environment: dict[str, str], columns: int = 200):
        self.pid, self._terminal = pty.fork()
        if self.pid == 0:
            os.chdir(directory)
            os.execvpe(command[0], command, environment)
        self.resize(columns, 24)
        self.seen = ""
        self._decoder = codecs.getincrementaldecoder("utf-8")(errors="replace")

    def resize(self, columns: int, rows: int) -> None:
        fcntl.ioctl(self._terminal, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))

    def type(self, text: str) -> None:
        os.write(self._terminal, text.encode())

    def read(self, patience_s: float) -> bool:
        """Whether there was anything."""
        if not select.select([self._terminal], [], [], patience_s)[0]:
            return False
        try:
            self.seen += self._decoder.decode(os.read(self._terminal, 65536))
        except OSError:  # its last process has ended
            return False
        return True

    def expect(self, pattern: str) -> str:
        """Reads up to the first match, and returns what came before and with it."""
        deadline = time.monotonic() + HANG_LIMIT_S
        while not (match := re.search(pattern, self.seen)):
            if time.monotonic() > deadline or not self.read(max(0, deadline - time.monotonic())):
                raise TimeoutError(f"no {pattern!r} on the terminal but {self.seen!r}")
        found, self.seen = self.seen[: match.end()], self.seen[match.end() :]
        return found

    def close(self) -> None:
        try:
            os.kill(self.pid, signal.SIGKILL)
            os.waitpid(self.pid, 0)
        except (ChildProcessError, ProcessLookupError):
            pass
        os.close(self._terminal)


class TerminalTest(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory(prefix="conclave-terminal-")
        self.addCleanup(directory.cleanup)
        self.directory = directory.name
        self.environment = tool_environment()
        self.environment.pop("NO_COLOR", None)
        self.environment.update(
            ETCDCTL_ENDPOINTS=",".join(CLUSTER.endpoints),
            TERM="xterm",
            HOME=self.directory,
            LANG="C.UTF-8",
            LC_ALL="C.UTF-8",
            XDG_CONFIG_HOME=self.directory,
            PATH=":".join([BIN, self.directory, os.environ["PATH"]]),
        )

    def start(self, *command: str, columns: int = 200) -> Terminal:
        self.assertIsNotNone(shutil.which(command[0]), f"{command[0]} is not installed: run scripts/install-deps --ci")
        terminal = Terminal(list(command), self.directory, self.environment, columns)
        self.addCleanup(terminal.close)
        return terminal

    def ctl(self, *arguments: str) -> subprocess.CompletedProcess:
        return subprocess.run(
            [CTL, *arguments], env=self.environment, text=True, capture_output=True, timeout=HANG_LIMIT_S, stdin=subprocess.DEVNULL, cwd=self.directory
        )

    def write_contexts(self, text: str) -> str:
        path = os.path.join(self.directory, "conclave", "contexts.yaml")
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as stream:
            stream.write(text)
        return path


class CompletionTest(TerminalTest):
    def setUp(self) -> None:
        super().setUp()
        for number, key in enumerate([*KEYS, *HIDDEN]):
            self.assertEqual(self.ctl("put", "--", key, f"value{number}").stdout, "OK\n")
        self.completer = CTL
        if not TIMING:
            folder = os.path.join(self.directory, "bin")
            os.mkdir(folder)
            self.completer = os.path.join(folder, "conclavectl")
            with open(self.completer, "w", encoding="utf-8") as stream:
                stream.write(UNHURRIED_TOOL.format(ctl=shlex.quote(CTL), limit_s=HANG_LIMIT_S))
            os.chmod(self.completer, 0o700)
            self.environment["PATH"] = f"{folder}:{self.environment['PATH']}"

    def complete_in(self, shell: Terminal, typed: str, *arguments: str) -> None:
        """A tab and Enter behind `typed` give conclavectl these arguments. In the shells it is a function that prints
        them; the scripts of completion call the program."""
        shell.type(typed + "\t\r")
        shell.expect(re.escape("".join(f"<{argument}>" for argument in arguments) + "\r\n"))

    def check(self, shell: Terminal) -> None:
        for key, begin in KEYS.items():
            self.complete_in(shell, f"conclavectl get {begin}", "get", key)
        self.complete_in(shell, "conclavectl endpoint hea", "endpoint", "health")
        self.complete_in(shell, "conclavectl get --order DES", "get", "--order", "DESCEND")
        self.complete_in(shell, "conclavectl get --order=DES", "get", "--order=DESCEND")
        self.complete_in(shell, "conclavectl --cacert plainf", "--cacert", "plainfile")
        self.complete_in(shell, "conclavectl context use prod", "context", "use", "production")
        self.complete_in(shell, "conclavectl lock run a -- frobni", "lock", "run", "a", "--", "frobnicate")
        shell.type("conclavectl get \t\t")
        listing = shell.expect("semi")
        shell.type("\x15conclavectl listed\r")
        listing += shell.expect("<listed>\r\n")
        self.assertNotRegex(listing, "gotcha|-dash|bell")
        self.assertFalse(os.path.exists(os.path.join(self.directory, "RAN")))

    def prepare(self) -> None:
        self.write_contexts("contexts: {production: {endpoints: a}, other: {endpoints: b}}\n")
        for name in ("plainfile", "frobnicate"):
            with open(os.path.join(self.directory, name), "w", encoding="ascii"):
                pass
        os.chmod(os.path.join(self.directory, "frobnicate"), 0o700)

    def test_bash(self) -> None:
        self.prepare()
        shell = self.start("bash", "--norc", "--noprofile", "-i")
        shell.type(
            "bind 'set enable-bracketed-paste off'; source <(conclavectl completion bash); conclavectl() { printf '<%s>' \"$@\"; echo; }; echo so''urced\n"
        )
        shell.expect("sourced\r")
        self.check(shell)
        # Within quotes that somebody has opened.
        for quote in "'\"":
            for key, begin in KEYS.items():
                self.complete_in(shell, f"conclavectl get {quote}{begin}", "get", key)
        self.assertFalse(os.path.exists(os.path.join(self.directory, "RAN")))

    def test_zsh(self) -> None:
        self.prepare()
        shell = self.start("zsh", "-f", "-i")
        shell.type(
            "unsetopt prompt_sp; autoload -Uz compinit; compinit -u -D; source <(conclavectl completion zsh); "
            "conclavectl() { printf '<%s>' \"$@\"; echo }; echo so''urced\n"
        )
        shell.expect("sourced\r")
        self.check(shell)

    def test_fish(self) -> None:
        self.prepare()
        shell = self.start("fish", "--no-config", "-i")
        shell.type("conclavectl completion fish | source; function conclavectl; printf '<%s>' $argv; echo; end; echo so''urced\r")
        shell.expect("sourced\r")
        self.check(shell)

    def complete(self, line: str) -> list[str]:
        return subprocess.run(
            [self.completer, "__complete", "fish", line], env=self.environment, text=True, check=True, stdout=subprocess.PIPE, timeout=HANG_LIMIT_S
        ).stdout.splitlines()

    def test_names_of_the_store(self) -> None:
        self.ctl("put", "config/checkout", "{}")
        self.ctl("put", "config/checkout@eu", "{}")
        lock = subprocess.Popen([CTL, "lock", "run", f"--ttl={LONG_TTL_S}", "jobs/backup", "--", "sleep", "1000"], env=self.environment)
        self.addCleanup(lock.wait)
        self.addCleanup(lock.terminate)
        wait_until(lambda: "jobs/backup\t" in self.complete("conclavectl lock "), HANG_LIMIT_S, "the lock")
        self.assertIn("jobs/backup\t", self.complete("conclavectl elect run jo"))
        lease = self.complete("conclavectl lease revoke ")[1]
        self.assertRegex(lease, r"^[0-9a-f]{16}\t\d+ s left: jobs/backup/")

    def test_many_keys_take_no_time(self) -> None:
        for folder in range(5):
            puts = "".join(f'put many/f{folder}/{key} ""\n' for key in range(100))
            self.ctl("put", f"many/f{folder}/", "")
            for line in puts.splitlines()[:3]:
                self.ctl("put", line.split()[1], "v")
        self.assertEqual(self.complete("conclavectl get many/"), ["", *(f"many/f{folder}/\t" for folder in range(5))])

    def check_gives_up_silently(self, line: str) -> None:
        begin = time.monotonic()
        done = self.ctl("__complete", "bash", line, "a")
        took_s = time.monotonic() - begin
        self.assertEqual((done.returncode, done.stdout.strip(), done.stderr), (0, "", ""))
        if TIMING:
            self.assertLess(took_s, COMPLETION_LIMIT_S + PROCESS_START_S)

    def test_silent_and_quick_without_a_store(self) -> None:
        self.check_gives_up_silently(f"conclavectl --endpoints {UNUSED_ENDPOINT} get a")
        self.write_contexts(f"current: a\ncontexts:\n  a:\n    endpoints: {UNUSED_ENDPOINT}\n    user: u\n    password_command: sleep {2 * HANG_LIMIT_S}\n")
        del self.environment["ETCDCTL_ENDPOINTS"]
        self.check_gives_up_silently("conclavectl get a")


class ContextTest(TerminalTest):
    def test_use_and_show(self) -> None:
        path = self.write_contexts(
            f"# mine\ncontexts:\n  test:\n    endpoints: {CLUSTER.endpoints[0]}\n"
            "    user: ann\n    password_command: echo hunter2\n"
            f"  plain:\n    endpoints: [{', '.join(CLUSTER.endpoints)}]\n"
        )
        with open(path, encoding="utf-8") as stream:
            before = stream.read()
        self.assertEqual(self.ctl("context", "use", "plain").stdout, "Now in use: plain\n")
        with open(path, encoding="utf-8") as stream:
            self.assertEqual(stream.read(), before + "current: plain\n")
        self.assertEqual(stat.S_IMODE(os.stat(path).st_mode), 0o600)
        self.assertEqual(os.listdir(os.path.dirname(path)), ["contexts.yaml"])
        del self.environment["ETCDCTL_ENDPOINTS"]
        self.assertEqual(self.ctl("put", "by-context", "yes").stdout, "OK\n")
        for arguments in (["context", "show", "test"], ["context", "show", "test", "-w", "json"], ["context", "list"], ["context", "list", "-w", "json"]):
            done = self.ctl(*arguments)
            self.assertEqual(done.returncode, 0)
            self.assertIn("test", done.stdout)
            self.assertNotIn("hunter2", done.stdout + done.stderr)
        missing = self.ctl("context", "use", "other")
        self.assertEqual((missing.returncode, missing.stderr), (128, 'Error: there is no context "other"\n'))

    def test_password_is_in_no_process_list(self) -> None:
        listed = os.path.join(self.directory, "processes")
        password = f"hunter2-{os.getpid()}"  # the list also has the processes of other tests
        self.write_contexts(
            f"current: a\ncontexts:\n  a:\n    endpoints: {CLUSTER.endpoints[0]}\n    user: ann\n"
            f"    password_command: cat /proc/[0-9]*/cmdline > {listed} 2>/dev/null; echo {password}\n"
        )
        del self.environment["ETCDCTL_ENDPOINTS"]
        self.ctl("get", "a")
        with open(listed, "rb") as stream:
            processes = stream.read()
        self.assertIn(b"conclavectl\0get\0a", processes)
        self.assertNotIn(password.encode(), processes)

    def test_says_what_is_wrong_with_the_file(self) -> None:
        path = self.write_contexts("contexts:\n\ttest:\n")
        done = self.ctl("get", "a")
        self.assertEqual((done.returncode, done.stderr), (3, f"Error: {path}, line 2: it is indented with a tab: YAML wants spaces\n"))
        self.assertEqual(self.ctl("--context=", "put", "a", "b").stdout, "OK\n")
        self.assertEqual(self.ctl("version").returncode, 0)


class EscapeTest(TerminalTest):
    # Window title, colour, carriage return, backspace, DEL, CSI as a C1 control, right-to-left override.
    CONTROLS = "<\x1b]0;t\a\x1b[8m\r\b\x7f\u009b\u202eü>"
    ESCAPED = r"<\x1b]0;t\a\x1b[8m\r\b\x7f\u009b\u202eü>"

    def setUp(self) -> None:
        super().setUp()
        self.environment["NO_COLOR"] = "1"
        self.store = rpc.Connection(CLUSTER.endpoints[0])
        self.addCleanup(self.store.close)

    def shown(self, *arguments: str, until: str | None = None) -> str:
        """Returns what the command writes to a terminal, and checks that it has no control characters or invalid UTF-8."""
        terminal = self.start("sh", "-c", '"$@"; echo THE END', "sh", CTL, *arguments)
        text = terminal.expect(until or "THE END").replace("\r\n", "\n").removesuffix("THE END")
        self.assertNotRegex(text, "[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e\ufffd]", arguments)
        return text

    def test_keys_and_values(self) -> None:
        key, value = f"escape/{self.CONTROLS}\nkey", self.CONTROLS.encode() + b"\x9b\xff\n\tline"
        lease = self.store.call("Lease.LeaseGrant", TTL=LONG_TTL_S).ID
        self.addCleanup(self.store.call, "Lease.LeaseRevoke", ID=lease)
        revision = self.store.call("KV.Put", key=key.encode(), value=value, lease=lease).header.revision
        pair = f"escape/{self.ESCAPED}\\nkey\n{self.ESCAPED}\\x9b\\xff\n\tline\n"
        self.assertEqual(self.shown("get", key), pair)
        self.assertEqual(self.shown("watch", key, f"--rev={revision}", until="line\r\n"), "PUT\n" + pair)
        self.assertIn(self.ESCAPED, self.shown("lease", "timetolive", f"{lease:x}", "--keys"))
        for form in ("fields", "protobuf"):
            self.assertIn(self.ESCAPED, self.shown("get", key, "-w", form))
        piped = subprocess.run([CTL, "get", key], env=self.environment, capture_output=True, timeout=HANG_LIMIT_S)
        self.assertEqual(piped.stdout, key.encode() + b"\n" + value + b"\n")
        self.assertEqual(self.shown("del", key, "--prev-kv"), "1\n" + pair)

    def test_elections(self) -> None:
        self.assertIn(self.ESCAPED, self.shown("elect", "escaped", self.CONTROLS, until="ü>"))
        self.assertIn(self.ESCAPED, self.shown("elect", "--listen", "escaped", until="ü>"))

    def test_users_and_roles(self) -> None:
        name = self.CONTROLS
        self.addCleanup(self.ctl, "role", "delete", name)
        self.addCleanup(self.ctl, "user", "delete", name)
        for command in (
            ["role", "add", name],
            ["role", "grant-permission", name, "read", name],
            ["role", "get", name],
            ["role", "list"],
            ["user", "add", name, "--no-password"],
            ["user", "grant-role", name, name],
            ["user", "get", name, "--detail"],
            ["user", "list"],
        ):
            self.assertIn(self.ESCAPED, self.shown(*command))
        self.assertIn(r"\u009b\u202eü", self.shown("user", "list", "-w", "json"))

    def test_names_stay_on_one_line_and_json_stays_valid(self) -> None:
        name = "a\nb\x7f\U000e0041"
        self.addCleanup(self.ctl, "role", "delete", name)
        self.addCleanup(self.ctl, "user", "delete", name)
        for command in (["role", "add", name], ["user", "add", name, "--no-password"], ["user", "grant-role", name, name], ["user", "get", name, "--detail"]):
            self.assertNotIn("a\nb", self.shown(*command))
        self.assertIn(name, json.loads(self.shown("user", "list", "-w", "json"))["users"])

    def test_member_names(self) -> None:
        def rename(member) -> None:
            member.cluster_flags = [f"--name={self.CONTROLS}", f"--initial-cluster={self.CONTROLS}={member.peer_url}"]

        with Cluster(Binary.of(SERVER), 1, prepare=rename) as cluster:
            self.environment.update(ETCDCTL_ENDPOINTS=cluster.endpoints[0], TERM="dumb")
            self.assertIn(self.ESCAPED, self.shown("member", "list"))
            table = self.shown("member", "list", "-w", "table")
            self.assertIn(self.ESCAPED, table)
            self.assertEqual(len({len(line) for line in table.splitlines()}), 1, table)
            self.assertIn(r"\u009b\u202eü", self.shown("member", "list", "-w", "json"))

    def test_configurations(self) -> None:
        self.store.call("KV.Put", key=b"config/escaped", value=json.dumps({"text": self.CONTROLS}).encode())
        self.addCleanup(self.store.call, "KV.DeleteRange", key=b"config/escaped")
        self.assertIn(r"\u009b\u202eü", self.shown("config", "watch", "escaped", until="}"))

    def test_standard_error(self) -> None:
        self.assertIn(self.ESCAPED, self.shown("config", "publish", self.CONTROLS))
        self.environment["ETCDCTL_UNKNOWN"] = self.CONTROLS
        self.assertIn(self.ESCAPED, self.shown("version"))
        piped = subprocess.run([CTL, "version"], env=self.environment, capture_output=True, timeout=HANG_LIMIT_S)
        self.assertIn(self.CONTROLS.encode(), piped.stderr)


class ProgressTest(TerminalTest):
    ERASED = r"\x1b\[K\r\x1b\[K"

    def test_a_slow_save_shows_its_progress_only_on_a_terminal(self) -> None:
        cluster = self.enterContext(Cluster(Binary.of(SERVER), flags=("--snapshot-send-bytes-per-second=1048576",)))
        self.environment["ETCDCTL_ENDPOINTS"] = cluster.endpoints[0]
        with rpc.Connection(cluster.endpoints[0]) as store:
            for key in range(24):
                store.call("KV.Put", key=b"%d" % key, value=bytes(1 << 17))
        terminal = self.start(CTL, "snapshot", "save", "shown.db")
        self.assertEqual(self.ctl("snapshot", "save", "piped.db").stderr, "")
        terminal.expect(r"\rsaving the snapshot: \d+% of 3\.\d MB, [\d.]+ MB/s, about .* left")
        terminal.expect(self.ERASED + "Snapshot saved at shown.db")

    def test_quick_commands_show_none(self) -> None:
        self.environment["ETCDCTL_ENDPOINTS"] = CLUSTER.endpoints[0]
        for command, result in (("save", "Snapshot saved"), ("restore", "Restored member")):
            began = time.monotonic()
            seen = self.start(CTL, "snapshot", command, "quick.db").expect(result)
            self.assertTrue("\x1b" not in seen or time.monotonic() - began >= 1, seen)

    def test_a_slow_restore_shows_its_progress_only_on_a_terminal(self) -> None:
        self.ctl(f"--endpoints={CLUSTER.endpoints[0]}", "snapshot", "save", "saved.db").check_returncode()
        os.mkfifo(f"{self.directory}/input")

        def feed() -> None:
            # This blocks until the restore has opened its input.
            with open(f"{self.directory}/input", "wb") as pipe, open(f"{self.directory}/saved.db", "rb") as saved:
                time.sleep(1.1)
                shutil.copyfileobj(saved, pipe)

        terminal = self.start(CTL, "snapshot", "restore", "input", "--data-dir=shown")
        feed()
        terminal.expect(r"\rrestoring the snapshot")
        terminal.expect(f"(?s){self.ERASED}.*\nRestored member")
        threading.Thread(target=feed, daemon=True).start()
        self.assertRegex(self.ctl("snapshot", "restore", "input", "--data-dir=piped").stderr, r"^The new cluster has the ID \w+\n$")

    def test_a_slow_restore_of_a_backup_shows_its_progress_only_on_a_terminal(self) -> None:
        s3 = self.enterContext(Mock())
        with Agent("s3://bucket/a", CLUSTER.endpoints, environment=s3.environment) as agent:
            agent.wait_above("verified_timestamp_seconds")
        s3.fault = lambda request: time.sleep(1.1) if "/parts/" in request.path else None
        self.environment = backup_environment(s3.environment) | {"TERM": "xterm"}
        terminal = self.start(CTL, "backup", "restore", "s3://bucket/a", "--data-dir=shown")
        piped = self.ctl("backup", "restore", "s3://bucket/a", "--data-dir=piped")
        self.assertEqual(piped.returncode, 0, piped.stderr)
        self.assertNotIn("\x1b", piped.stderr)
        terminal.expect(r"\rdownloading a snapshot: 99%")
        terminal.expect(f"(?s){self.ERASED}.*\nRestored member")


class TopTest(TerminalTest):
    def frame(self, terminal: Terminal, pattern: str) -> str:
        """Waits for a whole table that has the pattern."""
        deadline = time.monotonic() + HANG_LIMIT_S
        while time.monotonic() < deadline:
            terminal.read(0.2)
            frames = terminal.seen.split("\x1b[H")
            for frame in frames[1:]:
                text = re.sub(r"\x1b\[[0-9;?]*[a-zA-Z]", "", frame)
                if frame.endswith("\x1b[J") and re.search(pattern, text):
                    terminal.seen = ""
                    return text
            terminal.seen = "\x1b[H" + frames[-1] if len(frames) > 1 else terminal.seen
        raise TimeoutError(f"no {pattern!r} in a table but {terminal.seen!r}")

    def test_table_follows_the_cluster(self) -> None:
        top = self.start(CTL, "top", columns=120)
        self.frame(top, r"3 of 3 members answer")
        self.ctl("put", "a", "b")
        self.frame(top, r"m\d +leader +\d")
        leader = CLUSTER.leader()
        leader.kill()
        self.frame(top, rf"(?s)leader m.*2 of 3 members answer.*{leader.name} +no answer")
        leader.start()
        self.frame(top, "leader m.*3 of 3 members answer")
        top.resize(30, 4)
        text = self.frame(top, "leader")
        lines = text.split("\r\n")[:-1]
        self.assertLessEqual(len(lines), 3)
        self.assertLessEqual(max(map(len, lines)), 30)
        top.resize(120, 24)
        self.frame(top, r"(?s)3 of 3.*WATCHES")
        top.type("\x03")
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(top.pid, 0)[1]), 0)
        top.expect(re.escape("\x1b[?1049l"))

    def test_lost_majority(self) -> None:
        top = self.start(CTL, "top", columns=120)
        self.frame(top, "leader m.*3 of 3")
        for member in CLUSTER.members[:2]:
            member.kill()
        self.frame(top, "no leader.*1 of 3")
        CLUSTER.start()
        self.frame(top, "leader m.*3 of 3")
        top.type("q")
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(top.pid, 0)[1]), 0)

    def sample(self, complete: str, *flags: str) -> subprocess.CompletedProcess:
        """Returns the first run of `top` whose output matches `complete`."""

        def take() -> subprocess.CompletedProcess | None:
            done = self.ctl("top", "--interval", "200ms", *flags)
            return done if TIMING or re.search(complete, done.stdout) else None

        return wait_until(take, HANG_LIMIT_S, f"a sample that matches {complete!r}")

    def check_sample(self, endpoints: list[str], count: int) -> None:
        self.environment["ETCDCTL_ENDPOINTS"] = ",".join(endpoints)
        done = self.sample(rf'(?s)(?:"reads_per_second": ?\d.*){{{count}}}', "-w", "json")
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        sample = json.loads(done.stdout)
        self.assertEqual(len(sample["members"]), count)
        self.assertIn(sample["leader"], [member["name"] for member in sample["members"]])
        for member in sample["members"]:
            self.assertIn(member["role"], ("leader", "follower"))
            self.assertGreaterEqual(member["reads_per_second"], 0)

    def test_one_sample(self) -> None:
        self.check_sample(CLUSTER.endpoints[:1], 3)
        plain = self.sample("3 of 3").stdout
        self.assertNotIn("\x1b", plain)
        self.assertRegex(plain, r"3 of 3 members answer\n\nMEMBER +ROLE ")
        dead = self.ctl("top", "--endpoints", UNUSED_ENDPOINT, "-w", "json")
        self.assertEqual(dead.returncode, 2)
        self.assertIn("Error: no member answers: ", dead.stderr)

    def test_etcd(self) -> None:
        with Cluster(Binary.of("etcd")) as cluster:
            self.check_sample(cluster.endpoints, 1)
