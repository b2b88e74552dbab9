"""Runs unchanged gunicorn, Celery and a JVM as candidates, through a reload, a deployment, a crash and an outage.

Each event interrupts a job that outlasts the TTL. The jobs append their tokens to one file, where a falling token shows an overlap.
"""

import functools
import os
import signal
import socket
import subprocess
import time

from cluster import HANG_LIMIT_S
from e2e.client.lead.harness import HERE, Lines, eventually
from e2e.client.lead.scripted import EXAMPLES, JAVA, SHORT_TTL_S, ServiceTest, for_each
from e2e.support import packages
from e2e.support.process_tree import signal_all
from e2e.support.settings import CTL

SERVERS = HERE / "servers"
WORKER_CLASSES = ("sync", "gthread", "gevent", "eventlet", "uvicorn.workers.UvicornWorker")
PATCHES = {"gevent": "import gevent.monkey; gevent.monkey.patch_all()", "eventlet": "import eventlet; eventlet.monkey_patch()"}
# The fork runs copies of all green threads, while the leader computes without yielding to any.
COMPUTES_AND_FORKS = f"""
import conclave, os, sys, time
terms = []
candidate = conclave.lead(sys.argv[1], ttl={SHORT_TTL_S}).start(lambda lead: (terms.append(lead), lead.wait()))
while not terms:
    time.sleep(0.01)
if os.fork() == 0:
    time.sleep({SHORT_TTL_S})
    sys.exit(print("fork", candidate.is_leader))
end = time.monotonic() + {2 * SHORT_TTL_S}
while time.monotonic() < end:
    pass
print("leader", terms[0].put("k", "v") and candidate.leader().token == terms[0].token)
terms[0].reset_watchdog(0.001)
print("watchdog", terms[0].wait({SHORT_TTL_S}))
"""


@functools.cache
def python():
    return packages.python_with(SERVERS / "requirements.txt")


def setUpModule():
    python()  # before the cases fork


def celery(*arguments):
    return [python(), f"{os.path.dirname(python())}/celery", "--quiet", "--app=jobs", *arguments]


class GreenThreads(ServiceTest):
    @for_each(*PATCHES)
    def test_supervision_survives_a_computation_and_a_fork(self):
        service = self.spawn(python(), "-uc", PATCHES[self.variant] + COMPUTES_AND_FORKS, self.name)
        self.assertEqual((list(iter(service.read, "")), service.status()), (["fork False", "leader True", "watchdog True"], 0))


class Servers(ServiceTest):
    def start_node(self):
        node = str(len(self.nodes))
        if self.variant == "JVM":
            command = [*JAVA, "-XX:+DisplayVMOutputToStderr", "-cp", ".", "Jobs"]
        elif self.variant == "Celery":
            command = celery("worker", "--concurrency=2", "--without-mingle", "--without-gossip", "--without-heartbeat")
        else:
            command = [
                python(),
                "-m",
                "gunicorn",
                "--workers=2",
                f"--worker-class={self.variant}",
                f"--bind=unix:{node}.socket",
                "jobs:asgi" if "uvicorn" in self.variant else "jobs:wsgi",
            ]
        wrapper = [CTL, "elect", "run", "--signal-main-only", "--fast-failover", f"--ttl={SHORT_TTL_S}", f"--value={node}", self.name, "--"]
        self.nodes.append(self.spawn(*(wrapper if self.wrapped else []), *command, NODE=node))

    def await_two_nodes(self):
        """Replaces the nodes that have exited, as a service manager does."""
        while sum(node.process.poll() is None for node in self.nodes) < 2:
            self.start_node()
        self.await_queue(2 if self.wrapped or self.variant == "JVM" else 4)

    def token(self):
        keys = self.call("kv/range", key=f"{self.name}/", range_end=f"{self.name}0").get("kvs", [])
        return min((int(key["create_revision"]) for key in keys), default=0)

    def journal(self):
        lines = (self.folder / "journal").read_text().split("\n")[:-1]
        return [(int(token), int(node), int(pid), event) for token, node, pid, event in map(str.split, lines)]

    def begin_job(self, later_than=0):
        """Waits for a term with a higher token, and for its job to run. Returns the token, the node and the job's process ID."""
        eventually(lambda: self.token() > later_than)
        known, self.request = len(self.journal()), None
        (self.folder / "busy").touch()
        if self.variant == "Celery":
            self.assertEqual(self.spawn(*celery("call", "job")).status(), 0)
        elif self.wrapped and self.variant != "JVM":
            self.request = self.closing(Lines(socket.socket(socket.AF_UNIX)))
            eventually(lambda: self.request.socket.connect_ex(f"{self.folder}/{self.queue()[0].decode()}.socket") == 0)
            self.request.send("GET / HTTP/1.1\r", "Host: localhost\r", "Connection: close\r", "\r")
        token, node, pid, _ = eventually(lambda: [line for line in self.journal()[known:] if line[0] > later_than])[0]
        return token, self.nodes[node], pid

    def finish_job(self, token, event):
        time.sleep(SHORT_TTL_S + 2)
        self.assertEqual(self.token(), token, f"{event} ended the term during its job")
        (self.folder / "busy").unlink()
        eventually(lambda: self.journal()[-1][::3] == (token, "done"))
        if self.request:
            self.assertIn("200 OK", self.request.read())

    def prepare(self, wrapped):
        self.wrapped, self.nodes = wrapped, []
        self.use_own_cluster()
        del self.environment["ETCDCTL_COMMAND_TIMEOUT"]
        self.environment |= {
            "ELECTION": self.name,
            "TTL_MS": f"{SHORT_TTL_S}000",
            "DELAY_MS": "0",
            "PYTHONDONTWRITEBYTECODE": "1",
            "PYTHONPATH": f"{self.environment['PYTHONPATH']}:{SERVERS}",
        }
        (self.folder / "journal").touch()
        (self.folder / "tasks").mkdir()
        if self.variant == "JVM":
            subprocess.run(["javac", "-d", self.folder, EXAMPLES / "Leader.java", SERVERS / "Jobs.java"], check=True, timeout=HANG_LIMIT_S)
            self.environment["CONCLAVECTL"] = str(self.folder / "with-flags")

    def check_life(self, wrapped):
        self.prepare(wrapped)
        self.await_two_nodes()
        first, node, _ = self.begin_job()
        node.process.send_signal(signal.SIGQUIT if self.variant == "JVM" else signal.SIGHUP)  # a JVM has only a thread dump
        self.finish_job(first, "a reload")

        keeps_term = wrapped or self.variant == "JVM"  # gunicorn replaces the worker that leads
        token, node, _ = self.begin_job(0 if keeps_term else first)
        self.assertEqual(token == first, keeps_term)
        node.process.terminate()
        self.start_node()
        self.finish_job(token, "a deployment")
        self.assertEqual(node.status(), 128 + signal.SIGTERM if self.variant == "JVM" else 0)

        token, node, pid = self.begin_job(token)
        signal_all([node.guarded()[1] if wrapped else pid], signal.SIGKILL)  # under `elect run`, the workers survive this
        token, successor, _ = self.begin_job(token)
        if keeps_term:
            node.status()
        self.await_two_nodes()
        self.assertEqual(self.token(), token)
        self.assertNotRegex(self.log(), "the term of|Error: lost")
        self.assertEqual(len({line[0] for line in self.journal()}), 3 if keeps_term else 4)

        self.member.kill()
        time.sleep(2 * SHORT_TTL_S)
        self.member.start()
        self.member.wait_healthy()
        token, _, _ = self.begin_job(token)
        self.finish_job(token, "the recovery from an outage")
        self.assertEqual(successor.process.poll(), 5 if wrapped else None)
        tokens = [line[0] for line in self.journal()]
        self.assertTrue(tokens == sorted(tokens), "the work of two terms overlaps")

    @for_each(*WORKER_CLASSES, "Celery", "JVM")
    def test_under_elect_run(self):
        self.check_life(wrapped=True)

    @for_each(*WORKER_CLASSES, "JVM")
    def test_with_a_candidate_in_each_process(self):
        self.check_life(wrapped=False)
