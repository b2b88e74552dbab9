"""Kills members of a cluster under load and holds it to every write that it acknowledged.

First the leader is stopped by SIGTERM, --stop-rounds times: it must end with status 0. Then it is killed, --rounds
times. Each time writes must go on without it, and it must come back and catch up. Then all members are killed at once,
--all-rounds times. With --exchange the members are then stopped one by one and started as that program, as in an upgrade:
whatever write fails must succeed within --retry-within seconds when it is tried again at the next member, and with --driver a program whose
lease is renewed must go on leading, and a watch must miss nothing.
At the end each acknowledged write is read back through each member, linearizably and from the
member's own state, and the members' stores must be equal by HashKV.

    conclave-chaos run --scenario crash --rounds 50 --all-rounds 20
    conclave-chaos run --scenario crash --server OLD/conclave --exchange build/release/bin/conclave
"""

import contextlib
import json
from typing import Any, Iterator

from chaos.trial import Trial
from cluster import Binary, Cluster
from e2e.support.crash_load import CrashTest, now_us
from e2e.support.driver import Driver
from e2e.support.grpc_cluster import GrpcCluster

HELD_TTL_S = 5
WATCHED_S = 20


@contextlib.contextmanager
def kept(driver: str | None, cluster: Cluster) -> Iterator[None]:
    """While the block runs, a leadership and a watch go on; without a driver there are none."""
    if driver is None:
        yield
        return
    with Driver(driver, cluster, "lead", "exchange", str(HELD_TTL_S)) as leader:
        leader.line("leads")
        with Driver(driver, cluster, "calls", str(WATCHED_S)) as watching:
            yield
            said = watching.line("calls")
        leader.say("holds")
        holds = leader.line("holds")[1] == "1"
    print(f"exchange: the leadership {'stays' if holds else 'IS LOST'}; {' '.join(said)}")
    assert holds and said[said.index("missed") + 1] == "0", "a lease or a watch was not kept"


def options(parser: Any) -> None:
    parser.add_argument("--load", help="conclave-crash-load (default: that of this build)")
    parser.add_argument("--stop-rounds", type=int, default=1, help="how often the leader is stopped (default 1)")
    parser.add_argument("--rounds", type=int, default=3, help="how often the leader is killed (default 3)")
    parser.add_argument("--all-rounds", type=int, default=2, help="how often all members are (default 2)")
    parser.add_argument("--exchange", metavar="PROGRAM", help="exchange the members for this server program at the end")
    parser.add_argument("--retry-within", type=float, default=2, metavar="SECONDS",
                        help="how soon a write must succeed that failed in the exchange (default 2)")
    parser.add_argument("--driver", help="conclave-client-driver, to have a lease and a watch outlive the exchange")
    parser.add_argument("--json", action="store_true", help="print the figures as a line of JSON, too")


def run(trial: Trial) -> None:
    asked = trial.options
    with trial.watched(GrpcCluster(trial.server, 3, trial.keep)) as cluster:
        test = CrashTest(cluster, asked.load or trial.program("conclave-crash-load"))
        try:
            for i in range(asked.stop_rounds):
                test.stop_leader(f"stop {i + 1}/{asked.stop_rounds}")
            for i in range(asked.rounds):
                test.kill_leader(f"leader {i + 1}/{asked.rounds}")
            for i in range(asked.all_rounds):
                test.kill_all(f"all {i + 1}/{asked.all_rounds}")
            exchange_began = now_us()
            if asked.exchange:
                with kept(asked.driver, cluster):
                    for i, member in enumerate(cluster.members):
                        test.exchange(f"exchange {i + 1}/{cluster.size}", member, Binary.of(asked.exchange))
            load = test.judge(trial)
            if asked.exchange:
                trial.check("writes that fail in an exchange soon succeed", test.retries_succeeded(exchange_began, asked.retry_within, load),
                            f"{asked.retry_within:g} s are allowed", cluster.size, "exchanges")
        finally:
            test.close()
    tell(trial, test, load)


def tell(trial: Trial, test: CrashTest, load: dict) -> None:
    """The figures."""
    kinds = ("stop", "leader", "all", "exchange")
    summary = {"server": trial.server.kind, "load": load, "well": trial.is_well()} | {kind: test.summary(kind) for kind in kinds}
    for kind in kinds:
        if summary[kind]["rounds"]:
            gap = summary[kind]["gap_ms"]
            print(f"{kind}: gap of acknowledged writes, median {gap['median']:.0f} ms, worst {gap['worst']:.0f} ms "
                  f"over {summary[kind]['rounds']} rounds")
    print(f"{load['acknowledged']} writes acknowledged, {load['failed']} failed; "
          f"{'all is well' if summary['well'] else 'NOT ALL IS WELL'}")
    if trial.options.json:
        print(json.dumps(summary))
