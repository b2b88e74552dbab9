"""Ten instances each of Python, Spring Boot and nginx get versions that fail 5 s after loading, on the production cluster.

python3 -m e2e config_fleets
"""

import contextlib
import http.client
import os
import pathlib
import shlex
import signal
import subprocess
import sys
import threading
import time
import urllib.request

from cluster import HANG_LIMIT_S, Binary, ProductionCluster, wait_until
from cluster.ports import reserve_ports
from e2e.client.config.python_test import ServiceTest
from e2e.support import spring
from e2e.support.nginx import nginx_command, nginx_configuration
from e2e.support.settings import SERVER

SERVICES = pathlib.Path(__file__).with_name("services")
RESTART_DELAY_S = 1  # as with supervisord


class Supervisor(threading.Thread):
    """Restarts a service, and records the modes that it serves."""

    def __init__(self, command, folder, port, environment, on_due):
        super().__init__()
        self.command, self.folder, self.port, self.environment, self.on_due = command, folder, port, environment, on_due
        self.mode, self.seen, self.starts = None, set(), 0
        self.stopping = threading.Event()

    def run(self):
        while not self.stopping.wait(RESTART_DELAY_S):
            with subprocess.Popen(self.command, cwd=self.folder, env=self.environment, stdout=subprocess.DEVNULL, start_new_session=True) as process:
                (self.folder / "pid").write_text(str(process.pid))
                self.starts += 1
                self.follow(process)
                process.terminate()
            self.mode = None

    def follow(self, process):
        since = time.monotonic()
        while process.poll() is None and not self.stopping.wait(0.2):
            with contextlib.suppress(OSError, http.client.HTTPException), urllib.request.urlopen(f"http://127.0.0.1:{self.port}", timeout=5) as page:
                if (mode := page.read().decode()) != self.mode:
                    self.mode, since = mode, time.monotonic()
                    self.seen.add(mode)
                if self.on_due and time.monotonic() - since > 5:
                    self.on_due(self, process)

    def stop(self):
        self.stopping.set()
        self.join()


class Fleets(ServiceTest):
    NAME = "app.yaml"

    def make_cluster(self):
        return ProductionCluster(Binary.of(SERVER))

    def roll_out(self, mode, *flags, status=0):
        publisher = self.start("publish", self.tool.file(self.NAME, f"mode: {mode}\n"), *flags)
        self.assertEqual(publisher.wait(5 * HANG_LIMIT_S), status, publisher.output())
        return publisher.output()

    def render(self, file, port, *flags):
        self.start(
            "render", self.NAME, "--to", str(file), "--instance", str(port), "--health-check", f"curl -fsS --noproxy '*' 127.0.0.1:{port}", *flags
        ).expect("wrote version 1")

    def check_fleet(self, prepare, on_due=None):
        """`prepare` gets the folder and the port of an instance, and returns its command."""
        self.folder.chmod(0o755)  # for the workers of nginx
        self.roll_out("good")
        fleet = []
        for port in reserve_ports(10):
            self.addCleanup(port.release)
            (folder := self.folder / str(port.number)).mkdir()
            fleet.append(Supervisor(prepare(folder, port.number), folder, port.number, self.tool.environment, on_due))
            fleet[-1].start()
            self.addCleanup(fleet[-1].stop)

        def wait_for_all(mode, version):
            wait_until(lambda: all(each.mode == mode for each in fleet), 2 * HANG_LIMIT_S, f"all services to be {mode}")
            wait_until(lambda: [(each["state"], each["version"]) for each in self.instances()] == [("applied", version)] * 10, HANG_LIMIT_S, "all reports")

        wait_for_all("good", 1)
        for mode in ("sick", "crash"):
            began, starts = time.monotonic(), sum(each.starts for each in fleet)
            output = self.roll_out(mode, "--stages", "10,50", "--bake", "10s", status=1)
            self.assertIn("abandoned: 1 of 1 instances", output)
            print(f"{self.id()}, {mode}: {time.monotonic() - began:.0f} s, {output.splitlines()[-1]}", flush=True)
            wait_for_all("good", 1)
            self.assertEqual(sum(mode in each.seen for each in fleet), 1)
            self.assertTrue(mode == "sick" or sum(each.starts for each in fleet) > starts)
        self.roll_out("better", "--stages", "10,50", "--bake", "2s")
        wait_for_all("better", 4)

    def test_python(self):
        self.check_fleet(lambda _, port: [sys.executable, "-B", str(SERVICES / "service.py"), str(port)])

    def test_spring_boot(self):
        class_path = f"{spring.class_path()}:{self.folder}"
        subprocess.run(["javac", "-cp", class_path, "-d", self.folder, SERVICES / "Shop.java"], check=True)

        def prepare(folder, port):
            # As `systemctl restart` does, this returns after the old process has exited and before the new one is ready.
            restart = f"pid=$(cat {folder}/pid) && kill $pid && while kill -0 $pid; do sleep 0.1; done; true"
            self.render(folder / "application.yaml", port, "--reload", restart, "--health-start-period", "60s")
            return ["java", "-Xmx64m", "-XX:TieredStopAtLevel=1", "-cp", class_path, "Shop", f"--port={port}"]

        self.check_fleet(prepare)

    def test_nginx(self):
        def prepare(folder, port):
            locations = f"location / {{ if (-e {folder}/{{{{mode}}}}) {{ return 500; }} return 200 {{{{mode}}}}; }}\n"
            template = self.tool.file(f"{port}/template", nginx_configuration(port, locations, "crit"))
            command = [*nginx_command(str(folder)), "-c", str(folder / "nginx.conf")]
            self.render(folder / "nginx.conf", port, "--template", template, "--reload", f"{shlex.join(command)} -s reload")
            return command

        def fail(supervisor, process):
            """Stands in for a backend that the version overloads, and for the out-of-memory killer."""
            if supervisor.mode == "sick":
                pathlib.Path(supervisor.folder, "sick").touch()
            elif supervisor.mode == "crash":
                os.killpg(process.pid, signal.SIGKILL)

        self.check_fleet(prepare, fail)
