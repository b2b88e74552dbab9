"""An ensemble of Debian's Apache ZooKeeper on loopback, with synced writes and the JVM's default heap, collector and compilers."""

import contextlib
import re
import subprocess
from collections.abc import Iterator, Sequence

from cluster.member import HOST
from e2e.support.zookeeper.reference import Reference, debian_class_path, ensemble_lines

PROPERTIES = {"zookeeper.forceSync": "yes", "org.slf4j.simpleLogger.defaultLogLevel": "warn"}
# The three times are those of Debian's zoo.cfg.
SETTINGS = {"tickTime": 2000, "initLimit": 10, "syncLimit": 5, "maxClientCnxns": 0, "clientPortAddress": HOST, "admin.enableServer": "false"}


@contextlib.contextmanager
def ensemble(size: int, java_options: Sequence[str] = ()) -> Iterator[tuple[str, list[int]]]:
    """Starts the servers, and yields their connect string and process IDs once all serve. Then kills them and removes their data."""

    class Server(Reference):
        java = ("java", *java_options)
        default_properties = PROPERTIES
        default_settings = SETTINGS

    with ensemble_lines(size) as lines, contextlib.ExitStack() as stack:
        servers = [stack.enter_context(Server(debian_class_path(), settings=lines, myid=n + 1)) for n in range(size)]
        for server in servers:
            server.wait_serving()
        yield ",".join(server.connect_string for server in servers), [server.pid for server in servers]


def live_heap_bytes(pid: int) -> int:
    """Runs a full garbage collection in the JVM, and returns the size of the remaining objects. Raises CalledProcessError or RuntimeError."""
    histogram = subprocess.run(["jcmd", str(pid), "GC.class_histogram"], check=True, stdout=subprocess.PIPE, text=True).stdout
    if (total := re.search(r"^Total\s+\d+\s+(\d+)$", histogram, re.MULTILINE)) is None:
        raise RuntimeError(f"cannot read the heap of process {pid}: jcmd printed {histogram[-300:]!r}")
    return int(total[1])
