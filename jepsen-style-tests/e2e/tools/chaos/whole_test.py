"""conclave-chaos as users run it, on real members: a run with load and a service beside it, in which a leader is killed and another
one cut off, a scenario in Python, and a run that is killed itself.

    python3 -m e2e chaos [--timing]

With --timing the tool checks its default latency bounds, and the run must reach a number of operations.
"""

import json
import os
import subprocess
import tempfile
import time

import yaml

from chaos.catalogue import path_of
from cluster import HANG_LIMIT_S
from e2e.support.settings import CHAOS, EXAMPLES, TIMING

WORKER = path_of("worker")
DEPOSE = {"kind": "pause-program", "at_s": 0.2, "for_s": 1.0, "members": ["leading-copy"], "past_lease": True}
TIMED_SCHEDULE = {
    "seconds": 7.0,
    "faults": [
        DEPOSE,
        {"kind": "kill", "at_s": 2.5, "for_s": 1.0, "members": ["leader"]},
        {"kind": "partition", "at_s": 5.0, "for_s": 1.0, "members": ["leader"]},
    ],
}
# These faults overlap. A slow heal between them would postpone the second one, perhaps beyond the end of the run.
SCHEDULE = {
    "seconds": 4.0,
    "faults": [
        DEPOSE,
        {"kind": "kill", "at_s": 1.0, "for_s": 1.5, "members": ["leader"]},
        {"kind": "partition", "at_s": 2.4, "for_s": 1.5, "members": ["leader"]},
    ],
}
TIMED_CHECKED_MIN = {
    "linearizability": 500,
    "all members hold the same": 3,
    "one leader at a time: worker/done": 20,
    "no lost update: worker/done": 20,
    "the service returns: worker/done": 2,
    "service returns within 2 s of the last heal": 2,
}
CHECKED_MIN = {
    "linearizability": 1,
    "all members hold the same": 3,
    "one leader at a time: worker/done": 1,
    "no lost update: worker/done": 2,
    "the service returns: worker/done": 1,
    f"service returns within {HANG_LIMIT_S} s of the last heal": 1,
}


def start_chaos(*arguments: str, temporary: str = "/tmp") -> "subprocess.Popen[str]":
    """Starts conclave-chaos with the examples' programs on the path."""
    return subprocess.Popen(
        [CHAOS, *arguments],
        env=os.environ | {"PATH": f"{EXAMPLES}:{os.environ['PATH']}", "TMPDIR": temporary},
        text=True,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )


def processes_below(directory: str) -> list[str]:
    """Those that name the directory in their command line or environment."""
    found = []
    for process in filter(str.isdigit, os.listdir("/proc")):
        try:
            for part in ("cmdline", "environ"):
                with open(f"/proc/{process}/{part}", "rb") as file:
                    if os.fsencode(directory) in file.read():
                        found.append(process)
        except OSError:
            pass  # it ended, or is not ours
    return found


def worker_without_timing(directory: str) -> str:
    """Writes a copy of the worker's scenario whose latency bounds are the hang limit, and returns its path."""
    with open(WORKER, encoding="utf-8") as file:
        scenario = yaml.safe_load(file) | {"recovery-max": f"{HANG_LIMIT_S}s"}
    for wanted in scenario["properties"]:
        if "recovers" in wanted:
            wanted["recovers"]["within"] = f"{HANG_LIMIT_S}s"
        if "one-leader" in wanted:
            wanted["one-leader"]["lease"] = f"{HANG_LIMIT_S}s"
    path = os.path.join(directory, "worker.yaml")
    with open(path, "w", encoding="utf-8") as file:
        yaml.safe_dump(scenario, file)
    return path


def passes(directory: str) -> None:
    output = os.path.join(directory, "result.json")
    began = time.monotonic()
    scenario, schedule = (WORKER, TIMED_SCHEDULE) if TIMING else (worker_without_timing(directory), SCHEDULE)
    process = start_chaos(
        "run",
        "--scenario",
        scenario,
        "--workload",
        "register",
        "--schedule",
        json.dumps(schedule),
        "--seed",
        "1",
        "--reduce-time",
        "0",
        "--result",
        output,
        "--report",
        os.path.join(directory, "report.html"),
    )
    said, _ = process.communicate()  # the tool limits each of its waits
    assert process.returncode == 0, f"status {process.returncode}:\n{said}"
    with open(output, encoding="utf-8") as file:
        result = json.load(file)
    assert [fault["kind"] for fault in result["faults"]] == ["pause-program", "kill", "partition"], result["faults"]
    assert not TIMING or len({span["member"] for span in result["leaders"]}) > 1, result["leaders"]
    checked = {one.get("checker") or one["name"]: one["checked"] for one in (*result["verdicts"], *result["properties"])}
    for name, least in (TIMED_CHECKED_MIN if TIMING else CHECKED_MIN).items():
        assert checked.get(name, 0) >= least, f"{name}: {checked.get(name)} checked, at least {least} are wanted\n{said}"
    print(f"passed in {time.monotonic() - began:.1f} s: {checked}", flush=True)


def breaks_by_itself(directory: str) -> None:
    output = os.path.join(directory, "result.json")
    limits = () if TIMING else (f"--within={HANG_LIMIT_S}", f"--returns-within={HANG_LIMIT_S}")
    process = start_chaos("run", "--scenario", "failover", "--rounds", "1", "--seed", "1", *limits, "--result", output)
    said, _ = process.communicate()  # the tool limits each of its waits
    assert process.returncode == 0, f"status {process.returncode}:\n{said}"
    with open(output, encoding="utf-8") as file:
        result = json.load(file)
    assert [fault["kind"] for fault in result["faults"]] == ["kill", "partition"], result["faults"]
    checked = {one["name"]: one["checked"] for one in result["properties"]}
    assert checked["all members hold the same"] == 3 and checked["there is soon another leader"] == 2, checked
    print(f"a scenario in Python passed in {result['seconds']:.1f} s: {checked}", flush=True)


def leaves_nothing(directory: str) -> None:
    """After kill -9 in the middle of a fault, and of a run on parallel clusters."""
    pause = {"faults": [{"kind": "pause", "at_s": 1, "for_s": 600, "members": ["m0"]}]}
    kill_at(directory, "paused", "--schedule", json.dumps(pause))
    kill_at(directory, "learn the requests", "--faults", "pause", "--time", "10m", "--jobs", "2")


def kill_at(directory: str, text: str, *options: str) -> None:
    """Kills the run when it prints the text, and waits until nothing of it is left."""
    process = start_chaos("run", "--scenario", WORKER, "--seed", "1", *options, temporary=directory)
    assert process.stdout is not None
    for line in process.stdout:
        if text in line:
            break
    assert len(processes_below(directory)) >= 6, "members and workers run"
    process.kill()
    process.wait()
    deadline = time.monotonic() + HANG_LIMIT_S
    while left := processes_below(directory) + [name for name in os.listdir(directory) if "-ports-" not in name]:
        assert time.monotonic() < deadline, f"left after kill -9: {left}"
        time.sleep(0.05)
    print("nothing is left after kill -9", flush=True)


def main() -> int:
    for step in (passes, breaks_by_itself, leaves_nothing):
        with tempfile.TemporaryDirectory(prefix="chaos-test-") as directory:
            step(directory)
    return 0
