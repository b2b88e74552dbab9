"""Starts kube-apiserver, kube-controller-manager and kube-scheduler in the sandbox. The API server keeps its objects in Conclave."""

import contextlib
import http.client
import json
import math
import os
import pathlib
import secrets
import ssl
import subprocess
import threading
import time

from cluster import HANG_LIMIT_S, wait_until
from e2e.support.sandbox import GATEWAY, run
from e2e.support.settings import SERVER

PORT = 6443
IDLE_MAX_S = 30  # the API server closes idle connections
NODES = ("node-a", "node-b", "node-c", "node-d")
# The node controllers are left out, because the stand-in for the kubelet sends no heartbeats.
CONTROLLERS = ("statefulset,deployment,replicaset,job,endpointslice,disruption,garbagecollector,serviceaccount,"
               "persistentvolume-binder,pvc-protection")


class ApiError(Exception):
    """The API server rejected a request, for example because the object does not exist."""


class ControlPlane:
    """Also points kubectl and helm at the API server. The processes end with the sandbox."""

    def __init__(self, folder: pathlib.Path):
        self._folder = folder
        self._token = secrets.token_hex(16)
        self._local = threading.local()
        self._processes: dict[pathlib.Path, subprocess.Popen] = {}  # by log file
        self._write_credentials()
        self.start(SERVER, f"--data-dir={folder}/store", "--unsafe-no-fsync")
        self.start("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=127.0.0.1", f"--secure-port={PORT}",
                   f"--advertise-address={GATEWAY}", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/16",
                   f"--tls-cert-file={folder}/api.crt", f"--tls-private-key-file={folder}/api.key", f"--token-auth-file={folder}/tokens",
                   f"--service-account-key-file={folder}/api.key", f"--service-account-signing-key-file={folder}/api.key",
                   "--service-account-issuer=https://localhost", "--disable-admission-plugins=TaintNodesByCondition")
        wait_until(self._is_ready, 3 * HANG_LIMIT_S, "kube-apiserver is ready", every_s=0.5)
        shared = (f"--kubeconfig={folder}/kubeconfig", "--leader-elect=false", "--secure-port=0")
        self.start("kube-controller-manager", *shared, f"--controllers={CONTROLLERS}", "--pvclaimbinder-sync-period=1s")
        self.start("kube-scheduler", *shared)
        for name in NODES:
            self.request("POST", "/api/v1/nodes", {
                "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
                "status": {"capacity": {"cpu": "64", "memory": "256Gi", "pods": "110"}, "conditions": [{"type": "Ready", "status": "True"}]}})

    def start(self, *command: str) -> subprocess.Popen:
        """Starts a program in the background, with a log file in the folder."""
        path = self._folder / f"{os.path.basename(command[0])}.log"
        with open(path, "ab") as log:
            self._processes[path] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self._processes[path]

    def check_running(self) -> None:
        for log, process in self._processes.items():
            assert process.poll() is None, f"{log.stem} has exited:\n{log.read_text()[-3000:]}"

    def request(self, method: str, path: str, body: object = None) -> dict:
        """Returns the answer of the API server. PATCH sends a merge patch. Raises ApiError."""
        if time.monotonic() - getattr(self._local, "used", -math.inf) > IDLE_MAX_S:
            context = ssl.create_default_context(cafile=self._folder / "api.crt")
            self._local.connection = http.client.HTTPSConnection("127.0.0.1", PORT, context=context, timeout=HANG_LIMIT_S)
        self._local.used = time.monotonic()
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        try:
            self._local.connection.request(method, path, None if body is None else json.dumps(body),
                                           {"Authorization": f"Bearer {self._token}", "Content-Type": kind})
            response = self._local.connection.getresponse()
            text = response.read()
        except OSError:
            self._local.connection.close()
            raise
        if response.status >= 300:
            raise ApiError(f"{method} {path}: {response.status} {text.decode()}")
        return json.loads(text) if text.startswith(b"{") else {}

    def items(self, path: str) -> list[dict]:
        return self.request("GET", path)["items"]

    def _is_ready(self) -> bool:
        self.check_running()
        with contextlib.suppress(OSError, ApiError):
            self.request("GET", "/readyz")
            return True
        return False

    def _write_credentials(self) -> None:
        folder = self._folder
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=api",
            "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", folder / "api.key", "-out", folder / "api.crt")
        files = {
            "tokens": f"{self._token},admin,admin,system:masters\n",
            "kubeconfig": json.dumps({
                "apiVersion": "v1", "kind": "Config", "current-context": "test",
                "clusters": [{"name": "test", "cluster": {"server": f"https://127.0.0.1:{PORT}", "certificate-authority": f"{folder}/api.crt"}}],
                "users": [{"name": "test", "user": {"token": self._token}}],
                "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]})}
        for name, text in files.items():
            (folder / name).touch(mode=0o600)
            (folder / name).write_text(text)
        os.environ.update(KUBECONFIG=f"{folder}/kubeconfig", HOME=str(folder))
