"""What puts cost, and how late they are, beside a client that asks for too much, and by TLS: by hand, on a machine that has
nothing else to do.

    python3 -m benchmarks.beside
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time

from benchmarks import add_programs
from cluster import Authority, Binary, Cluster, Tls
from e2e.support.caller import Caller, add_users, password_of

PASSWORDS_A_SECOND = 10_000
PUTS_A_SECOND = 5_000
LIMITS = (100, 1_000)  # puts a second of a user who tries five times as many
OTHER_RUNS_LONGER_S = 2
SIGNS_IN_WITHIN_S = 0.5  # half of the time before it is measured


def user(name: str) -> str:
    return f"--user={name}:{password_of(name)}"


class Bench:
    """conclave-bench, for loads of one length."""

    def __init__(self, options: argparse.Namespace, cluster: Cluster):
        self._command = [options.bench, "--json"]
        self._all = f"--endpoints={','.join(cluster.endpoints)}"
        self._pids = ",".join(str(member.pid) for member in cluster.members)
        self._seconds = options.seconds

    def _start(self, endpoints: str, *load: str, stderr: int | None = None) -> "subprocess.Popen[str]":
        return subprocess.Popen([*self._command, endpoints, *load], stdout=subprocess.PIPE, stderr=stderr, text=True)

    def _start_measured(self, *load: str) -> "subprocess.Popen[str]":
        return self._start(self._all, f"--duration={self._seconds}", f"--server-pids={self._pids}", *load)

    def measure(self, *load: str) -> dict:
        """What it says of the load."""
        return said_by(self._start_measured(*load))

    def measure_beside(self, other: tuple[str, ...], *load: str, endpoint: str = "") -> tuple[dict, float]:
        """The same while the other load runs, at one member or all, and how many calls a second that one made."""
        seconds = self._seconds + OTHER_RUNS_LONGER_S
        measured = self._start_measured(*load)
        time.sleep(SIGNS_IN_WITHIN_S)  # or it may have to wait behind the other's attempts, which come from the same address
        beside = self._start(f"--endpoints={endpoint}" if endpoint else self._all, f"--duration={seconds}", "--warm-up=0", "--outstanding=200", *other,
                             stderr=subprocess.DEVNULL)
        result, calls = said_by(measured), said_by(beside)
        return result, (calls["operations"] + calls["errors"]) / seconds


def said_by(bench: "subprocess.Popen[str]") -> dict:
    said, _ = bench.communicate(timeout=60)
    if not said:
        raise RuntimeError(f"conclave-bench ended with status {bench.returncode}")
    return json.loads(said)


def passwords(options: argparse.Namespace) -> None:
    """Puts at a fixed rate, without and with somebody who tries passwords."""
    load = ("--op=put", f"--rate={PUTS_A_SECOND}", user("root"))
    ratios = []
    with Cluster(Binary.of(options.server), options.members) as cluster:
        add_users(cluster)
        bench = Bench(options, cluster)
        for _ in range(options.rounds):
            alone = bench.measure(*load)["latency_us"]
            result, tried = bench.measure_beside(("--op=sign-in", "--user=ada:wrong", f"--rate={PASSWORDS_A_SECOND}"), *load)
            busy = result["latency_us"]
            ratios.append(busy["p99"] / alone["p99"])
            print(f"beside {tried:.0f} wrong passwords a second the p99 of puts is {busy['p99']:.0f} us instead of {alone['p99']:.0f}, "
                  f"the median {busy['p50']:.0f} instead of {alone['p50']:.0f}", flush=True)
    print(f"passwords: p99 {statistics.median(ratios):.2f} times")


def limited(options: argparse.Namespace) -> None:
    """As many puts as there can be, without and with a user who tries more than the limits allow, at one member: each counts by itself."""
    load = ("--op=put", "--outstanding=64", user("root"))
    for limit in LIMITS:
        shares = []
        with tempfile.NamedTemporaryFile("w", suffix=".yaml") as limits:
            limits.write(f"limits:\n  - user: ada\n    requests: {limit}/s\n")
            limits.flush()
            with Cluster(Binary.of(options.server), options.members, flags=(f"--rate-limits-file={limits.name}",)) as cluster:
                add_users(cluster)
                with Caller(cluster.members[0], "root") as root:
                    root.call("Auth.UserGrantRole", user="ada", role="root")  # or she may not put these keys
                bench = Bench(options, cluster)
                before = bench.measure(*load)["ops_per_s"]
                for _ in range(options.rounds):  # each between two without her, for a store that grows gets slower
                    result, tried = bench.measure_beside(("--op=put", user("ada"), f"--rate={5 * limit}"), *load, endpoint=cluster.endpoints[0])
                    after = bench.measure(*load)["ops_per_s"]
                    shares.append(2 * result["ops_per_s"] / (before + after))
                    print(f"beside {tried:.0f} puts a second of a user who may send {limit}, others have {result['ops_per_s']:.0f} a second, "
                          f"{before:.0f} before and {after:.0f} after", flush=True)
                    before = after
        print(f"limited to {limit}/s: others keep {100 * statistics.median(shares):.0f} %")


def tls(options: argparse.Namespace) -> None:
    """Processor time of the members for a put, in plain text and by TLS between all."""
    with tempfile.TemporaryDirectory() as directory:
        authority = Authority(os.path.join(directory, "authority"))
        secure = Tls(authority.cert, authority.issue(), authority.issue("client"))
        files = (f"--cacert={secure.authority}", f"--cert={secure.client.cert}", f"--key={secure.client.key}")
        for server in (options.server, "etcd"):
            ratios = []
            for _ in range(options.rounds):
                costs = []
                for way, arguments in ((None, ()), (secure, files)):
                    with Cluster(Binary.of(server), options.members, tls=way) as cluster:
                        cluster.leader()
                        costs.append(Bench(options, cluster).measure("--op=put", "--outstanding=64", *arguments)["server_cpu_us_per_op"])
                ratios.append(costs[1] / costs[0])
                print(f"{os.path.basename(server)}: a put by TLS takes {costs[1]:.1f} us of CPU, in plain text {costs[0]:.1f}", flush=True)
            print(f"tls: {os.path.basename(server)} {statistics.median(ratios):.2f} times")


TASKS = {"passwords": passwords, "limited": limited, "tls": tls}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_programs(parser, bench="conclave-bench")
    parser.add_argument("--task", choices=TASKS, action="append", help="one of them; may come again (default: all)")
    parser.add_argument("--members", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=5, help="of each load")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    for task in options.task or TASKS:
        TASKS[task](options)
    return 0


if __name__ == "__main__":
    sys.exit(main())
