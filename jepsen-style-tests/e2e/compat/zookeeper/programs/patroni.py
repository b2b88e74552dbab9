"""Runs Debian's Patroni with a PostgreSQL primary and a replica on three members, and kills each member while it leads.

Meanwhile rows are inserted, and the cluster's configuration is changed through ZooKeeper. The primary must keep its leader lock.
Then the primary is killed. Once its session expires, the replica must be promoted with every row.
"""

import argparse
import contextlib
import http.client
import json
import os
import shutil
import signal
import subprocess
from typing import Any

from cluster import HANG_LIMIT_S, wait_until
from cluster.member import HOST
from e2e.compat.zookeeper.programs.servers import STEP_LIMIT_S, Servers, add_reference_option, ensemble, kill_leaders_during, stats
from e2e.compat.zookeeper.programs.workspace import Workspace, skips_if_unavailable
from e2e.support.packages import postgres_bin

LEADER_LOCK = "/service/demo/leader"
# Patroni's default session timeout and retry timeout, with a shorter cycle.
TIMES = {"ttl": 30, "retry_timeout": 10, "loop_wait": 1}
UNPRIVILEGED_USER = "nobody"  # PostgreSQL does not run as root


class Node:
    """One Patroni with its PostgreSQL."""

    def __init__(self, name: str, workspace: Workspace, servers: Servers):
        self.name = name
        self._api_port, self._sql_port = workspace.ports(2)
        self._directory = workspace.directory / name
        self._directory.mkdir()
        (self._directory / "patroni.yml").write_text(json.dumps(self._configuration(servers)))
        as_user = []
        if os.geteuid() == 0:
            workspace.directory.chmod(0o711)
            shutil.chown(self._directory, UNPRIVILEGED_USER)
            as_user = ["setpriv", f"--reuid={UNPRIVILEGED_USER}", "--regid=nogroup", "--clear-groups", "--pdeathsig=KILL", "--"]
        self._process = workspace.start(name, [*as_user, "patroni", f"{self._directory}/patroni.yml"], {"HOME": str(self._directory), "LC_ALL": "C"})
        workspace.callback(self.kill)

    def _configuration(self, servers: Servers) -> dict[str, Any]:
        api, sql = f"{HOST}:{self._api_port}", f"{HOST}:{self._sql_port}"
        return {
            "scope": "demo",
            "name": self.name,
            "zookeeper": {"hosts": servers.connect_string.split(",")},
            "restapi": {"listen": api, "connect_address": api},
            "watchdog": {"mode": "off"},
            "bootstrap": {"dcs": TIMES, "initdb": ["no-sync", {"auth": "trust"}]},
            "postgresql": {
                "listen": sql,
                "connect_address": sql,
                "bin_dir": postgres_bin(),
                "data_dir": f"{self._directory}/data",
                "pgpass": f"{self._directory}/pgpass",
                "basebackup": ["no-sync", {"checkpoint": "fast"}],
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator", "password": "test"}},
                "parameters": {"unix_socket_directories": str(self._directory), "shared_buffers": "16MB", "fsync": "off"},
            },
        }

    def api(self, method: str, path: str, body: object = None) -> dict[str, Any] | None:
        """Returns the answer of Patroni's REST API, or None unless its status is 200."""
        assert self._process.poll() is None, f"Patroni {self.name} has exited"
        connection = http.client.HTTPConnection(HOST, self._api_port, timeout=HANG_LIMIT_S)
        try:
            connection.request(method, path, None if body is None else json.dumps(body))
            response = connection.getresponse()
            return json.load(response) if response.status == http.HTTPStatus.OK else None
        except ConnectionError:
            return None
        finally:
            connection.close()

    def wait_for_role(self, role: str) -> dict[str, Any]:
        """Blocks until the node is the "primary" or a "replica", and returns its status."""
        return wait_until(lambda: self.api("GET", f"/{role}"), STEP_LIMIT_S, f"{self.name} to be a {role}", every_s=0.5)

    def sql(self, statement: str) -> str:
        command = [f"{postgres_bin()}/psql", "-XAtq", "-h", HOST, "-p", str(self._sql_port), "-U", "postgres", "-c", statement]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=HANG_LIMIT_S).stdout.strip()

    def kill(self) -> None:
        """Kills Patroni, so that it cannot release its lock, and aborts its PostgreSQL."""
        if self._process.poll() is not None:
            return
        self._process.kill()
        self._process.wait()
        pid_file = self._directory / "data/postmaster.pid"
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            # Unlike SIGKILL, this lets PostgreSQL release its shared memory.
            os.kill(abs(int(pid_file.read_text().split()[0])), signal.SIGQUIT)
            wait_until(lambda: not pid_file.exists(), HANG_LIMIT_S, f"the PostgreSQL of {self.name} to exit")


def add_options(parser: argparse.ArgumentParser) -> None:
    add_reference_option(parser)


@skips_if_unavailable
def main(options: argparse.Namespace) -> None:
    postgres_bin()
    with ensemble(options) as servers, Workspace() as workspace:
        primary = Node("first", workspace, servers)
        primary.wait_for_role("primary")
        primary.sql("CREATE TABLE steps (number integer)")
        replica = Node("second", workspace, servers)
        replica.wait_for_role("replica")

        def step(number: int) -> None:
            primary.sql(f"INSERT INTO steps VALUES ({number})")
            # One Patroni writes the setting to ZooKeeper, and the other one reads it and reconfigures its PostgreSQL.
            value = f"{1001 + 2 * number}kB"
            change = {"postgresql": {"parameters": {"work_mem": value}}}
            wait_until(lambda: primary.api("PATCH", "/config", change), HANG_LIMIT_S, "Patroni to accept a setting", every_s=0.5)
            wait_until(lambda: replica.sql("SHOW work_mem") == value, HANG_LIMIT_S, "the replica to apply a setting", every_s=0.5)

        (before,) = stats(servers, LEADER_LOCK)
        steps = kill_leaders_during(servers, step)
        (after,) = stats(servers, LEADER_LOCK)
        assert after == before, f"the primary lost its lock: {LEADER_LOCK} changed from {before} to {after}"
        assert primary.wait_for_role("primary")["timeline"] == 1, "the primary was demoted and promoted again"
        wait_until(lambda: replica.sql("SELECT count(*) FROM steps") == str(steps), HANG_LIMIT_S, "the replica to catch up", every_s=0.5)
        primary.kill()
        version = replica.wait_for_role("primary")["patroni"]["version"]
        wait_until(lambda: replica.sql("SELECT pg_is_in_recovery()") == "f", HANG_LIMIT_S, "the promotion to finish", every_s=0.5)
        replica.sql(f"INSERT INTO steps VALUES ({steps})")
        assert replica.sql("SELECT count(*) FROM steps") == str(steps + 1)
    print(f"Patroni {version}: the primary kept its lock through {steps} changes of the configuration, and the replica took over")
