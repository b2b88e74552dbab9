"""Saves runs on a real member with --history, and checks that `judge` gives their verdicts again.

python3 -m e2e chaos_saved_run
"""

import json
import pathlib
import subprocess
import tempfile

from e2e.support.settings import CHAOS

# The program writes the same number twice, and then creates the file that the scenario waits for.
PYTHON_SCENARIO = '''"""Two loads and a service that loses an update."""
import os
from cluster import HANG_LIMIT_S, wait_until

def run(trial):
    with trial.cluster(size=1) as cluster:
        for _ in range(2):
            with trial.load("register", rate=200):
                trial.wait(0.2)
        put = f"until {trial.program('conclavectl')} put count 1; do sleep 0.1; done"
        programs = {"counter": {"command": ["sh", "-c", f"{put}; {put}; touch {cluster.directory}/written; exec sleep 600"]}}
        with trial.service(programs, [{"no-lost-update": {"key": "count"}}]):
            wait_until(lambda: os.path.exists(f"{cluster.directory}/written"), HANG_LIMIT_S, "two writes")
'''
YAML_SCENARIO = """
programs:
  idle: {command: [sleep, "600"], ready: {run: "true"}}
properties:
- no-lost-update: {key: count}
- command: {run: ["true"]}
"""


def judged_like_the_run(scenario: pathlib.Path, status: int, *options: str) -> dict:
    """Runs the scenario and judges its history. Returns the second result."""
    saved, output = scenario.with_suffix(".saved"), scenario.with_suffix(".json")
    for words in (
        ["run", "--scenario", scenario, "--seed", "1", "--history", saved, *options],
        ["judge", saved, "--result", output, "--report", scenario.with_suffix(".html")],
    ):
        done = subprocess.run([CHAOS, *words], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert done.returncode == status, f"{words[0]}: status {done.returncode}\n{done.stdout}{done.stderr}"
        scenario.unlink(missing_ok=True)  # judge must not need it
    first, second = (json.loads(path.read_text()) for path in (saved / "result.json", output))
    unmarked = [{name: value for name, value in one.items() if name != "carried_over"} for one in second["properties"]]
    assert second | {"properties": unmarked} == first, f"{first}\n{second}"
    assert "--history" not in first["command"], first["command"]
    return second


def checked_again(result: dict) -> list[str]:
    return [one.get("workload") or f"{one['verdict']} {one['name']}" for one in (*result["verdicts"], *result["properties"]) if not one.get("carried_over")]


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="chaos-test-") as directory:
        in_yaml, in_python = pathlib.Path(directory, "idle.yaml"), pathlib.Path(directory, "counter.py")
        in_yaml.write_text(YAML_SCENARIO)
        found = checked_again(judged_like_the_run(in_yaml, 2, "--members=1", "--time=1s", "--faults=none", "--workload=register", "--rate=200"))
        assert found == ["register", "UNKNOWN no lost update: count"], found
        in_python.write_text(PYTHON_SCENARIO)
        found = checked_again(judged_like_the_run(in_python, 1))
        assert found == ["register", "register", "FAIL no lost update: count"], found
    print("judge gives the verdicts of both runs again")
