"""Runs two servers of Debian's ClickHouse with a replicated table on three members, and kills each member while it leads.

Meanwhile both replicas take inserts, which are retried until they succeed. Each row must then be on both replicas exactly once.
A merge and a mutation must replicate, and dropping the table must remove its znodes.
"""

import argparse
import http.client

from cluster import HANG_LIMIT_S, wait_until
from cluster.member import HOST
from e2e.compat.zookeeper.programs.servers import STEP_LIMIT_S, Servers, add_reference_option, ensemble, kill_leaders_during, new_session
from e2e.compat.zookeeper.programs.workspace import Workspace, skips_if_unavailable

ROWS_PER_INSERT = 100
TABLE_PATH = "/clickhouse/events"
UNKNOWN_STATUS = "Code: 319,"  # the connection was lost while an insert was being committed
CONFIGURATION = """\
<yandex>
  <logger><console>1</console><level>warning</level></logger>
  <listen_host>{host}</listen_host>
  <http_port>{http_port}</http_port>
  <tcp_port>{tcp_port}</tcp_port>
  <interserver_http_host>{host}</interserver_http_host>
  <interserver_http_port>{replication_port}</interserver_http_port>
  <path>{directory}/</path>
  <mark_cache_size>16000000</mark_cache_size>
  <timezone>UTC</timezone>
  <zookeeper>{nodes}<session_timeout_ms>10000</session_timeout_ms></zookeeper>
  <profiles><default><background_pool_size>4</background_pool_size></default></profiles>
  <merge_tree><zookeeper_session_expiration_check_period>1</zookeeper_session_expiration_check_period></merge_tree>
  <quotas><default/></quotas>
  <users>
    <default><password/><networks><ip>{host}</ip></networks><profile>default</profile><quota>default</quota></default>
  </users>
</yandex>
"""


class QueryError(Exception):
    """ClickHouse rejected a query, or does not listen yet."""


class Replica:
    """A ClickHouse server with one replica of the table `events`."""

    def __init__(self, name: str, workspace: Workspace, servers: Servers):
        self.name = name
        self._port, tcp_port, replication_port = workspace.ports(3)
        nodes = "".join("<node><host>{}</host><port>{}</port></node>".format(*address.split(":")) for address in servers.connect_string.split(","))
        directory = workspace.directory / name
        directory.mkdir()
        self._detached = directory / "data/default/events/detached"
        self._unknown_commits = 0
        (directory / "config.xml").write_text(
            CONFIGURATION.format(host=HOST, http_port=self._port, tcp_port=tcp_port, replication_port=replication_port, directory=directory, nodes=nodes)
        )
        self._process = workspace.start(name, ["/usr/sbin/clickhouse-server", f"--config-file={directory}/config.xml"])
        self.version = self.retry("SELECT version()")
        self.query(f"CREATE TABLE events (id UInt64) ENGINE = ReplicatedMergeTree('{TABLE_PATH}', '{name}') ORDER BY id")

    def query(self, sql: str) -> str:
        """Returns the result as text. Raises QueryError."""
        assert self._process.poll() is None, f"ClickHouse {self.name} has exited"
        connection = http.client.HTTPConnection(HOST, self._port, timeout=STEP_LIMIT_S)
        try:
            connection.request("POST", "/", sql)
            response = connection.getresponse()
            text = response.read().decode().strip()
        except ConnectionRefusedError as error:
            raise QueryError(error) from None
        finally:
            connection.close()
        if response.status != http.HTTPStatus.OK:
            self._unknown_commits += text.startswith(UNKNOWN_STATUS)
            raise QueryError(text)
        return text

    def retry(self, sql: str) -> str:
        """Repeats a query until it succeeds. ClickHouse never resumes a session, so a table is read-only until it has a new one."""

        def attempt() -> list[str]:
            try:
                return [self.query(sql)]
            except QueryError:
                return []

        return wait_until(attempt, HANG_LIMIT_S, f"{self.name} to accept {sql}", every_s=0.2)[0]

    def discard_uncommitted_parts(self) -> None:
        """Reloads the table if the outcome of a commit was unknown. Raises AssertionError if that discards any further part.

        ClickHouse keeps the part of such an insert even if the commit failed, also with ZooKeeper. The retry then duplicates its rows."""
        if self._unknown_commits == 0:
            return
        self.retry("SYSTEM RESTART REPLICA events")
        discarded = sorted(part.name for part in self._detached.iterdir())
        assert len(discarded) <= self._unknown_commits, f"{self.name} discarded {discarded} after {self._unknown_commits} unknown commits"
        print(f"{self.name} discarded {len(discarded)} parts after {self._unknown_commits} commits with an unknown outcome")


def insert(number: int) -> str:
    return f"INSERT INTO events SELECT number + {number * ROWS_PER_INSERT} FROM system.numbers LIMIT {ROWS_PER_INSERT}"


def wait_for_rows(replicas: list[Replica], ids: range) -> None:
    """Blocks until each replica has exactly these rows."""
    expected = "\n".join(map(str, ids))
    for replica in replicas:
        wait_until(
            lambda replica=replica: replica.query("SELECT id FROM events ORDER BY id") == expected,
            STEP_LIMIT_S,
            f"{replica.name} to have the rows {ids}",
            every_s=0.2,
        )


def wait_for_merge(replicas: list[Replica]) -> None:
    """Blocks until each replica has merged its parts into one. OPTIMIZE does nothing while another merge is pending, so it is repeated."""

    def merged() -> bool:
        for replica in replicas:
            if replica.query("SELECT is_leader FROM system.replicas") == "1":
                replica.retry("OPTIMIZE TABLE events")
        return all(replica.query("SELECT count() FROM system.parts WHERE table = 'events' AND active") == "1" for replica in replicas)

    wait_until(merged, STEP_LIMIT_S, "one part on each replica", every_s=0.5)


def add_options(parser: argparse.ArgumentParser) -> None:
    add_reference_option(parser)


@skips_if_unavailable
def main(options: argparse.Namespace) -> None:
    with ensemble(options) as servers, Workspace() as workspace:
        replicas = [Replica(name, workspace, servers) for name in ("r1", "r2")]

        def step(number: int) -> None:
            # The second insert is a duplicate, which ClickHouse detects by a failing multi.
            for replica in replicas if number % 2 == 0 else reversed(replicas):
                replica.retry(insert(number))

        rows = kill_leaders_during(servers, step) * ROWS_PER_INSERT
        for replica in replicas:
            replica.discard_uncommitted_parts()
        wait_for_rows(replicas, range(rows))
        wait_for_merge(replicas)
        replicas[1].retry("ALTER TABLE events DELETE WHERE id % 2 = 1")
        wait_for_rows(replicas, range(0, rows, 2))
        for replica in replicas:
            replica.query("DROP TABLE events")
        wire = new_session(servers)
        assert wire.stat(TABLE_PATH) is None, f"{TABLE_PATH} remains after the last replica was dropped"
        wire.end()
    print(f"ClickHouse {replicas[0].version}: both replicas had each of {rows} rows once, and replicated a merge and a mutation")
