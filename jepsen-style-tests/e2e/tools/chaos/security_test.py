"""Tests of conclave-chaos with TLS and users, on real members.

python3 -m e2e chaos_security
"""

import json
import os
import subprocess
import tempfile
import unittest

from chaos.security import Security
from chaos.store import Credentials, Stream, ask, encoded
from chaos.target import started
from cluster import HANG_LIMIT_S, Binary
from e2e.support.settings import BIN, CHAOS, SERVER

PASSWORD = "open:sesame"
TROUBLE = 3
# The tool replaces a member of a static cluster itself, so tier 3 repeats the run on one.
CLUSTER_OPTION, MEMBERS = ("--auth", 3) if os.environ.get("E2E_STATIC_CLUSTER") else ("--production", 4)
# Succeeds if the programs' environment lets conclavectl write below jobs/ and read below settings/, and nothing else.
LIMITED = """
ctl() { conclavectl --command-timeout=60s --dial-timeout=60s "$@" 2>&1; }
(unset ETCDCTL_USER; ctl get jobs0) | grep -E 'permission denied|user name is empty' || exit 1  # by the certificate alone
[ -z "$CONCLAVE_ROOT_PASSWORD" ] || exit 1
[ -z "$CONCLAVE_ZOOKEEPER_KEYSTORE" ] || openssl x509 -noout -subject -in "$CONCLAVE_ZOOKEEPER_KEYSTORE" | grep 'CN *= *app' || exit 1
ctl put jobs/a 1 && ctl get settings/a && ctl put settings/a 1 | grep 'permission denied' && ctl get jobs0 | grep 'permission denied'
"""


def run(*words: str, **variables: str) -> "subprocess.CompletedProcess[str]":
    environment = {name: value for name, value in os.environ.items() if not name.startswith("ETCDCTL_")}
    return subprocess.run(
        [CHAOS, "run", "--seed", "1", "--rate", "100", "--reduce-time", "0", "--recovery-max", f"{HANG_LIMIT_S}s", *words],
        env=environment | {"PATH": f"{BIN}:{os.environ['PATH']}"} | variables,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )


class StartedClusterTest(unittest.TestCase):
    def test_a_limited_user_with_tls_while_a_member_is_replaced(self) -> None:
        directory = self.enterContext(tempfile.TemporaryDirectory())
        scenario, result = os.path.join(directory, "limited.yaml"), os.path.join(directory, "result.json")
        with open(scenario, "w", encoding="utf-8") as file:
            json.dump(
                {
                    "programs": {"idle": {"command": ["sleep", "1000"]}},
                    "properties": [{"command": {"run": ["sh", "-c", LIMITED]}}],
                    "tls": True,
                    "grants": ["read:settings/", "read:jobs/", "write:jobs/"],
                    "workload": ["register"],
                    "schedule": {"seconds": 2, "faults": [{"kind": "replace", "at_s": 1, "for_s": 0.5, "members": ["follower1"]}]},
                },
                file,
            )
        done = run(CLUSTER_OPTION, "--scenario", scenario, "--user", f"app:{PASSWORD}", "--result", result, ETCDCTL_PASSWORD="unused")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        with open(result, encoding="utf-8") as file:
            text = file.read()
        self.assertNotIn("sesame", text + done.stdout + done.stderr)
        said = json.loads(text)
        self.assertIn(f" {CLUSTER_OPTION} --user=app ", said["command"])
        self.assertNotEqual(said["server"]["version"], "unknown")
        self.assertIn(("all members hold the same", MEMBERS), [(one["name"], one["checked"]) for one in said["properties"]])

    def test_options_that_cannot_apply_are_rejected(self) -> None:
        for words, error in (
            (["--cacert", __file__], "are for --endpoints"),
            (["--grant", "read:a"], "needs --user"),
            (["--user", "app", "--grant", "read:a"], "the run has none"),
            (["--user", "app", "--grant", "a/"], "invalid grant"),
            (["--user", "app:" + "x" * 73], "at most 72 bytes"),
            (["--production", "--endpoints", "127.0.0.1:1"], "give one of them"),
            (["--production", "--flag=--replica"], "cannot pass --replica"),
            (["--production", "--upgrade-to", "true"], "choose a later release"),
            (["--production", "--workload", "zookeeper"], "do not support TLS"),
            (["--production", "--scenario", "failover"], "starts its own clusters"),
        ):
            done = run(*words)
            self.assertEqual(done.returncode, TROUBLE, words)
            self.assertIn(error, done.stderr)


class RunningClusterTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        security = Security(Credentials(tls=True, user="admin", password=PASSWORD))
        cls.target = cls.enterClassContext(started(Binary.of(SERVER), 1, False, security=security))
        cls.address = cls.target.addresses["m0"]
        cls.words = ["--endpoints", cls.address, "--workload", "register,election", "--faults", "none", "--time", "1s"]
        cls.files = [f"--{name}={cls.target.environment[f'ETCDCTL_{name.upper()}']}" for name in ("cacert", "cert", "key")]

    def invalidate_tokens(self) -> None:
        ask(self.address, "auth/user/changepw", HANG_LIMIT_S, name="admin", password=PASSWORD)

    def test_calls_and_streams_authenticate_again(self) -> None:
        self.invalidate_tokens()
        revision = ask(self.address, "kv/put", HANG_LIMIT_S, key=encoded("a"))["header"]["revision"]
        self.invalidate_tokens()
        stream = Stream(self.address, "watch", {"create_request": {"key": encoded("a"), "start_revision": revision}})
        keys = []
        for response in stream:
            keys += [event["kv"]["key"] for event in response.get("events", ())]
            if keys:
                stream.close()
        self.assertEqual(keys, [encoded("a")])

    def test_a_run_takes_the_flags_of_etcdctl(self) -> None:
        done = run(*self.words, *self.files, "--user", "admin", ETCDCTL_PASSWORD=PASSWORD)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_a_certificate_folder_supplies_the_files_that_no_flag_names(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        os.symlink(self.target.environment["ETCDCTL_CACERT"], f"{folder}/ca.crt")
        os.symlink(self.target.environment["ETCDCTL_KEY"], f"{folder}/tls.key")
        self.assertIn("tls.crt': no such file", run(*self.words, "--certs-dir", folder).stderr)
        # Only a client that has passed the TLS handshake is asked for a user.
        self.assertIn("give --user", run(*self.words, "--certs-dir", folder, "--cer", self.target.environment["ETCDCTL_CERT"]).stderr)

    def test_missing_and_wrong_credentials_are_named(self) -> None:
        for words, error in (
            (self.files, "give --user"),
            ([*self.files, "--user", "admin:wrong"], "password is wrong"),
            ([*self.files, "--user", "admin"], "no password"),
            (["--tls"], "check --cacert"),
        ):
            done = run(*self.words, *words)
            self.assertEqual(done.returncode, TROUBLE, words)
            self.assertIn(error, done.stderr)
