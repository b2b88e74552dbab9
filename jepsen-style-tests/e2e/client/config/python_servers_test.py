"""Runs `conclave.config` under Debian's uWSGI, gunicorn and Celery, with no setting or hook for it."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import socket
import sys
import time

from cluster import HANG_LIMIT_S, wait_until
from e2e.client.config.python_reports import ReportsTest
from e2e.client.config.python_test import ONE_STAGE, readers_of
from e2e.support.ctl import Started, wait_unlocked
from e2e.support.process_tree import signal_all, tree_of

APPLICATION = pathlib.Path(__file__).parent / "services/workers.py"
UWSGI = "uwsgi_python3 --need-app --die-on-term --disable-logging --http-socket web --wsgi-file workers.py --processes 2"
GUNICORN = "gunicorn --bind unix:web --workers 2 workers:application"
CELERY = f"{sys.executable} -m celery --quiet --app workers"
BAKE = ("--stages", "100", "--bake", "3s")


class ServerTest(ReportsTest):
    def setUp(self) -> None:
        super().setUp()
        shutil.copy(APPLICATION, ".")
        self.tool.environment["PYTHONDONTWRITEBYTECODE"] = "1"
        self.publish(1)

    def serve(self, command: str, readers: int) -> Started:
        server = self.program(*command.split())
        self.addCleanup(lambda: server.poll() is None and signal_all(tree_of(server.pid), signal.SIGKILL))
        self.wait_states(readers * ["applied"], 1)
        return server

    def wait_states(self, states: list[str], version: int) -> None:
        expected = [(state, version) for state in states]
        wait_until(lambda: [(each["state"], each["version"]) for each in self.instances()] == expected, HANG_LIMIT_S, str(expected))

    def send(self, path: str) -> socket.socket:
        connection = self.enterContext(socket.socket(socket.AF_UNIX))
        connection.settimeout(HANG_LIMIT_S)
        wait_until(lambda: connection.connect_ex("web") == 0, HANG_LIMIT_S, "the server to listen")
        connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        return connection

    def get(self, path: str = "/") -> str:
        with self.send(path) as connection, connection.makefile("rb") as response, contextlib.suppress(ConnectionResetError):
            return response.read().decode().rpartition("\r\n")[2]
        return ""

    def processes(self, event: str) -> set[int]:
        return {int(pid) for pid in re.findall(rf"^{event} in (\d+)$", pathlib.Path("events").read_text(), re.MULTILINE)}

    def wait_event(self, event: str, processes: int = 1) -> None:
        wait_until(lambda: len(self.processes(event)) >= processes, HANG_LIMIT_S, event)

    def stop_without_a_crash(self, server: Started) -> None:
        server.terminate()
        server.wait(HANG_LIMIT_S)
        wait_until(lambda: not self.instances(), HANG_LIMIT_S, "the reports to end")
        self.assertEqual(set(self.last_states().values()), {"left"}, server.output())

    def check_idle_workers(self, command: str, readers: int = 2) -> Started:
        server = self.serve(command, readers)
        self.publish(2, *BAKE)
        self.assertEqual(len(self.processes("change to 2")), readers)
        self.assertEqual({self.get() for _ in range(6)}, {"2"})
        return server

    def check_recycling(self, server: Started, readers: int) -> None:
        rollout = self.start("publish", self.tool.file("checkout.json", 2), *BAKE)

        def has_recycled() -> bool:
            self.assertIn(rollout.poll(), (None, 0), rollout.output())
            self.get("/raise")
            self.assertIn(self.get(), ("1", "2", "stale"))
            return len(self.processes("read of 2")) >= 5

        wait_until(has_recycled, HANG_LIMIT_S, "five workers to read the new value")
        self.assertEqual(rollout.wait(HANG_LIMIT_S), 0, rollout.output())
        self.wait_states(readers * ["applied"], 2)
        self.stop_without_a_crash(server)

    def check_fatal_version(self, command: str, readers: int) -> None:
        self.serve(command, readers)
        rollout = self.start("publish", self.tool.file("checkout.json", '"fatal"'), "--stages", "100", "--bake", "1h")
        self.wait_states(readers * ["applied"], 2)
        self.assertEqual(self.get(), "")
        rollout.expect("abandoned")
        wait_until(lambda: self.get() == "1", HANG_LIMIT_S, "the old value to return")


class Uwsgi(ServerTest):
    def test_the_master_has_no_thread_and_no_report_and_respawned_workers_are_current(self) -> None:
        server = self.check_idle_workers(UWSGI + " --master --enable-threads")
        self.assertEqual(self.processes("load with 1 threads"), {server.pid})
        self.assertEqual((len(os.listdir(f"/proc/{server.pid}/task")), readers_of(server.pid)), (1, []))
        signal_all(list(self.processes("change to 2")), signal.SIGHUP)
        self.wait_event("change to 2", processes=4)
        self.assertEqual(self.get(), "2")
        self.wait_states(2 * ["applied"], 2)
        self.stop_without_a_crash(server)

    def test_idle_workers_without_threads(self) -> None:
        self.stop_without_a_crash(self.check_idle_workers(UWSGI + " --master"))

    def test_idle_workers_without_a_master(self) -> None:
        self.check_idle_workers(UWSGI + " --enable-threads")

    def test_idle_workers_with_lazy_apps(self) -> None:
        self.stop_without_a_crash(self.check_idle_workers(UWSGI + " --master --enable-threads --lazy-apps"))

    def check_updates_at_requests(self, flags: str) -> None:
        server = self.program(*f"{UWSGI} --processes 1 {flags}".split())
        self.addCleanup(lambda: signal_all(tree_of(server.pid), signal.SIGKILL))
        self.assertIn(self.get(), ("1", "stale"))
        server.expect("give uWSGI --enable-threads")
        wait_until(lambda: self.get() and [each["state"] for each in self.instances()] == ["applied"], HANG_LIMIT_S, "the worker to report")
        self.publish(2)
        self.publish(3)
        time.sleep(8)  # a reader with the usual limits would report `failing` by now
        self.assertIn([(each["state"], each["version"]) for each in self.instances()], ([("applied", 1)], [("trying", 1)]))
        wait_until(lambda: self.get() == "3", HANG_LIMIT_S, "the new value")

    def test_without_threads_and_master_requests_bring_the_updates(self) -> None:
        self.check_updates_at_requests("")

    def test_without_threads_and_with_lazy_apps_requests_bring_the_updates(self) -> None:
        self.check_updates_at_requests("--master --lazy-apps")

    def test_recycling_is_no_crash(self) -> None:
        server = self.serve(UWSGI + " --master --enable-threads --max-requests 5 --min-worker-lifetime 0", 2)
        self.send("/hang")  # this worker stays, because a stage needs a process that lives for its whole bake time
        self.wait_event("hang")
        self.check_recycling(server, 2)

    def test_a_fatal_version_is_abandoned(self) -> None:
        self.check_fatal_version(UWSGI + " --master --enable-threads", 2)

    def test_a_stop_during_a_request_is_no_crash(self) -> None:
        server = self.serve(UWSGI + " --master --enable-threads", 2)
        self.send("/hang")
        self.wait_event("hang")
        time.sleep(5)  # the worker finds uWSGI's signal handlers at a health check
        self.stop_without_a_crash(server)

    def test_a_request_that_times_out_is_a_crash(self) -> None:
        self.serve(UWSGI + " --master --enable-threads --harakiri 2", 2)
        rollout = self.start("publish", self.tool.file("checkout.json", 2), "--stages", "100", "--bake", "1h")
        self.wait_states(2 * ["applied"], 2)
        self.send("/hang")
        rollout.expect("abandoned")

    def test_the_cache_protects_from_a_version_that_fails_to_load(self) -> None:
        command = UWSGI + " --master --enable-threads"
        server = self.serve(command, 2)
        wait_until(lambda: '"passed": {' in pathlib.Path("cache/checkout.json").read_text(), HANG_LIMIT_S, "a worker to take over the cache")
        self.stop_without_a_crash(server)
        self.publish('"fails to load"')
        for _ in range(2):
            self.assertNotEqual(self.program(*command.split()).wait(HANG_LIMIT_S), 0)
            wait_unlocked(str(next(path for path in pathlib.Path("cache").glob("*.lock/*"))))
        server = self.program(*command.split())
        self.addCleanup(lambda: signal_all(tree_of(server.pid), signal.SIGKILL))
        self.get()
        self.assertEqual(len(self.processes("read of 1")), 1)


class Gunicorn(ServerTest):
    def test_idle_workers(self) -> None:
        self.stop_without_a_crash(self.check_idle_workers(GUNICORN))

    def test_idle_workers_with_preload(self) -> None:
        self.stop_without_a_crash(self.check_idle_workers(GUNICORN + " --preload", 3))

    def test_idle_gevent_workers(self) -> None:
        self.stop_without_a_crash(self.check_idle_workers(GUNICORN + " --worker-class gevent"))

    def test_idle_gevent_workers_with_preload(self) -> None:
        self.stop_without_a_crash(self.check_idle_workers(GUNICORN + " --worker-class gevent --preload", 3))

    def test_idle_gevent_workers_of_a_patched_master(self) -> None:
        self.tool.file("gunicorn.conf.py", "import gevent.monkey; gevent.monkey.patch_all()")
        server = self.check_idle_workers(GUNICORN + " --worker-class gevent --preload", 3)
        self.stop_without_a_crash(server)
        self.assertNotIn("KeyError", server.output())

    def test_recycling_is_no_crash(self) -> None:
        self.check_recycling(self.serve(GUNICORN + " --preload --max-requests 3", 3), 3)

    def test_a_fatal_version_is_abandoned(self) -> None:
        self.check_fatal_version(GUNICORN + " --preload", 3)

    def test_a_request_that_times_out_is_a_crash(self) -> None:
        self.serve(GUNICORN + " --timeout 10", 2)
        rollout = self.start("publish", self.tool.file("checkout.json", 2), "--stages", "100", "--bake", "1h")
        self.wait_states(2 * ["applied"], 2)
        self.send("/hang")
        rollout.expect("abandoned")


class Celery(ServerTest):
    def serve_jobs(self, flags: str) -> Started:
        os.mkdir("tasks")
        server = self.serve(f"{CELERY} worker --concurrency 1 --without-mingle --without-gossip --without-heartbeat {flags}", 1)
        wait_until(lambda: len(tree_of(server.pid)) > 3, HANG_LIMIT_S, "a pool process beside the reader and its shell")
        return server

    def run_job(self) -> str:
        """Returns the value that the job has read."""

        def results() -> list[str]:
            return re.findall(r"job with (\w+)", pathlib.Path("events").read_text())

        earlier = len(results())
        self.ended("import celery, workers; workers.app.send_task('job'); workers.settings.close()")
        wait_until(lambda: len(results()) > earlier, HANG_LIMIT_S, "the job")
        return results()[-1]

    def check_jobs(self, flags: str) -> None:
        server = self.serve_jobs(flags)
        for value in (2, 3, 4):
            self.publish(value, *ONE_STAGE)
            self.assertIn(self.run_job(), (str(value), "stale"))
        self.stop_without_a_crash(server)

    def test_a_pool_process_has_the_latest_value_and_leaves_in_good_order(self) -> None:
        self.check_jobs("")

    def test_recycling_is_no_crash(self) -> None:
        self.check_jobs("--max-tasks-per-child 1")
