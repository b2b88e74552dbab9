"""conclave-cluster --production has the settings of the manual, serves all kinds of clients, and takes faults."""

import json
import pathlib
import re
import shlex
import signal
import socket
import ssl
import subprocess
import tempfile
import unittest
from typing import Any

from cluster import HANG_LIMIT_S, wait_until
from cluster.control_socket import ask
from e2e.support.ctl import tool_environment
from e2e.support.manual import blocks
from e2e.support.settings import BIN, SERVER
from e2e.support.threads import io_threads_of

# A packaged member finds these itself, or gets them from its unit.
OWN_MACHINE = {"name", "data-dir", "listen-client-urls", "advertise-client-urls", "listen-peer-urls", "initial-advertise-peer-urls"}


def shell(script: str, variables: dict[str, str], status: int = 0) -> str:
    environment = tool_environment() | variables
    done = subprocess.run(
        ["bash", "-ec", script],
        env=environment | {"PATH": f"{BIN}:{environment['PATH']}", "no_proxy": "*"},
        text=True,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=2 * HANG_LIMIT_S,
        check=False,
    )
    assert done.returncode == status, f"{script}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stderr if status else done.stdout


def without_places(value: str) -> str:
    """Masks the addresses and paths in the value of a setting."""
    return re.sub(r"^/.*/|\d+\.\d+\.\d+\.\d+(:\d+)?", "*", value)


class ProductionTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        # The shell may still have the variables of another cluster.
        exports = shell(f"conclave-cluster start --production --server {shlex.quote(SERVER)}", {"ETCDCTL_USER": "other:secret"})
        cls.unset, *lines = exports.splitlines()
        cls.variables = dict(shlex.split(line)[1].split("=", 1) for line in lines)
        cls.addClassCleanup(shell, "conclave-cluster stop", cls.variables)

    def run_script(self, script: str, status: int = 0) -> str:
        return shell(script, self.variables, status)

    def status(self) -> dict[str, Any]:
        return ask(self.variables["CONCLAVE_CLUSTER"], {"do": "status"})

    def test_members_have_the_settings_of_the_manual(self) -> None:
        settings = re.findall(r"^ETCD_(\w+)=(.*)$", blocks("production.md", "3. Start the members")[0], re.MULTILINE)
        expected = {name.lower().replace("_", "-"): without_places(value) for name, value in settings}
        expected |= {"io-lanes": "2", "listen-zookeeper-urls": "https://*"}
        for member, role in zip(self.status()["members"], ({}, {}, {}, {"replica": ""}), strict=True):
            words = pathlib.Path(f"/proc/{member['pid']}/cmdline").read_text().split("\0")[1:-1]
            flags = dict(word.removeprefix("--").partition("=")[::2] for word in words)
            self.assertEqual({name: without_places(value) for name, value in flags.items() if name not in OWN_MACHINE}, expected | role)
            self.assertEqual(io_threads_of(member["pid"]), 2)

    def test_clients_need_only_the_variables(self) -> None:
        self.assertRegex(self.run_script("conclavectl cluster status"), r"m3 +\w+ +replica")
        self.assertEqual(self.run_script("conclavectl put a b; etcdctl get a"), "OK\na\nb\n")
        self.run_script('curl -fsS "${CONCLAVE_METRICS_URLS##*,}/metrics" | grep "^conclave_server_is_replica 1"')
        curl = 'curl -sS --cacert "$ETCDCTL_CACERT" --cert "$ETCDCTL_CERT" --key "$ETCDCTL_KEY" "${CONCLAVE_ENDPOINTS%%,*}"/v3/'
        self.assertIn("user name is empty", self.run_script(curl + """kv/range -d '{"key": "YQ==", "serializable": true}'"""))
        login = json.dumps({"name": "root", "password": self.variables["CONCLAVE_ROOT_PASSWORD"]})
        wait_until(lambda: '"token"' in self.run_script(f"{curl}auth/authenticate -d '{login}'"), HANG_LIMIT_S, "root's token")
        self.run_script('! curl -sS --cacert "$ETCDCTL_CACERT" "${CONCLAVE_ENDPOINTS%%,*}/version"')

    def test_zookeeper_clients_use_the_keystore(self) -> None:
        context = ssl.create_default_context(cafile=self.variables["ETCDCTL_CACERT"])
        context.load_cert_chain(self.variables["CONCLAVE_ZOOKEEPER_KEYSTORE"])
        for address in self.variables["CONCLAVE_ZOOKEEPER"].split(","):
            host, port = address.split(":")
            with context.wrap_socket(socket.create_connection((host, int(port)), HANG_LIMIT_S), server_hostname=host) as connection:
                connection.sendall(b"ruok")
                self.assertEqual(connection.recv(4), b"imok")

    def test_faults_reach_the_members_and_heal(self) -> None:
        old = wait_until(lambda: self.status()["leader"], HANG_LIMIT_S, "a leader")
        self.run_script(f"conclavectl put kept yes; conclave-cluster cut {old}")
        wait_until(lambda: self.status()["leader"] not in (None, old), HANG_LIMIT_S, "another leader")
        self.assertRegex(self.run_script("conclave-cluster kill replica; conclave-cluster status"), r"m3 .* dead +replica")
        self.run_script("conclave-cluster power-loss all; conclave-cluster heal; conclave-cluster wait")
        self.assertEqual(self.run_script("ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS##*,} conclavectl get kept"), "kept\nyes\n")

    def test_variables_of_another_cluster_do_not_reach_the_clients(self) -> None:
        self.assertEqual(self.unset, "unset ETCDCTL_USER")
        client = """sh -c 'conclavectl put a b; echo "${CONCLAVE_ZOOKEEPER-none}"'"""
        for start in (
            "conclave-cluster run --members 1 --",
            'exports=$(conclave-cluster start --members 1); eval "$exports"; trap "conclave-cluster stop" EXIT;',
        ):
            self.assertEqual(self.run_script(f"{start} {client}"), "OK\nnone\n")

    def test_conclavectl_warns_that_the_exported_certificate_overrides_a_folder(self) -> None:
        self.assertIn("ETCDCTL_CERT overrides ETCDCTL_CERTS_DIR", self.run_script("ETCDCTL_CERTS_DIR=/other conclavectl get none 2>&1"))
        self.assertEqual(self.run_script('conclavectl --certs-dir "${ETCDCTL_CERT%/*}" get none 2>&1'), "")

    def test_an_interrupted_start_leaves_nothing(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        server = folder / "conclave"  # it never becomes ready, so the interrupt cannot come too late
        server.write_text(f'#!/bin/sh\ncase "$*" in *--data-dir*) touch "$0.started"; exec sleep 600;; esac\nexec {shlex.quote(SERVER)} "$@"\n')
        server.chmod(0o755)
        with subprocess.Popen(
            ["env", "--default-signal=INT", f"{BIN}/conclave-cluster", "start", "--members=1", f"--server={server}"],
            env=tool_environment() | {"TMPDIR": str(folder), "PATH": f"{BIN}:/usr/bin:/bin"},
        ) as start:
            wait_until((folder / "conclave.started").exists, HANG_LIMIT_S, "the server to start")
            self.assertTrue(any(folder.glob("conclave-test-conclave-*")))
            start.send_signal(signal.SIGINT)
            self.assertEqual(start.wait(HANG_LIMIT_S), 130)
        self.assertEqual(list(folder.glob("conclave-test-conclave-*")), [])

    def test_options_that_cannot_apply_are_rejected(self) -> None:
        for option, error in (
            ("--server etcd", "needs conclave"),
            ("--zookeeper", "only with TLS"),
            ("--port 65533", "cannot use client ports"),
            ("--flag=--join-insecure", "cannot pass --join-insecure"),
        ):
            self.assertIn(error, self.run_script(f"conclave-cluster serve --production {option}", status=1))
        self.assertIn("is for a new cluster", self.run_script("conclave-cluster start m0 --production", status=1))
