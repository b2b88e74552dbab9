"""One release of the chart in a namespace of its own, with the commands of an operator and a client that keeps writing."""

import contextlib
import itertools
import json
import pathlib
import subprocess
import threading
from collections.abc import Callable, Iterator

from cluster import HANG_LIMIT_S, wait_until
from e2e import REPOSITORY
from e2e.compat.kubernetes.container import volume_folder
from e2e.compat.kubernetes.kubelet import Kubelet, Pod, http_get
from e2e.support.sandbox import run
from e2e.support.settings import CTL

CHART = REPOSITORY / "packaging/helm"
LIMIT_S = 3 * HANG_LIMIT_S  # for steps that restart several pods
TIMEOUT = f"--timeout={LIMIT_S}s"


def wait(condition: Callable[[], object], what: str):
    return wait_until(condition, LIMIT_S, what, every_s=0.3)


@contextlib.contextmanager
def repeating(step: Callable[[], object], pause_s: float) -> Iterator[None]:
    """Calls `step` in the background until the block ends."""
    stop = threading.Event()

    def repeat() -> None:
        while not stop.wait(pause_s):
            step()

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


class Release:
    """The namespace enforces the restricted Pod Security Standard."""

    def __init__(self, kubelet: Kubelet, namespace: str):
        self.kubelet, self.namespace, self.name = kubelet, namespace, "conclave"
        self.folder = kubelet.folder / namespace
        self.folder.mkdir()
        self.acknowledged: set[str] = set()
        self._keys = map("/test/{}".format, itertools.count())
        kubelet.plane.request("POST", "/api/v1/namespaces",
                              {"metadata": {"name": namespace, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        wait(lambda: self.items("serviceaccounts"), "the namespace has its service account")

    def kubectl(self, *words: str) -> str:
        return run("kubectl", "-n", self.namespace, *words)

    def helm(self, *words: object) -> str:
        return run("helm", "-n", self.namespace, *words)

    def items(self, kind: str) -> list[dict]:
        return self.kubelet.plane.items(f"/api/v1/namespaces/{self.namespace}/{kind}")

    def create_secrets(self) -> None:
        run(CTL, "cert", "init", "--dir", self.folder / "certs")
        for secret, folder in (("member", "member"), ("root", "clients/root")):
            self.kubectl("create", "secret", "generic", f"{self.name}-{secret}", f"--from-file={self.folder}/certs/{folder}")

    def install(self, *settings: str) -> None:
        """Installs the chart with these values, waits until it is ready, and writes a key."""
        if "tls.enabled=false" not in settings and not (self.folder / "certs").exists():
            self.create_secrets()
        self.helm("install", self.name, CHART, "--wait", TIMEOUT, *(f"--set={setting}" for setting in settings))
        self.put()

    def upgrade(self, *options: str) -> None:
        self.helm("upgrade", self.name, CHART, "--reuse-values", TIMEOUT, *options)

    def uninstall(self) -> None:
        self.helm("uninstall", self.name)
        wait(lambda: not self.items("pods"), "all pods are gone")

    def scale(self, count: int) -> None:
        """Changes the number of pods behind Helm's back."""
        self.kubectl("scale", f"statefulset/{self.name}", f"--replicas={count}")
        wait(lambda: len([pod for pod in self.pods(deleted=True) if pod.is_alive() and self._is_member(pod)]) == count, f"{count} pods exist")

    def delete_stateful_sets(self) -> None:
        """Stops all members and replicas until the next upgrade."""
        self.kubectl("delete", "statefulset", f"--selector=app.kubernetes.io/instance={self.name}", "--cascade=foreground", TIMEOUT)

    def replace_volume(self, *ordinals: int) -> None:
        """Deletes the claims and pods of these members."""
        self.kubectl("delete", "pvc", "--wait=false", *(f"data-{self.name}-{ordinal}" for ordinal in ordinals))
        self.delete_pods(*ordinals)

    def delete_pods(self, *suffixes: object) -> None:
        """Waits until the pods have stopped. kubectl's own wait can hang when a new pod takes the name at once."""
        pods = [self.pod(suffix) for suffix in suffixes]
        self.kubectl("delete", "pod", "--wait=false", "--ignore-not-found", *(pod.name for pod in pods))
        wait(lambda: not any(pod.is_alive() for pod in pods), "the pods have stopped")

    def volume(self, claim_name: str) -> pathlib.Path:
        (claim,) = [claim for claim in self.items("persistentvolumeclaims") if claim["metadata"]["name"] == claim_name]
        return volume_folder(self.kubelet.folder, claim)

    def pods(self, deleted: bool = False) -> list[Pod]:
        return [pod for pod in self.kubelet.pods.values() if pod.namespace == self.namespace and (deleted or not pod.deleted.is_set())]

    def pod(self, suffix: object) -> Pod:
        name = f"{self.name}-{suffix}"
        return wait(lambda: next((pod for pod in self.pods() if pod.name == name), None), f"{name} is scheduled")

    def ready(self) -> set[str]:
        """Returns the names of the ready pods of the members."""
        return {pod.name for pod in self.pods() if pod.ready and self._is_member(pod)}

    def _is_member(self, pod: Pod) -> bool:
        return pod.name.removeprefix(f"{self.name}-").isdigit()

    def probe(self, suffix: object, path: str) -> tuple[int, str]:
        return http_get(self.pod(suffix).address, 2381, path, HANG_LIMIT_S)

    def try_ctl(self, *words: str, service: str = "") -> subprocess.CompletedProcess:
        """Runs conclavectl as root against a Service, by default that of the members."""
        certs = self.folder / "certs/clients/root"
        credentials = [f"--certs-dir={certs}"] if certs.exists() else []
        endpoint = f"{service or self.name}.{self.namespace}.svc.cluster.local:2379"
        return subprocess.run([CTL, f"--endpoints={endpoint}", *credentials, *words], text=True, capture_output=True, check=False)

    def ctl(self, *words: str, service: str = "") -> str:
        """Repeats an idempotent command until it succeeds, and returns its output."""
        attempts = []

        def attempt() -> bool:
            attempts.append(self.try_ctl(*words, service=service))
            return attempts[-1].returncode == 0

        with contextlib.suppress(TimeoutError):
            wait(attempt, "")
        assert attempts[-1].returncode == 0, f"conclavectl {' '.join(words)}: {attempts[-1].stderr}"
        return attempts[-1].stdout

    def put(self) -> str:
        key = next(self._keys)
        self.ctl("put", key, "value")
        self.acknowledged.add(key)
        return key

    def keys(self, service: str = "") -> set[str]:
        return set(self.ctl("get", "/test/", "--prefix", "--keys-only", service=service).split())

    def identity(self) -> tuple[int, dict[str, int]]:
        """Returns the cluster ID, and the IDs of the voters by name."""
        answer = json.loads(self.ctl("member", "list", "-w", "json"))
        return answer["header"]["cluster_id"], {member.get("name"): member["ID"] for member in answer["members"] if not member.get("isLearner")}

    def expect_healthy(self, size: int = 3) -> tuple[int, dict[str, int]]:
        """Waits for exactly this many ready voters. Checks that they accept a write and have all acknowledged ones. Returns identity()."""
        names = {f"{self.name}-{ordinal}" for ordinal in range(size)}
        wait(lambda: self.ready() == names, f"{size} pods are ready")
        self.put()
        lost = set(self.acknowledged) - self.keys()
        assert not lost, f"acknowledged writes are lost: {sorted(lost)}"
        cluster_id, voters = self.identity()
        assert set(voters) == names, f"the voters are {voters}"
        return cluster_id, voters

    @contextlib.contextmanager
    def writing(self) -> Iterator[list[set[str]]]:
        """Writes new keys in the background, and fails if none is acknowledged. Yields the members that were ready during each success."""
        successes: list[set[str]] = []

        def write() -> None:
            key, ready_before = next(self._keys), self.ready()
            if self.try_ctl("put", key, "value").returncode == 0:
                self.acknowledged.add(key)
                successes.append(ready_before | self.ready())

        with repeating(write, 0.2):
            yield successes
        assert successes, "no write in the background succeeded"

    def print_logs(self) -> None:
        for pod in self.pods(deleted=True)[-6:]:
            print(f"---- {pod.name} at {pod.address}: ready {pod.ready}, deleted {pod.deleted.is_set()}, {pod.restarts} restarts")
            print(*pod.log.read_text(errors="replace").splitlines()[-20:], sep="\n")

    def remove(self) -> None:
        self.kubectl("delete", "statefulset,deployment,job,pod", "--all", "--wait=false")
        wait(lambda: not self.items("pods"), "all pods are gone")
