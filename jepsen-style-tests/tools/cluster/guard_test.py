"""Tests of the process that cleans up after a killed test."""

import os
import subprocess
import tempfile
import unittest

from cluster import HANG_LIMIT_S
from cluster.guard import VARIABLE, Guard


class GuardTest(unittest.TestCase):
    def test_kills_programs_that_fork_and_exec_during_the_scan(self):
        script = f"echo; for i in 1 2 3 4 5 6 7 8; do env env env sleep {2 * HANG_LIMIT_S} & done; wait"
        for _ in range(10):
            directory = tempfile.mkdtemp()
            guard = Guard(directory)
            with subprocess.Popen(["sh", "-c", script], env=os.environ | {VARIABLE: directory}, stdout=subprocess.PIPE) as shell:
                shell.stdout.readline()
                guard.close()
                shell.communicate(timeout=HANG_LIMIT_S)  # a survivor would keep the pipe open
            self.assertFalse(os.path.exists(directory))
