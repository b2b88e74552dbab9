"""The workloads of conclave-chaos-clients fail behind a proxy that drops acknowledged writes, or drops or doubles one watch event.
They pass on a correct store, also while it is compacted. A saved history always gets the verdicts of its run.

    python3 -m e2e chaos_verdicts [--full]
"""

import argparse
import contextlib
import functools
import os
import re
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from chaos.load import ClientsFailed, Load, judged_again, workloads_of
from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support import rpc
from e2e.support.settings import CHAOS_CLIENTS, SERVER
from e2e.tools.chaos.faulty_proxy import FaultyProxy, OneWrongEvent

# For each workload: a pattern for the keys whose puts are dropped, and how many. A client that times out does not get the acknowledgement.
# Rollouts of config are dropped too, because one that starts can keep its operator busy for 20 s.
DROPPED = {
    "append": (b"/append/", 20),
    "bank": (b"/bank/", 20),
    "config": (b"config(.stage)?/", 20),
    "election": (b"/fenced/", 2),
    "lease": (b"/lease/", 5),
    "lock": (b"/fenced/", 2),
    "register": (b"/register/", 40),
    "watch": (b"/watch/", 10),
    "write-once": (b"/write-once/", 10),
}


@contextlib.contextmanager
def load_of(program, endpoints, workloads, rate=50):
    """Runs the workloads until the block ends. Then the load has its verdicts, which its saved history must get too."""
    with tempfile.TemporaryDirectory(prefix="chaos-history-") as directory:
        with Load(program, endpoints, workloads, 1, rate, mock.Mock(), history=directory) as load:
            yield load
            load.finish()
        assert judged_again(program, directory, load.began) == load.verdicts, load.verdicts


def dropped_writes_fail(program, member, workload):
    pattern, count = DROPPED[workload]
    with contextlib.closing(FaultyProxy(member)) as proxy, load_of(program, proxy.endpoints, [workload]) as load:
        seen = []

        def drops(txn):
            if not any(re.search(pattern, op.request_put.key) for outer in txn.success for op in (outer, *outer.request_txn.success)):
                return False
            seen.append(txn)
            return len(seen) > 1 and proxy.dropped < count  # the first write sets the workload up

        proxy.drops = drops
        wait_until(lambda: proxy.dropped >= count, HANG_LIMIT_S, f"{count} dropped writes of {workload}")
    assert load.verdicts[0]["verdict"] == "FAIL", load.verdicts
    return f"{workload} with dropped writes: {load.verdicts[0]['anomaly']}"


def one_wrong_event_fails(program, member, doubles):
    """The lease workload has no watch but the one that records its events."""
    with contextlib.closing(FaultyProxy(member)) as proxy:
        proxy.changes = wrong = OneWrongEvent(doubles, position=3)
        with load_of(program, proxy.endpoints, ["lease"]) as load:
            wait_until(lambda: wrong.event is not None, HANG_LIMIT_S, "the wrong event")
    assert load.verdicts[0]["anomaly"] == ("watch-duplicate" if doubles else "watch-gap"), load.verdicts
    return f"one {'doubled' if doubles else 'dropped'} event: {load.verdicts[0]['anomaly']}"


def a_correct_store_passes_the_shortest_run(program, member):
    with contextlib.closing(FaultyProxy(member)) as proxy, load_of(program, proxy.endpoints, ["lease", "register"]) as load:
        pass
    assert [one["verdict"] for one in load.verdicts] == ["PASS", "PASS"], load.verdicts
    return "a run that is finished at once waits for a lease to expire"


def a_bad_history_is_an_error(program, member):
    def error_of(action):
        try:
            action()
        except ClientsFailed as error:
            return str(error)
        raise AssertionError("no error")

    with tempfile.TemporaryDirectory(prefix="chaos-history-") as directory:
        path = os.path.join(directory, "clients.jsonl")
        again = functools.partial(judged_again, program, directory)
        assert error_of(again) == f"cannot read the history {path}: No such file or directory"
        with Load(program, [member], ["bank"], 1, 100, mock.Mock(), history=directory) as load:
            load.finish()
        os.truncate(path, os.path.getsize(path) - 5)
        assert "the file is truncated" in error_of(again)
        with Load(program, [member], ["bank"], 1, 100, mock.Mock(), history=directory):
            pass  # killed before it finishes
        assert "the file is empty" in error_of(again)
        assert "cannot save the history" in error_of(Load(program, [member], ["bank"], 1, 100, mock.Mock(), history=path).__enter__)
    return "a missing, truncated or empty history is an error"


def all_pass_beside_compactions(server, program):
    workloads = workloads_of(program)
    with Cluster(Binary.of(server), size=3) as cluster, rpc.Connection(cluster.endpoints[2]) as connection:
        with load_of(program, cluster.endpoints, workloads, rate=450) as load:
            for turn in range(10):
                time.sleep(0.5)
                revision = connection.call_until_served("KV.Put", key=b"compacted").header.revision
                with contextlib.suppress(rpc.grpc.RpcError):  # an election may interrupt it
                    connection.call("KV.Compact", revision=revision)
                if turn == 3:
                    cluster.members[0].kill()
                if turn == 7:
                    cluster.members[0].start()
    assert {one["workload"] for one in load.verdicts if one["verdict"] == "PASS"} == set(workloads), load.verdicts
    assert all(one["verdict"] == "PASS" for one in load.verdicts), load.verdicts
    return "all workloads pass beside compactions and a killed member"


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--full", action="store_true", help="run the slow cases instead of the quick ones")


def main(options: argparse.Namespace):
    program = CHAOS_CLIENTS
    assert sorted(DROPPED) == sorted(workloads_of(program))
    # These sleep for seconds at a time.
    slow = ("config", "election", "lock")
    with Cluster(Binary.of(SERVER)) as cluster, ThreadPoolExecutor(4) as pool:
        member = cluster.endpoints[0]
        cases = [pool.submit(dropped_writes_fail, program, member, name) for name in DROPPED if (name in slow) == options.full]
        if options.full:
            print(all_pass_beside_compactions(SERVER, program), flush=True)
        else:
            cases += [pool.submit(one_wrong_event_fails, program, member, doubles) for doubles in (False, True)]
            cases += [pool.submit(case, program, member) for case in (a_correct_store_passes_the_shortest_run, a_bad_history_is_an_error)]
        for case in cases:
            print(case.result(), flush=True)
