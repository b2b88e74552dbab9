"""A member that crashes reports the signal and a stack trace, and still dies of that signal."""

import contextlib
import json
import os
import pathlib
import resource
import signal
import subprocess
import tempfile
import unittest

from cluster import Binary, Cluster
from e2e.support.settings import SERVER


class CrashReportTest(unittest.TestCase):
    def test_standard_error_and_the_log_file_get_the_signal_and_the_functions(self):
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        for number in (signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS):
            log = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "log")
            with self.subTest(number.name), Cluster(Binary.of(SERVER), 1, False, (f"--log-outputs={log}", "--log-format=json")) as cluster:
                (member,) = cluster.members
                member.send_signal(number)
                self.assertEqual(member.wait_exited(), -number)
                (record,) = (record for record in map(json.loads, log.read_text().splitlines()) if record["level"] == "fatal")
                for report in (member.log(), record["msg"]):
                    self.assertIn(f"{number.name} received", report)
                    self.assertRegex(report, r"\n +@ .* conclave::server::[A-Z]\w+::")  # a caller, wherever the thread was

    def test_a_clean_stop_is_no_crash(self):
        with Cluster(Binary.of(SERVER)) as cluster:
            self.assertEqual(cluster.members[0].terminate(), 0)
            self.assertNotIn("received at", cluster.members[0].log())


class ContainerTest(unittest.TestCase):
    def test_the_first_process_of_a_pid_namespace_exits_too(self):
        wrapper = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "conclave")
        wrapper.write_text(f'#!/bin/sh\nexec unshare --map-root-user --pid --kill-child "{SERVER}" "$@"\n')
        wrapper.chmod(0o755)
        with Cluster(Binary.of(str(wrapper))) as cluster:
            (member,) = cluster.members
            os.kill(int(subprocess.check_output(["pgrep", "-P", str(member.pid)])), signal.SIGSEGV)
            self.assertEqual(member.wait_exited(), 128 + signal.SIGABRT)
            self.assertIn("SIGSEGV received", member.log())

    def test_it_exits_while_its_standard_error_is_blocked(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        os.mkfifo(folder / "stderr")
        pipe = os.open(folder / "stderr", os.O_RDWR | os.O_NONBLOCK)
        self.addCleanup(os.close, pipe)
        wrapper = folder / "conclave"
        wrapper.write_text(f'#!/bin/sh\nexec unshare --map-root-user --pid --kill-child "{SERVER}" "$@" 2>"{folder}/stderr"\n')
        wrapper.chmod(0o755)
        with Cluster(Binary.of(str(wrapper)), 1, False, ("--log-outputs=stdout",)) as cluster:
            (member,) = cluster.members
            with contextlib.suppress(BlockingIOError):
                while True:
                    os.write(pipe, b"x")
            os.kill(int(subprocess.check_output(["pgrep", "-P", str(member.pid)])), signal.SIGSEGV)
            self.assertEqual(member.wait_exited(), 128 + signal.SIGABRT)
