"""The client library in real processes: services that are killed, members that are killed or stand still, and programs of
etcd in the same election.

    python3 -m e2e services [--thorough] [--timing]

It checks the order of events. --timing also checks how long a handover and a call take, and needs an idle machine.
--thorough does more of everything.
"""

import argparse
import json
import select
import signal
import subprocess
import time
from typing import Callable

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from cluster.waiting import ETCDCTL_HANG_LIMITS
from e2e.support.driver import LONG_TTL, Driver
from e2e.support.settings import DRIVER, SERVER, TIMING

TTL_S = 3
DEFAULT_TTL_S = 10  # HoldOptions::ttl
DEFAULT_TIMEOUT_S = 5  # ClientOptions::timeout
AT_ONCE_S = 0.1  # docs/reference/elections.md: a release is followed "at once"


def etcdctl(cluster: Cluster, *arguments: str) -> list[str]:
    """Returns the command line of an etcdctl that times out only after the hang limit."""
    return ["env", "ETCDCTL_API=3", "etcdctl", "--endpoints", ",".join(cluster.endpoints), *ETCDCTL_HANG_LIMITS, *arguments]


def wait_queued(cluster: Cluster, name: str, after: int, *flags: str) -> int:
    """Blocks until the election has a key that was created after this revision, and returns that key's revision."""

    def newer() -> int:
        listed = subprocess.check_output(etcdctl(cluster, "get", "--prefix", f"{name}/", "-w", "json", *flags))
        newest = max((pair["create_revision"] for pair in json.loads(listed).get("kvs", [])), default=0)
        return newest if newest > after else 0

    return wait_until(newer, HANG_LIMIT_S, f"another candidate for {name}")


def replace_leader(cluster: Cluster, meanwhile: Callable[[], None]) -> None:
    """Kills the store's leader, calls `meanwhile` once there is another one, and restarts the killed member."""
    killed = cluster.leader()
    killed.kill()
    wait_until(lambda: cluster.leader() is not killed, HANG_LIMIT_S, "another leader")
    meanwhile()
    killed.start()
    killed.wait_healthy()


def hand_over(program: str, cluster: Cluster, rounds: int, timing: bool) -> None:
    """A leading service is killed, and another one leads; one that releases hands over at once."""

    def measure(name: str, ttl: str, step_down: Callable[[Driver], None]) -> float:
        with Driver(program, cluster, "lead", name, ttl) as leader:
            token = int(leader.line("leads")[1])
            with Driver(program, cluster, "lead", name, LONG_TTL) as candidate:
                wait_queued(cluster, name, token)
                begun = time.monotonic()
                step_down(leader)
                next_token = int(candidate.line("leads")[1])
                assert next_token > token, f"token {next_token} after {token}"
                return time.monotonic() - begun

    killed_s = max(measure(f"killed{number}", str(TTL_S), Driver.kill) for number in range(rounds))
    released_s = max(measure(f"released{number}", LONG_TTL, lambda leader: leader.say("release")) for number in range(rounds))
    print(f"another leads after kill -9: {killed_s:.2f} s at most, TTL {TTL_S} s; after a release: {1000 * released_s:.0f} ms at most", flush=True)
    if timing:
        assert killed_s <= TTL_S + AT_ONCE_S, "a killed leader was not replaced when its TTL was over"
        assert released_s <= AT_ONCE_S, "a release was not followed at once"


def insisting(program: str, cluster: Cluster) -> None:
    """A leader whose key is deleted works on: it is not called beside itself, and the store refuses what it writes."""
    with Driver(program, cluster, "insist", "insists", LONG_TTL) as driver:
        driver.line("leads")
        subprocess.run(etcdctl(cluster, "del", "--prefix", "insists/"), check=True, stdout=subprocess.DEVNULL)
        assert driver.line("wrote")[1] == "FAILED_PRECONDITION"
        assert driver.line("leads")[1] == "1", "called beside itself"
        assert driver.line("ended")[1] == "OK"
    print("a leader that does not stop is refused by the store", flush=True)


def leaders_of_the_store(program: str, cluster: Cluster, kills: int, timing: bool) -> None:
    """The store's leader is killed again and again: no leadership moves. With `timing` the lease has the default TTL, and
    the kills go on for longer than that."""
    with Driver(program, cluster, "lead", "stays", str(DEFAULT_TTL_S) if timing else LONG_TTL) as leader:
        token = int(leader.line("leads")[1])
        with Driver(program, cluster, "lead", "stays", LONG_TTL) as candidate:
            wait_queued(cluster, "stays", token)
            for _ in range(kills):
                replace_leader(cluster, lambda: time.sleep(DEFAULT_TTL_S / kills if timing else 0))
            assert not candidate.has_said(within_s=0), "the leadership has moved"
        leader.say("holds")
        assert leader.line("holds")[1] == "1", "the leadership is lost"
    print(f"{kills} leaders of the store killed: the leadership stays", flush=True)


def turns_with_etcdctl(program: str, cluster: Cluster) -> None:
    """etcdctl, whose elections and locks are Go's package concurrency, and the library take turns."""

    def go_on(process: subprocess.Popen) -> str:
        assert process.stdout is not None
        signal.alarm(HANG_LIMIT_S)
        line = process.stdout.readline().strip()
        signal.alarm(0)
        return line

    for name, command in (("election", ("elect", "election", "theirs")), ("mutex", ("lock", "mutex", "--ttl", LONG_TTL))):
        with Driver(program, cluster, "lead", name, LONG_TTL) as ours:
            token = int(ours.line("leads")[1])
            theirs = subprocess.Popen(etcdctl(cluster, *command), text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
            try:
                queued = wait_queued(cluster, name, token)
                with Driver(program, cluster, "lead", name, LONG_TTL) as again:
                    wait_queued(cluster, name, queued)
                    assert not select.select([theirs.stdout], [], [], 0)[0], "etcdctl did not wait for its turn"
                    ours.say("release")
                    assert go_on(theirs).startswith(f"{name}/"), "etcdctl did not get its turn"
                    assert not again.has_said(within_s=0), "the library did not wait for its turn"
                    theirs.send_signal(signal.SIGINT)
                    again.line("leads")
            finally:
                theirs.kill()
                theirs.wait()
    print("etcdctl elect and lock take turns with the library", flush=True)


def count(program: str, cluster: Cluster, kills: int, between: int, exact: bool) -> None:
    """Increments through kills of the store's leader: the sum is exact if the store keeps the results of requests. Each
    thread makes `between` increments before each kill."""
    with Driver(program, cluster, "increment", "number") as driver:
        for _ in range(kills):
            driver.progress(between)
            replace_leader(cluster, lambda: driver.progress(2))
        done = driver.finish("sum")
    print(f"increments through {kills} kills: {done}", flush=True)
    assert not exact or done["sum"] == done["increments"], "the sum is wrong"


def standing_still(program: str, cluster: Cluster, exact: bool, timing: bool) -> None:
    """Each member in turn stands still, so the client's own and the leader are among them: calls go on elsewhere, and the
    watch misses nothing."""
    with Driver(program, cluster, "calls") as driver:
        for member in cluster.members:
            driver.progress(10)
            cluster.faults.pause(member)
            driver.progress(2)  # the second call of each thread begins and ends during the pause
            cluster.faults.resume(member)
            member.wait_healthy()
        driver.progress(10)
        done = driver.finish("calls")
    print(f"members that stand still: {done}", flush=True)
    assert done["missed"] == 0, "the watch has missed events"
    # etcd keeps no results of requests, so a write whose answer is lost stays open there.
    assert not exact or done["failures"] == 0, "calls have failed"
    if timing and exact:
        assert done["longest_ms"] < 1000 * DEFAULT_TIMEOUT_S, "a call would have failed with the default timeout"


def signed_in(program: str) -> None:
    """An etcd that asks for users forgets their tokens when it starts again: a leader and a candidate sign in anew."""
    with Cluster(Binary.of("etcd"), size=1, flags=("--bcrypt-cost=4",)) as cluster:
        for command in (
            "user add root:secret",
            "user add service:pass",
            "role add services",
            "role grant-permission services readwrite users/ users0",
            "user grant-role service services",
            "user grant-role root root",
            "auth enable",
        ):
            subprocess.run(etcdctl(cluster, *command.split()), check=True, stdout=subprocess.DEVNULL)
        member = cluster.members[0]
        with Driver(program, cluster, "lead", "users/leader", LONG_TTL, user="service:pass@") as leader:
            token = int(leader.line("leads")[1])
            with Driver(program, cluster, "lead", "users/leader", LONG_TTL, user="service:pass@") as candidate:
                wait_queued(cluster, "users/leader", token, "--user", "root:secret")
                member.kill()
                member.start()
                member.wait_healthy()
                assert not leader.has_said(within_s=1), "the leadership is lost"
                leader.say("holds")
                assert leader.line("holds")[1] == "1", "the leadership is lost"
                leader.say("release")
                candidate.line("leads")
        with Driver(program, cluster, "lead", "elsewhere", LONG_TTL, user="service:pass@") as refused:
            assert "permission denied" in " ".join(refused.line("failed"))
    print("etcd with users: the campaign goes on when its token ends", flush=True)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--thorough", action="store_true", help="more of everything")


def main(arguments: argparse.Namespace) -> int:
    binary = Binary.of(SERVER)
    thorough, timing, exact = arguments.thorough, TIMING, binary.kind == "conclave"

    def give_up(*_: object) -> None:
        raise TimeoutError("no line in time")

    signal.signal(signal.SIGALRM, give_up)
    steps: list[Callable[[Cluster], None]] = [
        lambda cluster: hand_over(DRIVER, cluster, 20 if thorough else 2, timing),
        lambda cluster: insisting(DRIVER, cluster),
        lambda cluster: leaders_of_the_store(DRIVER, cluster, 10 if thorough else 2, timing),
        lambda cluster: turns_with_etcdctl(DRIVER, cluster),
        lambda cluster: count(DRIVER, cluster, *((20, 100) if thorough else (3, 20)), exact),
        lambda cluster: standing_still(DRIVER, cluster, exact, timing),
    ]
    with Cluster(binary, size=3) as cluster:
        for step in steps:
            step(cluster)
    signed_in(DRIVER)
    return 0
