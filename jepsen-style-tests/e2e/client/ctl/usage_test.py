"""Tests `conclavectl usage` with real servers. kvstore/testing/usage_test.cc compares the sums with a full scan of random stores.

    python3 -m e2e ctl_usage [unittest's arguments]

With --timing it also checks that measuring a million prefixes does not delay other requests.
"""

import base64
import json
import time

from cluster import Binary, Cluster
from e2e.support.ctl import ToolTest, tool_environment
from e2e.support.http_json import post
from e2e.support.settings import SERVER


class UsageTest(ToolTest):
    def cluster(self, size: int = 1, flags: tuple[str, ...] = ()) -> None:
        self.servers = self.enterContext(Cluster(Binary.of(SERVER), size, flags=("--bcrypt-cost=4", *flags)))
        self.environment = tool_environment() | {"ETCDCTL_ENDPOINTS": self.servers.endpoints[0]}

    def output(self, *arguments: str) -> str:
        done = self.ctl(*arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def put(self, pairs: dict[bytes, bytes]) -> None:
        post(
            self.servers.members[0],
            "kv/txn",
            {"success": [{"request_put": {"key": base64.b64encode(key).decode(), "value": base64.b64encode(value).decode()}} for key, value in pairs.items()]},
        )

    def test_totals_equal_a_scan_and_leave_out_history(self) -> None:
        self.cluster(flags=("--max-txn-ops=1000",))
        for value in (b"old" * 50, b"new"):
            for folder in range(3):
                self.put({b"/jobs/%d/%d" % (folder, i): value * (folder + 1) for i in range(900)})
        self.put({b"/large": b"x" * 200_000})
        self.output("del", "--prefix", "/jobs/1/5")
        usage = json.loads(self.output("usage", "--depth=2", "-w", "json"))
        names = [base64.b64decode(entry["name"]).decode() for entry in usage["entries"]]
        self.assertEqual(names, ["/large", "/jobs/", "/jobs/2/", "/jobs/0/", "/jobs/1/"])
        for name, totals in [("/", usage), *zip(names, usage["entries"], strict=True)]:
            kvs = json.loads(self.output("get", "--prefix", name, "-w", "json"))["kvs"]
            payload = sum(len(base64.b64decode(kv["key"])) + len(base64.b64decode(kv["value"])) for kv in kvs)
            self.assertEqual(totals["keys"], len(kvs), name)
            self.assertTrue(payload < totals["bytes"] <= payload + 16 * len(kvs), name)

    def test_table_is_a_tree_with_escaped_names(self) -> None:
        self.cluster()
        self.assertEqual(self.output("usage").splitlines()[1].split(), ["0", "0", "B", "0%", "(total)"])
        self.put({b"a:x:1": b"v" * 500, b"a:y": b"v" * 100, b"\x1b[2J\n": b"v" * 300, b"z": b""})
        lines = self.output("usage", "--separator=:", "--depth=2", "--limit=4").splitlines()
        self.assertEqual([line[28:] for line in lines[1:-1]], ["a:", "  a:x:", "  a:y", "\\x1b[2J\\n", "(total)"])
        self.assertIn("Smaller entries not shown: 1.", lines[-1])

    def test_bad_options_are_rejected(self) -> None:
        self.cluster()
        for option, error in (
            ("--depth=0", "from 1 to 16"),
            ("--depth=17", "from 1 to 16"),
            ("--limit=1001", "from 1 to 1000"),
            ("--separator=::", "one byte"),
            ("jobs/", "no arguments"),
            ("-w=fields", "output format"),
        ):
            done = self.ctl("usage", option)
            self.assertNotEqual(done.returncode, 0, option)
            self.assertIn(error, done.stderr)
            if option.startswith(("--depth", "--limit")):
                self.assertEqual(done.returncode, 128, option)

    def test_needs_read_permission_on_the_whole_prefix(self) -> None:
        self.cluster()
        self.put({b"app/a/1": b"v", b"apple": b"v"})
        for command in (
            "user add root:secret",
            "user grant-role root root",
            "user add ada:secret",
            "role add app",
            "user grant-role ada app",
            "role grant-permission app read --prefix app/",
            "role grant-permission app write --prefix other/",
            "auth enable",
        ):
            self.output(*command.split())
        self.assertIn("app/a/", self.output("usage", "--user=ada:secret", "--prefix=app/"))
        self.assertIn("apple", self.output("usage", "--user=root:secret"))
        for prefix in ("", "app", "other/"):
            for consistency in "ls":
                done = self.ctl("usage", "--user=ada:secret", "--prefix", prefix, "--consistency", consistency)
                self.assertIn("permission denied", done.stderr)
        self.assertIn("user name is empty", self.ctl("usage").stderr)

    def test_serializable_usage_needs_no_quorum(self) -> None:
        self.cluster(3)
        self.output("put", "kept/key", "v")
        for member in self.servers.members[1:]:
            member.kill()
        self.assertIn("kept/", self.output("usage", "--consistency=s"))
        self.assertNotEqual(self.ctl("usage", "--command-timeout=0.3s").returncode, 0)

    def timing_a_million_prefixes_do_not_delay_other_requests(self) -> None:
        self.cluster(flags=("--max-txn-ops=10000",))
        for first in range(0, 1_000_000, 10_000):
            self.put({b"all/%07d/key" % i: b"v" for i in range(first, first + 10_000)})
        usage = self.start("usage", "--depth=2", "-w", "json")
        began = time.monotonic()
        delays = []
        while usage.poll() is None:
            asked = time.monotonic()
            post(self.servers.members[0], "maintenance/status", {})
            delays.append(time.monotonic() - asked)
            time.sleep(0.002)
        took = time.monotonic() - began
        print(f"usage took {took:.2f} s, and the slowest of {len(delays)} other requests {max(delays) * 1000:.0f} ms")
        self.assertEqual(json.loads(usage.output())["omitted"], 1_000_001 - 20)
        self.assertLess(max(delays), took / 4)
