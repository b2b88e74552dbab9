"""Processes that talk in lines, a child that the test scripts, and a test class with a server."""

import base64
import contextlib
import functools
import itertools
import json
import os
import pathlib
import shlex
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e import REPOSITORY
from e2e.support.children import children_of
from e2e.support.ctl import run_ctl, tool_environment
from e2e.support.http_json import exchange
from e2e.support.settings import CTL, SERVER

HERE = pathlib.Path(__file__).parent
FAR_MS = 1_000_000
# Hands its input and output to the test, and exits when the test closes the connection.
SCRIPTED_CHILD = f"""#!{sys.executable} -SE
import os, socket, sys
test = socket.socket(socket.AF_UNIX)
test.connect(sys.argv[0] + ".socket")
socket.send_fds(test, [b"%d" % os.getpid()], [0])
os.close(0), os.close(1)
test.recv(1)
"""
NAMES = (f"election-{number}" for number in itertools.count())


def boot_ms():
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000


def eventually(condition):
    return wait_until(condition, HANG_LIMIT_S, "the condition", every_s=0.01)


def exists(pid):
    """Returns true for a zombie too."""
    return os.path.exists(f"/proc/{pid}")


def kill_with_children(process):
    if process.poll() is None:
        process.send_signal(signal.SIGSTOP)
        for pid in children_of(process.pid):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        process.kill()
    process.wait()


@functools.cache
def shared_cluster():
    return unittest.enterModuleContext(Cluster(Binary.of(SERVER)))


@functools.cache
def compiled_driver(compiler):
    program = f"{unittest.enterModuleContext(tempfile.TemporaryDirectory())}/driver"
    subprocess.run([*shlex.split(compiler), "-pthread", f"-I{REPOSITORY}", HERE / "driver.c", "-o", program], check=True)
    return program


class Lines:
    """One end of a conversation."""

    def __init__(self, end):
        self.socket = end
        end.settimeout(HANG_LIMIT_S)
        self._input = end.makefile("rb")

    def send(self, *lines):
        self.socket.sendall("".join(f"{line}\n" for line in lines).encode("latin-1"))

    def read(self):
        """Returns the next line, or an empty string at the end."""
        with contextlib.suppress(ConnectionResetError):
            return self._input.readline().decode("latin-1").removesuffix("\n")
        return ""

    def ask(self, line):
        self.send(line)
        return self.read()

    def close(self):
        self._input.close()
        self.socket.close()


class Program(Lines):
    """A process with the conversation on its standard input and output."""

    def __init__(self, command, environment, **options):
        ours, theirs = socket.socketpair()
        with theirs:
            self.process = subprocess.Popen(command, env=environment, stdin=theirs, stdout=theirs, **options)
        super().__init__(ours)

    def close(self):
        kill_with_children(self.process)
        super().close()


class ScriptedChild(Lines):
    """The test in the role of conclavectl. Closing it makes the child exit."""

    def __init__(self, listener):
        self._life, _ = listener.accept()
        pid, descriptors, _, _ = socket.recv_fds(self._life, 32, 1)
        self.pid = int(pid)
        super().__init__(socket.socket(fileno=descriptors[0]))

    def grant(self, stop_in=FAR_MS, deadline_in=2 * FAR_MS, token=7):
        now = boot_ms()
        self.send(f"leading {token} {now + stop_in} {now + deadline_in} a%20b/1@{token}")
        return now + deadline_in

    def strings(self, name):
        return pathlib.Path(f"/proc/{self.pid}/{name}").read_text().split("\0")[:-1]

    def close(self):
        super().close()
        self._life.close()


class ElectionTest(unittest.TestCase):
    """Each case has a folder and an election of its own."""

    def setUp(self):
        self.name = next(NAMES)
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = tool_environment() | {"XDG_CONFIG_HOME": str(self.folder), "CONCLAVECTL": CTL, "PYTHONPATH": f"{REPOSITORY}/client/python"}
        self.use(shared_cluster())

    def use(self, cluster):
        self.member = cluster.members[0]
        self.environment["ETCDCTL_ENDPOINTS"] = cluster.endpoints[0]

    def use_own_cluster(self):
        self.use(self.enterContext(Cluster(Binary.of(SERVER))))

    def closing(self, resource):
        self.addCleanup(resource.close)
        return resource

    def ctl(self, *arguments):
        return run_ctl(*arguments, environment=self.environment).stdout

    def call(self, method, **request):
        fields = {name: base64.b64encode(value.encode()).decode() if name in ("key", "range_end") else value for name, value in request.items()}
        status, text = exchange(self.member.http_connection(), f"/v3/{method}", fields)
        self.assertEqual(status, 200, text)
        return json.loads(text)

    def values(self, key, **request):
        return [base64.b64decode(pair.get("value", "")) for pair in self.call("kv/range", key=key, **request).get("kvs", [])]

    def queue(self):
        """Returns the values of the candidates, the leader's first."""
        return self.values(f"{self.name}/", range_end=f"{self.name}0", sort_target="CREATE", sort_order="ASCEND")

    def await_queue(self, length):
        eventually(lambda: len(self.queue()) == length)

    def script_children(self):
        """Replaces conclavectl. `next_child` then returns each child that a service starts."""
        program = self.folder / "conclavectl"
        program.write_text(SCRIPTED_CHILD)
        program.chmod(0o755)
        self.environment["CONCLAVECTL"] = str(program)
        self._listener = self.closing(socket.create_server(f"{program}.socket", family=socket.AF_UNIX))
        self._listener.settimeout(HANG_LIMIT_S)

    def next_child(self):
        return self.closing(ScriptedChild(self._listener))
