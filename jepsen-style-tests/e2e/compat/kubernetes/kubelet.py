"""Stands in for the kubelets of all nodes, the volume provisioner and the cluster's DNS.

Every pod gets a network namespace and an address that no pod had before. There is no kube-proxy: the name of a Service resolves to
the addresses of its ready pods.
"""

import collections
import contextlib
import http.client
import itertools
import os
import pathlib
import signal
import threading
import time
import traceback

from e2e.compat.kubernetes.container import Container, Image
from e2e.compat.kubernetes.control_plane import ApiError, ControlPlane
from e2e.support.sandbox import BRIDGE, GATEWAY, run

TICK_S = 0.25
RESTART_DELAY_S = 2
DNS_DELAY_S = 2


def http_get(address: str, port: int, path: str, timeout_s: float) -> tuple[int, str]:
    """Returns the status and the body, or status 0 and the error."""
    try:
        with contextlib.closing(http.client.HTTPConnection(address, port, timeout=timeout_s)) as connection:
            connection.request("GET", path, headers={"User-Agent": "kube-probe"})
            response = connection.getresponse()
            return response.status, response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        return 0, str(error)


def _exit_on_exception(arguments: threading.ExceptHookArgs) -> None:
    traceback.print_exception(arguments.exc_value)
    os._exit(1)


class Probe:
    """An httpGet probe of a container. A probe that the container does not declare always passes."""

    def __init__(self, container: dict, kind: str, address: str):
        self._spec, self._address = container.get(kind), address
        self._ports = {port["name"]: port["containerPort"] for port in container.get("ports", [])}
        self._due = 0.0
        self._failures = 0
        self.passes = self._spec is None
        self.has_failed = False

    def poll(self) -> None:
        if self._spec is None or time.monotonic() < self._due:
            return
        self._due = time.monotonic() + self._spec["periodSeconds"]
        target = self._spec["httpGet"]
        status, _ = http_get(self._address, self._ports[target["port"]], target["path"], self._spec["timeoutSeconds"])
        self._failures = 0 if 200 <= status < 400 else self._failures + 1
        self.has_failed = self._failures >= self._spec["failureThreshold"]
        self.passes = self._failures == 0 or (self.passes and not self.has_failed)


class Pod(threading.Thread):
    """Runs one Pod object until it is deleted, and reports its status."""

    def __init__(self, kubelet: "Kubelet", pod: dict, number: int):
        super().__init__(name=pod["metadata"]["name"], daemon=True)
        self._kubelet, self._pod, self._network = kubelet, pod, f"pod{number}"
        (self._container,) = pod["spec"]["containers"]
        self.namespace = pod["metadata"]["namespace"]
        self._path = f"/api/v1/namespaces/{self.namespace}/pods/{self.name}"
        self.address = f"10.244.{1 + number // 250}.{1 + number % 250}"
        self.log = kubelet.folder / f"{self._network}.log"
        self.log.touch()
        self.deleted = threading.Event()
        self.ready = False
        self.restarts = 0

    def run(self) -> None:
        while self.name in self._kubelet.held and not self.deleted.wait(TICK_S):
            pass
        if not self.deleted.is_set():
            self._run_with_network()
        self.deleted.wait()
        with contextlib.suppress(ApiError):
            self._kubelet.plane.request("DELETE", self._path, {"gracePeriodSeconds": 0, "preconditions": {"uid": self._pod["metadata"]["uid"]}})

    def _run_with_network(self) -> None:
        name = self._network
        run("ip", "-batch", "-", input=f"netns add {name}\nlink add {name} type veth peer name eth0 netns {name}\nlink set {name} master {BRIDGE} up\n")
        run("ip", "-n", name, "-batch", "-", input=f"link set lo up\naddress add {self.address}/16 dev eth0\nlink set eth0 up\n")
        status = self._run_container()
        while self._pod["spec"]["restartPolicy"] == "Always" and not self.deleted.wait(RESTART_DELAY_S):
            self.restarts += 1
            status = self._run_container()
        run("ip", "-batch", "-", input=f"link delete {name}\nnetns delete {name}\n")
        self._report("Succeeded" if status == 0 else "Failed", ready=False)

    def _run_container(self) -> int:
        """Returns the exit status."""
        kubelet = self._kubelet
        try:
            container = Container(kubelet.plane, kubelet.image, kubelet.folder, self._pod, self._network, self.address, self.log)
        except ApiError as error:
            self.log.write_text(f"cannot create the container: {error}\n")
            return 1
        self._report("Running", ready=False)
        startup, liveness, readiness = (Probe(self._container, f"{kind}Probe", self.address) for kind in ("startup", "liveness", "readiness"))
        while container.process.poll() is None and not self.deleted.wait(TICK_S):
            for probe in (liveness, readiness) if startup.passes else (startup,):
                probe.poll()
            if startup.has_failed or liveness.has_failed:
                kubelet.complaints.append(f"{self.name} failed its liveness probe")
                break
            if self.ready != (startup.passes and readiness.passes):
                self._report("Running", ready=not self.ready)
        self._report("Running", ready=False)
        if not container.stop(self._pod["spec"]["terminationGracePeriodSeconds"]):
            kubelet.complaints.append(f"{self.name} ignored SIGTERM")
            container.send(signal.SIGKILL)
        return container.process.wait()

    def _report(self, phase: str, ready: bool) -> None:
        self.ready = ready
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        conditions = [{"type": kind, "status": str(holds), "lastTransitionTime": now} for kind, holds in (("PodScheduled", True), ("Ready", ready))]
        with contextlib.suppress(ApiError):
            self._kubelet.plane.request("PATCH", f"{self._path}/status", {
                "metadata": {"uid": self._pod["metadata"]["uid"]},
                "status": {"phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}], "conditions": conditions}})


class Kubelet(threading.Thread):
    """Polls the API server. A test may change `held` and `dns_delay_s`."""

    def __init__(self, plane: ControlPlane, image: Image, folder: pathlib.Path):
        super().__init__(daemon=True)
        self.plane, self.image, self.folder = plane, image, folder
        self.held: set[str] = set()  # these pods get no address and do not start, as if their volume could not be attached
        self.dns_delay_s: float = DNS_DELAY_S
        self.complaints: list[str] = []  # why containers had to be killed
        self.pods: dict[str, Pod] = {}  # by UID, including deleted ones
        self._numbers = itertools.count()
        self._provisioned: set[str] = set()
        self._records: collections.deque[tuple[float, str]] = collections.deque()
        self._hosts = folder / "dns-records"
        self._hosts.touch()
        self._dns = plane.start("/usr/sbin/dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=", "--user=root", "--log-facility=-",
                                "--no-resolv", "--no-hosts", "--local=/#/", f"--addn-hosts={self._hosts}", f"--listen-address={GATEWAY}",
                                "--bind-interfaces")
        threading.excepthook = _exit_on_exception
        self.start()

    def run(self) -> None:
        while True:
            self.plane.check_running()
            self._provision_volumes()
            self._sync_pods()
            self._publish_names()
            time.sleep(TICK_S)

    def _provision_volumes(self) -> None:
        for claim in self.plane.items("/api/v1/persistentvolumeclaims"):
            reference = {key: claim["metadata"][key] for key in ("name", "namespace", "uid")}
            if reference["uid"] not in self._provisioned:
                self._provisioned.add(reference["uid"])
                self.plane.request("POST", "/api/v1/persistentvolumes", {
                    "metadata": {"name": reference["uid"]},
                    "spec": {"claimRef": reference, "accessModes": claim["spec"]["accessModes"],
                             "capacity": claim["spec"]["resources"]["requests"], "hostPath": {"path": "/unused"}}})

    def _sync_pods(self) -> None:
        scheduled = {pod["metadata"]["uid"]: pod for pod in self.plane.items("/api/v1/pods") if "nodeName" in pod["spec"]}
        for uid, pod in scheduled.items():
            if uid not in self.pods:
                self.pods = self.pods | {uid: Pod(self, pod, next(self._numbers))}  # a copy, because other threads iterate over it
                self.pods[uid].start()
        for uid, worker in self.pods.items():
            if uid not in scheduled or "deletionTimestamp" in scheduled[uid]["metadata"]:
                worker.deleted.set()

    def _publish_names(self) -> None:
        """Publishes the records that were current `dns_delay_s` ago."""
        lines = []
        for part in self.plane.items("/apis/discovery.k8s.io/v1/endpointslices"):
            service = f"{part['metadata']['labels']['kubernetes.io/service-name']}.{part['metadata']['namespace']}.svc.cluster.local"
            for endpoint in part["endpoints"] or []:
                if endpoint["conditions"]["ready"]:
                    names = [service, f"{endpoint['hostname']}.{service}"] if "hostname" in endpoint else [service]
                    lines += [f"{endpoint['addresses'][0]} {name}\n" for name in names]
        self._records.append((time.monotonic(), "".join(sorted(lines))))
        due = None
        while self._records and self._records[0][0] <= time.monotonic() - self.dns_delay_s:
            due = self._records.popleft()[1]
        if due is not None and due != self._hosts.read_text():
            self._hosts.write_text(due)
            self._dns.send_signal(signal.SIGHUP)
