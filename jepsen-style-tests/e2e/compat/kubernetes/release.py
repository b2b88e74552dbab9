"""One release of the chart in a namespace of its own, with the commands of an operator and a client that keeps writing."""

import contextlib
import dataclasses
import http.client
import itertools
import json
import pathlib
import subprocess
import threading
from collections.abc import Callable, Iterator

from cluster import HANG_LIMIT_S, wait_until
from e2e.compat.kubernetes.image import CHART, REGISTRY
from e2e.support.http_json import exchange
from e2e.support.sandbox import error_of, run
from e2e.support.settings import CTL

LIMIT_S = 6 * HANG_LIMIT_S  # for steps that restart several pods, each of which waits for the DNS cache
TIMEOUT = f"--timeout={LIMIT_S}s"
PROXY_PORT = 8001  # of `kubectl proxy`, which is much cheaper to poll than kubectl
# The values with which many releases fit on the node.
ON_NODE = f"--set=image.repository={REGISTRY}/conclave," + ",".join(
    f"{owner}resources.requests.{request}" for owner in ("", "readReplicas.", "backup.") for request in ("cpu=20m", "memory=64Mi")
)


def http_get(address: str, port: int, path: str) -> tuple[int, str]:
    """Returns the status and the body, or status 0 and the error."""
    try:
        return exchange(http.client.HTTPConnection(address, port, timeout=HANG_LIMIT_S), path, None)
    except (OSError, http.client.HTTPException) as error:
        return 0, str(error)


@dataclasses.dataclass(frozen=True)
class Pod:
    """The state of a pod at one moment."""

    name: str
    uid: str
    address: str
    ready: bool
    restarts: int

    @staticmethod
    def of(item: dict) -> "Pod":
        metadata, status = item["metadata"], item["status"]
        container = status.get("containerStatuses", [{}])[0]
        return Pod(
            metadata["name"],
            metadata["uid"],
            status.get("podIP", ""),
            container.get("ready", False) and "deletionTimestamp" not in metadata,
            container.get("restartCount", 0),
        )


def wait(condition: Callable[[], object], what: str):
    return wait_until(condition, LIMIT_S, what, every_s=1)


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

    def __init__(self, namespace: str):
        self.namespace, self.name = namespace, "conclave"
        self.folder = pathlib.Path.home() / namespace
        self.folder.mkdir()
        self.acknowledged: set[str] = set()
        self._keys = map("/test/{}".format, itertools.count())
        self.create("Namespace", {"name": namespace, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}})
        wait(lambda: self.items("serviceaccounts"), "the namespace has its service account")

    def kubectl(self, *words: str, **options) -> str:
        return run("kubectl", "-n", self.namespace, *words, **options)

    def create(self, kind: str, metadata: dict, **fields) -> None:
        self.kubectl("create", "--filename=-", input=json.dumps({"apiVersion": "v1", "kind": kind, "metadata": metadata, **fields}))

    def helm(self, *words: object) -> str:
        return run("helm", "-n", self.namespace, *words)

    def items(self, kind: str) -> list[dict]:
        status, text = http_get("127.0.0.1", PROXY_PORT, f"/api/v1/namespaces/{self.namespace}/{kind}")
        assert status == 200, text
        return json.loads(text)["items"]

    def create_secrets(self) -> None:
        run(CTL, "cert", "init", "--dir", self.folder / "certs")
        for secret, folder in (("member", "member"), ("root", "clients/root")):
            self.kubectl("create", "secret", "generic", f"{self.name}-{secret}", f"--from-file={self.folder}/certs/{folder}")

    def install(self, *settings: str, chart: pathlib.Path = CHART) -> None:
        """Installs the chart with these values, waits until it is ready, and writes a key."""
        if "tls.enabled=false" not in settings and not (self.folder / "certs").exists():
            self.create_secrets()
        self.helm("install", self.name, chart, ON_NODE, "--wait", TIMEOUT, *(f"--set={setting}" for setting in settings))
        self.put()

    def upgrade(self, *options: str) -> None:
        self.helm("upgrade", self.name, CHART, "--reuse-values", TIMEOUT, *options)

    def failed_upgrade(self, *options: str) -> str:
        """Returns the error of an upgrade that must fail."""
        return error_of("helm", "-n", self.namespace, "upgrade", self.name, CHART, "--reuse-values", TIMEOUT, *options)

    def uninstall(self) -> None:
        self.helm("uninstall", self.name)
        wait(lambda: not self.pods(), "all pods are gone")

    def scale(self, count: int) -> None:
        """Changes the number of pods behind Helm's back."""
        self.kubectl("scale", f"statefulset/{self.name}", f"--replicas={count}")
        wait(lambda: len([pod for pod in self.pods() if self._is_member(pod)]) == count, f"{count} pods exist")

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
        wait(lambda: not {pod.uid for pod in pods} & {pod.uid for pod in self.pods()}, "the pods have stopped")

    def volume(self, claim_name: str) -> pathlib.Path:
        (claim,) = [claim for claim in self.items("persistentvolumeclaims") if claim["metadata"]["name"] == claim_name]
        return pathlib.Path.home() / "volumes" / claim["spec"]["volumeName"]

    @contextlib.contextmanager
    def unmountable(self, ordinal: int) -> Iterator[pathlib.Path]:
        """Keeps a new pod of this member from starting and from getting an address. Yields the folder with its volume's content."""
        volume = self.volume(f"data-{self.name}-{ordinal}")
        moved = volume.rename(volume.with_suffix(".away"))
        yield moved
        moved.rename(volume)
        self.delete_pods(ordinal)  # ends the kubelet's backoff

    def log(self, pod_name: str) -> str:
        """Returns the output of all containers of the pods whose names start like this, including the containers that have exited."""
        text = ""
        for path in sorted(pathlib.Path("/var/log/pods").glob(f"{self.namespace}_{pod_name}*/*/*.log")):
            with contextlib.suppress(FileNotFoundError):
                text += path.read_text(errors="replace")
        return text

    def pods(self) -> list[Pod]:
        return [Pod.of(item) for item in self.items("pods")]

    def pod(self, suffix: object) -> Pod:
        name = f"{self.name}-{suffix}"
        return wait(lambda: next((pod for pod in self.pods() if pod.name == name), None), f"{name} is scheduled")

    def ready(self) -> set[str]:
        """Returns the names of the ready pods of the members."""
        return {pod.name for pod in self.pods() if pod.ready and self._is_member(pod)}

    def _is_member(self, pod: Pod) -> bool:
        return pod.name.removeprefix(f"{self.name}-").isdigit()

    def probe(self, suffix: object, path: str) -> tuple[int, str]:
        address = self.pod(suffix).address
        return http_get(address, 2381, path) if address else (0, "the pod has no address")

    def ctl_command(self, service: str = "") -> list[str]:
        """Returns the start of a command that runs conclavectl as root against a Service, by default that of the members."""
        certs = self.folder / "certs/clients/root"
        credentials = [f"--certs-dir={certs}"] if certs.exists() else []
        return [CTL, f"--endpoints={service or self.name}.{self.namespace}.svc.cluster.local:2379", *credentials]

    def try_ctl(self, *words: str, service: str = "") -> subprocess.CompletedProcess:
        return subprocess.run([*self.ctl_command(service), *words], text=True, capture_output=True, check=False)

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

        with repeating(write, 0.5):
            yield successes
        assert successes, "no write in the background succeeded"

    def expect_no_forced_stop(self) -> None:
        """Checks that the kubelet has restarted no container because of a probe."""
        assert not [event for event in self.items("events") if "probe, will be restarted" in event["message"]]

    def describe(self) -> str:
        return "\n".join(line for pod in self.pods() for line in (f"---- {pod}", *self.log(pod.name).splitlines()[-20:]))

    def remove(self) -> None:
        self.kubectl("delete", "namespace", self.namespace, "--wait=false")
