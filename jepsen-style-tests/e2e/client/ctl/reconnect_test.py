"""Tests the endpoint forms of the tools, and long-running commands through late TLS files and the loss of their only endpoint."""

import json
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support.certs_dir import give_member_folder, tls_of
from e2e.support.ctl import pause, run_ctl, tool_environment
from e2e.support.settings import BENCH, CTL, SERVER


class Reconnect(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.certs = self.folder / "certs"
        self.root = self.certs / "clients/root"
        run_ctl("cert", "init", "--dir", self.certs)

    def members(self, size):
        return self.enterContext(
            Cluster(Binary.of(SERVER), size, tls=tls_of(self.certs), prepare=lambda member: give_member_folder(self.certs, member))
        ).members

    def ask(self, member, *words, **options):
        return run_ctl("--endpoints", member.client_address, "--certs-dir", self.root, f"--command-timeout={HANG_LIMIT_S}s", *words, **options).stdout

    def start(self, log, member, *words):
        with open(self.folder / log, "w") as output:
            process = subprocess.Popen(
                [CTL, "--context=", "--endpoints", member.client_address, *words],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                env=tool_environment(),
            )
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def expect(self, log, text):
        try:
            wait_until(lambda: text in (self.folder / log).read_text(), HANG_LIMIT_S, f"{text!r} in {log}")
        except Exception as error:
            error.add_note((self.folder / log).read_text())
            raise

    def test_campaigns_report_missing_tls_files_and_wait_for_them(self):
        [member] = self.members(1)
        late = self.folder / "late"
        commands = {"run": ["elect", "run", "a", "--", "echo", "leads"], "elect": ["elect", "b", "leads"], "lock": ["lock", "c", "echo", "leads"]}
        commands["limited"] = ["lock", "run", "--wait=1h", "d", "--", "echo", "leads"]
        for log, words in commands.items():
            self.start(log, member, "--certs-dir", late, f"--command-timeout={HANG_LIMIT_S}s", *words)
        for log in commands:
            self.expect(log, f"cannot read {late}/ca.crt")
        shutil.copytree(self.root, late)
        for log in commands:
            self.expect(log, "leads")

    def test_a_mistyped_tls_path_ends_commands_that_retry(self):
        [member] = self.members(1)
        for command in ("elect run a -- true", "lock run a -- true", "elect a b", "elect -l a", "lock a", "lease keep-alive 1", "config conduct a"):
            process = self.start(command, member, "--certs-dir", self.folder / "typo", "--command-timeout=100ms", *command.split())
            self.assertEqual(process.wait(HANG_LIMIT_S), 1, command)
            self.expect(command, f"Error: cannot read {self.folder}/typo/ca.crt")

    def test_commands_continue_on_members_that_they_were_not_given(self):
        given, other, _ = self.members(3)
        self.ask(other, "user", "add", "root:secret")
        self.ask(other, "auth", "enable")
        self.ask(other, "put", "config/app", '{"n": "first"}')
        self.ask(other, "put", "job/blocker", "")
        certificate = ["--certs-dir", self.root]
        password = [*certificate, "--user=root:secret"]
        self.start("watch", given, *certificate, "watch", "--rev=1", "config/app")
        self.start("render", given, *password, "config", "render", "app", "--to", self.folder / "app.json")
        self.start("elect", given, *password, "elect", "run", "job", "--", "echo", "leads")
        archive = self.folder / "archive"
        self.start("backup", given, *certificate, "backup", "run", "--to", archive, "--interval=100ms")
        for log, text in {"watch": "first", "render": "wrote", "elect": "job/blocker", "backup": "snapshot"}.items():
            self.expect(log, text)
        given.kill()
        self.ask(other, "del", "job/blocker")
        revision = json.loads(self.ask(other, "put", "config/app", '{"n": "second"}', "-w=json"))["header"]["revision"]
        for log, text in {"watch": "second", "app.json": "second", "elect": "leads"}.items():
            self.expect(log, text)
        restore = ["backup", "restore", archive, f"--revision={revision}", "--output", self.folder / "restored.db"]
        wait_until(lambda: run_ctl(*restore, check=False).returncode == 0, HANG_LIMIT_S, "the last revision in the archive")

    def test_watch_survives_a_rate_limit_when_it_reconnects(self):
        limits = self.folder / "limits.json"
        limits.write_text(json.dumps({"limits": [{"per": "all", "methods": ["Watch"], "bytes": "3kB/3s"}]}))
        [member] = self.enterContext(Cluster(Binary.of(SERVER), flags=(f"--rate-limits-file={limits}",))).members
        key = "k" * 2000
        run_ctl("--endpoints", member.client_address, "put", key, "first")
        watch = self.start("watch", member, "watch", "--rev=1", key)
        self.expect("watch", "first")
        pause(watch)
        member.kill()
        member.start()
        run_ctl("--endpoints", member.client_address, "put", key, "second")
        self.start("rival", member, "watch", "--rev=1", key)
        self.expect("rival", "second")
        watch.send_signal(signal.SIGCONT)
        self.expect("watch", "second")

    def test_bench_takes_urls_and_a_folder_and_deletes_only_its_keys(self):
        [member] = self.members(1)
        others = ["b/00000000000007x", "b/00000000000050", "b/7"]
        for key in others:
            self.ask(member, "put", key, "")
        for endpoint, flags, left in ((member.client_url, [], 50), (member.client_address, ["--cleanup"], 0)):
            subprocess.run(
                [
                    BENCH,
                    "--endpoints",
                    endpoint,
                    "--certs-dir",
                    self.root,
                    "--op=range",
                    "--key-space=50",
                    "--ops=10",
                    "--warm-up=0",
                    f"--timeout={HANG_LIMIT_S}",
                    *flags,
                ],
                check=True,
                stdout=subprocess.DEVNULL,
                timeout=HANG_LIMIT_S,
            )
            keys = self.ask(member, "get", "b/", "--prefix", "--keys-only").split()
            self.assertEqual(len(keys), len(others) + left)
        self.assertEqual(keys, others)
