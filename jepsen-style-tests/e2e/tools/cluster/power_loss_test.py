"""Tests the undo journal of the preloaded library, and the rollback. A Python process stands in for a member.

python3 -m e2e power_loss_test
"""

import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

from cluster.power_loss import roll_back
from cluster.preload import Preload
from e2e.support.settings import FAULTS_LIBRARY

HELPERS = """
import os, shutil, sys
os.makedirs(sys.argv[1], exist_ok=True)
os.chdir(sys.argv[1])

def sync(path):
    fd = os.open(path, os.O_RDONLY)
    os.fsync(fd)
    os.close(fd)

def create(path, content):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    os.write(fd, content)
    os.fdatasync(fd)
    return fd

def durable(path, content):
    fd = create(path, content)
    sync(os.path.dirname(path) or ".")
    return fd
"""

# Two threads count, one in place and one by replacing a file. Each prints a number once it is durable.
COUNTERS = """
import itertools, threading

def in_place():
    fd = os.open("log", os.O_WRONLY)
    for number in itertools.count(int(open("log").read(8)) + 1):
        os.pwrite(fd, b"%08d" % number, 0)
        os.pwrite(fd, b"%08d" % number, 70000)
        os.fdatasync(fd)
        os.write(1, b"log %d\\n" % number)

threading.Thread(target=in_place).start()
for number in itertools.count(int(open("state").read()) + 1):
    os.close(create("state.tmp", b"%08d" % number))
    os.rename("state.tmp", "state")
    sync(".")
    os.write(1, b"state %d\\n" % number)
"""


class PowerLossTest(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self._data = os.path.join(directory.name, "data")
        self._preload = Preload(FAULTS_LIBRARY, os.path.join(directory.name, "control"), self._data)
        self.addCleanup(self._preload.close)

    def _start(self, code: str) -> subprocess.Popen:
        return subprocess.Popen(
            [sys.executable, "-S", "-c", HELPERS + code, self._data], stdout=subprocess.PIPE, text=True, env=os.environ | self._preload.environment
        )

    def _run(self, code: str) -> None:
        with self._start(code) as process:
            self.assertEqual(process.wait(), 0)

    def _lose_power(self) -> dict[str, bytes]:
        """Returns the files that are left."""
        self._preload.check_journal()
        roll_back(self._data, self._preload.journal)
        files = {}
        for directory, _, names in os.walk(self._data):
            for name in names:
                with open(os.path.join(directory, name), "rb") as file:
                    files[os.path.relpath(file.name, self._data)] = file.read()
        return files

    def test_loses_writes_since_the_last_sync(self) -> None:
        self._run(
            "f = durable('a', b'0123456789'); os.pwrite(f, b'ab', 0); os.fsync(f)\n"
            "os.pwrite(f, b'xxx', 1); os.pwrite(f, b'yyy', 2); os.write(f, b'tail'); os.writev(f, [b'm', b'ore'])"
        )
        self.assertEqual(self._lose_power(), {"a": b"ab23456789"})

    def test_restores_preallocated_zeros_without_storing_them(self) -> None:
        self._run("f = durable('a', bytes(200000) + b'end'); os.pwrite(f, b'x' * 300000, 5)")
        self.assertLess(sum(entry.stat().st_size for entry in os.scandir(self._preload.journal)), 10000)
        self.assertEqual(self._lose_power(), {"a": bytes(200000) + b"end"})

    def test_undoes_truncation(self) -> None:
        self._run(
            "f = durable('a', b'0123456789'); os.ftruncate(f, 2); os.pwrite(f, b'x', 6); os.ftruncate(f, 100)\n"
            "durable('b', b'old'); os.write(os.open('b', os.O_WRONLY | os.O_TRUNC), b'n')"
        )
        self.assertEqual(self._lose_power(), {"a": b"0123456789", "b": b"old"})

    def test_follows_the_flags_of_open(self) -> None:
        self._run(
            "durable('a', b'old'); os.write(os.open('a', os.O_WRONLY | os.O_APPEND), b'lost')\n"
            "os.pwrite(durable('b', b'old'), b'x', 0); os.write(os.open('b', os.O_WRONLY | os.O_DSYNC), b'kept')"
        )
        self.assertEqual(self._lose_power(), {"a": b"old", "b": b"kept"})

    def test_sync_file_range_and_failed_syncs_make_nothing_durable(self) -> None:
        self._run(
            "import ctypes; f = durable('a', b'old'); os.pwrite(f, b'new', 0)\n"
            "assert ctypes.CDLL(None).sync_file_range(f, ctypes.c_int64(0), ctypes.c_int64(3), 7) == 0"
        )
        self._preload.set_disk(fails=True)
        self._run("try: sync('a')\nexcept OSError: pass")
        self.assertEqual(self._lose_power(), {"a": b"old"})

    def test_names_and_content_need_their_own_syncs(self) -> None:
        self._run(
            "os.write(os.open('empty', os.O_WRONLY | os.O_CREAT), b'lost'); sync('.'); create('gone', b'synced')\n"
            "os.mkdir('directory'); durable('directory/gone', b'synced')"
        )
        self.assertEqual(self._lose_power(), {"empty": b""})

    def test_undoes_renames_and_removals(self) -> None:
        self._run(
            "f = durable('a', b'A'); durable('b', b'B'); durable('c', b'C'); os.pwrite(f, b'lost', 0)\n"
            "os.rename('a', 'b'); os.rename('b', 'd'); os.unlink('c'); create('c', b'new')"
        )
        self.assertEqual(self._lose_power(), {"a": b"A", "b": b"B", "c": b"C"})

    def test_keeps_synced_renames_and_removals(self) -> None:
        self._run("durable('a', b'A'); durable('b', b'B'); durable('c', b'C'); os.rename('a', 'b'); os.unlink('c'); sync('.')")
        self.assertEqual(self._lose_power(), {"b": b"A"})

    def test_a_move_to_another_directory_never_loses_the_file(self) -> None:
        self._run("os.mkdir('d'); durable('a', b'A'); os.rename('a', 'd/a'); sync('.'); os.rename('d', 'e')")
        self.assertEqual(self._lose_power(), {"e/a": b"A"})

    def test_loses_unsynced_data_of_an_earlier_process(self) -> None:
        self._run("os.write(durable('a', b'old'), b'lost'); os.write(durable('b', b'old'), b' kept')")
        self._run("sync('b')")
        self.assertEqual(self._lose_power(), {"a": b"old", "b": b"old kept"})

    def test_removed_files_leave_no_records(self) -> None:
        self._run(
            "os.mkdir('d'); os.write(durable('d/a', b'A'), b'x'); shutil.rmtree('d')\n"
            "os.write(durable('b', b'B'), b'x'); os.unlink('b'); create('c', b'C'); os.unlink('c'); sync('.')"
        )
        self.assertEqual(os.listdir(self._preload.journal), [])

    def test_a_replaced_member_starts_with_an_empty_journal(self) -> None:
        self._run("os.write(durable('a', b'A'), b'x'); os.unlink('a')")
        shutil.rmtree(self._data)
        self._run("")
        self.assertEqual(os.listdir(self._preload.journal), [])

    def test_reports_a_journal_that_cannot_be_written(self) -> None:
        self._run(f"os.rmdir({self._preload.journal!r}); create('a', b'A')")
        with self.assertRaisesRegex(OSError, "cannot simulate a power loss.*No such file"):
            self._lose_power()

    def test_a_kill_at_any_moment_keeps_what_was_synced(self) -> None:
        self._run("durable('state', b'0' * 8); durable('log', b'0' * 70008)")
        choices = random.Random(1)
        synced = {"log": 0, "state": 0}
        for _ in range(20):
            with self._start(COUNTERS) as process:
                lines = [process.stdout.readline() for _ in range(choices.randint(1, 6))]
                sum(range(choices.randrange(30000)))  # moves the kill within the victim's loop
                process.kill()
                lines += process.stdout.readlines()
            self.assertEqual(process.returncode, -signal.SIGKILL)
            synced |= {name: int(number) for name, number in map(str.split, lines)}
            files = self._lose_power()
            self.assertEqual(files.keys(), synced.keys())
            self.assertEqual(files["log"][:8], files["log"][70000:])
            for name, content in files.items():
                self.assertIn(int(content[:8]) - synced[name], (0, 1), name)  # 1: synced, but killed before it printed
                synced[name] = int(content[:8])
