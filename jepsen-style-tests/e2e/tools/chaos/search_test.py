"""Tests whole runs that learn a service's requests and play their rounds on parallel clusters.

python3 -m e2e chaos_search
"""

import json
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile
import unittest

from chaos import catalogue
from cluster import HANG_LIMIT_S
from cluster.ports import LOCK_DIRECTORY, reserve_ports
from e2e.support.settings import CHAOS

# It reads before it writes, so only a fault at the write loses that answer.
SHOP = """
import os, socket, time, uuid
from store_client import FIXED, Store, StoreError, created_at, encode, put
store, server, began = Store(), None, time.monotonic()
while True:
    if "PORT" in os.environ and not server and time.monotonic() >= began + int(os.environ["LATE"]):
        server = socket.create_server(("127.0.0.1", int(os.environ["PORT"])), reuse_port=True)
    order = uuid.uuid4()
    store.retry("kv/range", key=encode("price"))
    while True:
        key = f"orders/0{order if FIXED else uuid.uuid4()}"
        try:
            store.call("kv/txn", compare=[created_at(key, 0)], success=[put(key, f"order {order}")])
            break
        except StoreError:
            pass
    time.sleep(0.2)
"""
# It exits at an error of its first request, and retries all later ones unless it is broken.
STARTER = """
import time
from store_client import FIXED, Store, encode
store = Store()
store.call("kv/range", key=encode("settings"))
while True:
    (store.retry if FIXED else store.call)("kv/put", key=encode("beat"), value=encode("1"))
    time.sleep(0.1)
"""
# After its first error it sleeps for longer than the time limit, or for ever if it is broken.
SLEEPER = """
import time
from store_client import FIXED, Store, StoreError, encode
store = Store()
while True:
    try:
        store.call("kv/put", key=encode("beat"), value=encode("1"))
    except StoreError:
        time.sleep(6 if FIXED else 600)
    time.sleep(0.1)
"""
ONCE = [{"at-most-once": {"prefix": "orders/", "id": r"order (\S+)"}}]


class SearchTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "tmp").mkdir()
        os.makedirs(LOCK_DIRECTORY, mode=0o700, exist_ok=True)
        (self.folder / "tmp" / os.path.basename(LOCK_DIRECTORY)).symlink_to(LOCK_DIRECTORY)

    def chaos(self, *words):
        # Files that other tests write to the temporary directory would count as shared.
        environment = os.environ | {"TMPDIR": str(self.folder / "tmp")}
        done = subprocess.run([CHAOS, *words, "--result=result.json"], cwd=self.folder, env=environment, capture_output=True, text=True, check=False)
        self.output = done.stderr + done.stdout
        self.assertIn(done.returncode, (0, 1, 2), self.output)
        return json.loads((self.folder / "result.json").read_text())

    def run_service(self, code, properties, *options, **fields):
        program = {"command": [sys.executable, "-B", "-c", code], "env": {"PYTHONPATH": catalogue.GALLERY}, **fields}
        (self.folder / "s.yaml").write_text(json.dumps({"programs": {"w": program}, "properties": properties}))
        return self.chaos("run", "--scenario=s.yaml", "--members=1", "--seed=1", *options)

    def test_a_lost_answer_of_the_write_finds_the_duplicate_and_repeats_it(self):
        # A second cluster would play a random round during the calm round, and may find the flaw first.
        result = self.run_service(SHOP, ONCE, "--faults=lose-program-answers", "--reduce-time=0", "--jobs=1", copies=2)
        self.assertEqual(result["verdict"], "FAIL", self.output)
        self.assertRegex(self.output, r"latest faults:\n.* w-\d lost the answer to Txn orders/")
        self.assertIn("orders/", result["service"]["store"]["keys"][0]["key"])
        self.assertEqual(self.chaos(*shlex.split(result["command"])[1:], "--reduce-time=0")["verdict"], "FAIL", self.output)

    def test_the_twin_passes_on_several_clusters_and_is_judged_again(self):
        result = self.run_service(SHOP, ONCE, "--faults=lose-program-answers", "--env=FIXED=1", "--history=saved", "--report=report.html", copies=2)
        self.assertEqual(result["verdict"], "PASS", self.output)
        self.assertGreater(len(result["clusters"]), 1, self.output)
        again = self.chaos("judge", "saved")
        self.assertEqual(
            [(one["name"], one["verdict"], one["checked"]) for one in again["properties"]],
            [(one["name"], "PASS", one["checked"]) for one in result["properties"]],
        )
        self.assertEqual(list((self.folder / "tmp").glob("conclave-test-conclave-*")), [])

    def test_a_fixed_port_gets_one_cluster_and_a_short_time_names_the_missing_rounds(self):
        (port,) = reserve_ports(1)
        self.addCleanup(port.release)
        result = self.run_service(SHOP, ONCE, "--faults=lose-program-answers,kill", "--env=FIXED=1", f"--env=PORT={port.number}", "--env=LATE=0", "--time=5s")
        self.assertIn(f"one cluster at a time, because the programs may share port {port.number}", self.output)
        self.assertEqual((result["verdict"], len(result["clusters"])), ("UNKNOWN", 1), self.output)
        self.assertIn("stop the store for 45 s", result["properties"][-1]["explanation"])

    def test_a_port_that_is_bound_later_makes_the_run_start_over_alone(self):
        (port,) = reserve_ports(1)
        self.addCleanup(port.release)
        result = self.run_service(SHOP, ONCE, "--faults=lose-program-answers", "--env=FIXED=1", f"--env=PORT={port.number}", "--env=LATE=2")
        self.assertIn(f"may share port {port.number}", self.output)
        self.assertEqual((result["verdict"], len(result["clusters"])), ("PASS", 1), self.output)

    def test_a_service_that_starts_on_no_second_cluster_gets_one(self):
        code = "import os, socket; lock = socket.socket(socket.AF_UNIX); lock.bind('\\0' + os.getcwd())" + SHOP
        result = self.run_service(code, ONCE, "--faults=lose-program-answers", "--env=FIXED=1")
        self.assertRegex(self.output, "did not start on a second cluster .*already in use")
        self.assertEqual((result["verdict"], len(result["clusters"])), ("PASS", 1), self.output)

    def test_an_exit_at_the_start_on_one_of_several_clusters_fails(self):
        # Directories are no files that have changed. The first cluster creates `a`, and one of the next two `b`.
        code = "import os; os.path.isdir('a') or os.mkdir('a') or os.environ.update(FIRST='1')\n"
        code += "try:\n    'FIRST' in os.environ or os.mkdir('b') or exit('crashed')\nexcept FileExistsError:\n    pass" + SHOP
        result = self.run_service(code, ONCE, "--faults=lose-program-answers", "--env=FIXED=1")
        self.assertEqual(result["verdict"], "FAIL", self.output)
        self.assertIn("crashed", self.output)

    def test_the_calm_round_waits_for_a_service_that_is_ready_before_it_writes(self):
        code = "import time; print('ready'); time.sleep(5)" + SHOP
        result = self.run_service(code, ONCE, "--faults=lose-program-answers", "--reduce-time=0", ready={"line": "ready"})
        self.assertEqual(result["verdict"], "FAIL", self.output)

    def test_a_process_may_exit_at_an_error_of_its_first_requests_only(self):
        for request, restart, fixed, verdict in (("Range settings", True, 1, "PASS"), ("Put beat", False, 0, "FAIL")):
            fault = {"kind": "lose-program-answers", "at_s": 0.2, "for_s": 0.2, "members": ["w"], "after": request, "restart": restart}
            properties = [{"recovers": {"key": "beat", "within": HANG_LIMIT_S}}]
            result = self.run_service(STARTER, properties, f"--schedule={json.dumps({'faults': [fault]})}", f"--env=FIXED={fixed}", "--reduce-time=0")
            self.assertEqual(result["verdict"], verdict, self.output)

    def test_a_service_may_return_late_within_its_grace_only(self):
        # An overloaded machine excuses a short outage, so the broken service runs until its violation is certain.
        for fixed, grace_s, length, verdict in ((1, HANG_LIMIT_S, {}, "PASS"), (0, 2, {"seconds": HANG_LIMIT_S}, "FAIL")):
            fault = {"kind": "disconnect-program", "at_s": 0.2, "for_s": 1, "members": ["w"], "grace_s": grace_s}
            properties = [{"recovers": {"key": "beat", "within": 3}}]
            result = self.run_service(SLEEPER, properties, f"--schedule={json.dumps({**length, 'faults': [fault]})}", f"--env=FIXED={fixed}", "--reduce-time=0")
            self.assertEqual(result["verdict"], verdict, self.output)

    def test_parallel_runs_keep_their_files_apart(self):
        command = [CHAOS, "run", "--members=1", "--faults=none", "--time=1s", "--workload=register", "--rate=200", "--seed=4", "--runs=2", "--jobs=2"]
        done = subprocess.run([*command, "--result=result.json", "--history=saved"], cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr + done.stdout)
        self.assertEqual([json.loads((self.folder / f"result-{seed}.json").read_text())["seed"] for seed in (4, 5)], [4, 5])
        self.assertEqual(subprocess.run([CHAOS, "judge", "saved"], cwd=self.folder, capture_output=True, check=False).returncode, 0)
