"""Each command of conclavectl honours --namespace or rejects it.

python3 -m e2e ctl_namespace [unittest's arguments]
"""

import json
import tempfile
from pathlib import Path

from cluster import Binary, Cluster
from e2e.support.ctl import LONG_TTL_S, ToolTest, run_ctl, tool_environment
from e2e.support.settings import SERVER

UNSUPPORTED = 4


class NamespaceTest(ToolTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.endpoint = cls.enterClassContext(Cluster(Binary.of(SERVER))).endpoints[0]

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = tool_environment() | {"ETCDCTL_ENDPOINTS": self.endpoint, "ETCDCTL_NAMESPACE": "team/", "XDG_CONFIG_HOME": str(self.folder)}
        self.outside("del", "--prefix", "")
        for key in ("a", "team/a", "team0"):
            self.outside("put", key, f"of-{key}")

    def inside(self, *arguments: object, stdin: str = "") -> list[str]:
        return run_ctl(*arguments, stdin=stdin, environment=self.environment).stdout.split()

    def outside(self, *arguments: object) -> list[str]:
        return self.inside("--namespace=", *arguments)

    def test_carriage_return_is_rejected(self) -> None:
        self.environment["ETCDCTL_NAMESPACE"] += "\r"
        self.assertIn("carriage return", self.ctl("elect", "run", "a", "--", "true").stderr)

    def test_keys(self) -> None:
        self.assertEqual(self.inside("put", "a", "1", "--prev-kv"), ["OK", "a", "of-team/a"])
        for flags in ("--prefix", "--from-key", "--prefix --stream", "--prefix --min-revision=1"):
            self.assertEqual(self.inside("get", "", *flags.split()), ["a", "1"], flags)
        self.assertIn('"a"', self.inside("get", "a", "--stream", "-w", "fields"))
        self.assertEqual(self.inside("txn", stdin='value("a") = "1"\n\nput b 2\nget a\n\n\n'), ["SUCCESS", "OK", "a", "1"])
        usage = json.loads(self.inside("usage", "-w", "json")[0])
        self.assertEqual([entry["name"] for entry in usage["entries"]], ["YQ==", "Yg=="])
        self.assertNotEqual(self.ctl("del", "", "z", "--range").returncode, 0)
        self.assertEqual(self.inside("del", "--from-key", "", "--prev-kv"), ["2", "a", "1", "b", "2"])
        self.assertEqual(self.outside("get", "--prefix", "", "--keys-only"), ["a", "team0"])

    def test_watch(self) -> None:
        watch = self.start("watch", "--prefix", "", "--rev=1")
        self.inside("put", "last", "1")
        watch.expect("PUT\nlast\n1\n")
        self.assertNotIn("of-a", watch.output())

    def test_lease_shows_only_the_keys_inside(self) -> None:
        lease = self.inside("lease", "grant", LONG_TTL_S)[1]
        self.inside("put", "in", "1", "--lease", lease)
        self.outside("put", "out", "1", "--lease", lease)
        self.assertEqual(self.inside("lease", "timetolive", lease, "--keys")[-1], "keys([in])")

    def test_locks_and_elections(self) -> None:
        run = ("lock", "run", f"--ttl={LONG_TTL_S}", "--try", "-E0", "--hold-at-least=1h")
        show = ("--", "printenv", "CONCLAVE_FENCE")
        self.assertTrue(self.outside(*run, "job", *show))
        self.assertRegex(self.inside(*run, "job", *show)[0], "^job/")
        self.assertEqual(self.outside(*run, "team/job", *show), [])
        self.start("elect", "boss", "ada").expect("ada\n")
        observer = self.start("elect", "-l", "boss")
        observer.expect("ada\n")
        self.assertRegex(observer.output(), "^boss/")
        self.assertIn("ada", self.outside("get", "--prefix", "team/boss/"))

    def test_configuration_and_its_permissions(self) -> None:
        (self.folder / "shop.json").write_text('{"limit": 10}')
        self.inside("config", "publish", self.folder / "shop.json", "-m", "first")
        self.assertIn("shop", self.inside("config", "list"))
        self.assertEqual(self.outside("get", "--prefix", "config"), [])
        self.inside("config", "grant", "shop", "--reader=shop")
        permissions = " ".join(self.inside("role", "get", "shop"))
        self.assertIn("team/config/shop", permissions)
        self.assertNotRegex(permissions, "(?<!team/)config")

    def test_flag_overrides_variable_overrides_context(self) -> None:
        (self.folder / "conclave").mkdir()
        (self.folder / "conclave/contexts.yaml").write_text(f"current: c\ncontexts:\n  c:\n    endpoints: {self.endpoint}\n    namespace: team\n")
        self.assertEqual(self.inside("--namespace", "tea", "get", "m0"), ["m0", "of-team0"])
        self.assertEqual(self.inside("get", "a"), ["a", "of-team/a"])
        del self.environment["ETCDCTL_NAMESPACE"]
        self.assertEqual(self.inside("get", "0"), ["0", "of-team0"])
        self.assertEqual(self.outside("get", "a"), ["a", "of-a"])
        other_name = "--endpoints=" + self.endpoint.replace("127.0.0.1", "localhost")
        self.assertIn('the namespace "team" is not used', self.ctl(other_name, "get", "a").stderr)
        self.assertEqual(self.ctl(other_name, "--namespace=", "get", "a").stderr, "")
        self.assertEqual(self.inside("context", "show")[-2:], ["namespace", "team"])
        self.assertEqual(self.ctl("backup", "run", f"--to={self.folder}/archive").returncode, UNSUPPORTED)

    def test_commands_for_the_whole_cluster(self) -> None:
        self.inside("member", "list")
        for command in (
            "member list --namespace=other/",
            "compaction 1",
            f"snapshot save {self.folder}/file",
            "check perf",
            f"make-mirror {self.endpoint}",
            f"migrate --from={self.endpoint}",
            "role grant-permission shop read a",
        ):
            done = self.ctl(*command.split())
            self.assertEqual(done.returncode, UNSUPPORTED, command)
            self.assertIn("cannot be limited to the namespace", done.stderr)
