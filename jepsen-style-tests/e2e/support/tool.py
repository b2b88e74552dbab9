"""Runs conclavectl against a cluster, for the tests of dynamic configuration."""

import json
import pathlib
import re
import signal
import subprocess
import time
from typing import Any

from cluster import HANG_LIMIT_S, Cluster, ProductionCluster
from e2e.support.ctl import tool_environment


class Tool:
    """conclavectl, for one cluster."""

    def __init__(self, program: str, cluster: Cluster, folder: pathlib.Path):
        self.program = program
        self.endpoints = ",".join(cluster.endpoints)
        self.folder = folder
        self.environment = tool_environment() | {"ETCDCTL_ENDPOINTS": self.endpoints}
        if isinstance(cluster, ProductionCluster):
            self.environment |= cluster.environment

    def run(self, *words: str, status: int = 0, **variables: str) -> str:
        """What the command prints, the standard error too."""
        done = subprocess.run(
            [self.program, *words],
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env=self.environment | variables,
            check=False,
            timeout=HANG_LIMIT_S,
        )
        assert done.returncode == status, f"{words}: status {done.returncode}, wanted {status}\n{done.stdout}"
        return done.stdout

    def start(self, *words: str) -> subprocess.Popen:
        return subprocess.Popen([self.program, *words], text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=self.environment)

    def file(self, name: str, content: Any) -> str:
        path = self.folder / name
        if isinstance(content, bytes):
            path.write_bytes(content)
        else:
            path.write_text(content if isinstance(content, str) else json.dumps(content))
        return str(path)


def read_until(process: subprocess.Popen, pattern: str) -> str:
    """Returns the next line of the process that matches. Fails if the process exits or hangs first."""
    assert process.stdout is not None
    signal.alarm(HANG_LIMIT_S)
    while not re.search(pattern, line := process.stdout.readline()):
        assert line, f"the output ended without {pattern!r}"
    signal.alarm(0)
    return line


def many_readers(tool: Tool, program: str, count: int, changes: int, pause_s: float) -> None:
    """One change reaches all readers."""
    tool.run("config", "publish", tool.file("many.json", {"number": 0}))
    with subprocess.Popen(
        ["prlimit", f"--nofile={count + 1024}:", program, tool.endpoints, "many", str(count)], text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as readers:
        assert readers.stdin is not None and readers.stdout is not None
        read_until(readers, "^open ")
        took, plain = [], []
        for number in range(1, changes + 1):
            readers.stdin.write(f"{number}\n")
            readers.stdin.flush()
            _, readers_ms, watchers_ms = read_until(readers, "^reached ").split()
            took.append(int(readers_ms))
            plain.append(int(watchers_ms))
            time.sleep(pause_s)  # separates the measurements
        readers.stdin.close()
    assert min(took + plain) >= 0, (took, plain)
    print(f"a change reaches {count} readers in {sorted(took)} ms, and as many plain watchers in {sorted(plain)} ms", flush=True)
