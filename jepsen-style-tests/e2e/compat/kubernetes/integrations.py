"""The cases of the image, the example service, and the chart's options for other tools of a platform."""

import datetime
import os
import re
import signal
import time

import yaml

from e2e.compat.kubernetes.image import CHART, REGISTRY, VERSION
from e2e.compat.kubernetes.release import ON_NODE, TIMEOUT, Release, http_get, wait
from e2e.compat.kubernetes.values import rendered
from e2e.support.sandbox import run

NEW_KEY = ("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")


def image_defaults(release: Release) -> None:
    """The default command serves localhost as the user conclave, and exits on SIGTERM although it is process 1."""
    release.kubectl("label", "namespace", release.namespace, "pod-security.kubernetes.io/enforce-")
    release.kubectl("run", "conclave-0", f"--image={REGISTRY}/conclave:{VERSION}", "--restart=Never")
    wait(lambda: "ready to serve" in release.log("conclave-0"), "the server is ready")
    wait(release.ready, "the pod is ready")
    script = "id -un; id -u; command -v systemctl || etcdctl put key value; etcd --version"
    assert release.kubectl("exec", "conclave-0", "--", "sh", "-ec", script).startswith("conclave\n10001\nOK\netcd Version")
    os.kill(first_process(release, "conclave-0"), signal.SIGTERM)
    wait(lambda: release.items("pods")[0]["status"]["phase"] == "Succeeded", "the server exits with status 0")


def first_process(release: Release, pod: str) -> int:
    container = release.kubectl("get", "pod", pod, "--output=jsonpath={.status.containerStatuses[0].containerID}").partition("//")[2]
    return int(re.search(rf"{container} +(\d+)", run("ctr", "-n", "k8s.io", "tasks", "list"))[1])


def example_fails_over(release: Release) -> None:
    """Kills the leader's container, and prints the time until the other pod leads. The TTL is too long to cause a failover."""
    release.install()
    run("conclavectl", "cert", "client", "scheduler", "--dir=certs", cwd=release.folder)
    for command in (
        "user add scheduler --no-password",
        "role add scheduler",
        "role grant-permission scheduler readwrite scheduler/ --prefix",
        "user grant-role scheduler scheduler",
    ):
        release.ctl(*command.split())
    release.kubectl("create", "secret", "generic", "scheduler", f"--from-file={release.folder}/certs/clients/scheduler")
    release.kubectl("apply", "--filename=-", input=(CHART / "examples/scheduler.yaml").read_text().replace("run, ", "run, --ttl=1h, "))

    def leader_since(since: float) -> tuple[float, str] | None:
        lines = re.findall(r"^(\S+) stdout F (\S+) leads$", release.log("scheduler"), re.MULTILINE)
        later = [(began, pod) for stamp, pod in lines if (began := datetime.datetime.fromisoformat(stamp).timestamp()) > since]
        assert len(later) <= 1, f"several pods lead: {later}"
        return later[0] if later else None

    _, leader = wait(lambda: leader_since(0), "a pod leads")
    for _ in range(5):
        wait(lambda: len(release.ctl("get", "scheduler/", "--prefix", "--keys-only").split()) == 2, "both pods campaign")
        release.kubectl("rollout", "status", "deployment/scheduler", TIMEOUT)
        victim, pid = leader, first_process(release, leader)
        killed = time.time()
        os.kill(pid, signal.SIGKILL)
        began, leader = wait(lambda killed=killed: leader_since(killed), "the other pod leads")
        assert leader != victim
        print(f"the example failed over in {1000 * (began - killed):.0f} ms", flush=True)


def issue(release: Release, spec: dict) -> None:
    """Does cert-manager's work for one Certificate."""
    folder, ca = release.folder / "certs/clients" / spec["commonName"], release.folder / "ca"
    folder.mkdir(parents=True, exist_ok=True)
    names = [f"DNS:{name}" for name in spec.get("dnsNames", [])] + [f"IP:{address}" for address in spec.get("ipAddresses", [])]
    uses = ",".join(use.replace(" auth", "Auth") for use in spec["usages"] if use.endswith(" auth"))
    run(
        *NEW_KEY,
        "-subj",
        f"/CN={spec['commonName']}",
        "-CA",
        f"{ca}.crt",
        "-CAkey",
        f"{ca}.key",
        "-keyout",
        "tls.key",
        "-out",
        "tls.crt",
        "-addext",
        "basicConstraints=CA:FALSE",
        "-addext",
        f"extendedKeyUsage={uses}",
        *(["-addext", f"subjectAltName={','.join(names)}"] if names else []),
        cwd=folder,
    )
    run("cp", f"{ca}.crt", folder)
    release.kubectl("create", "secret", "generic", spec["secretName"], "--type=kubernetes.io/tls", f"--from-file={folder}")


def secrets_of_cert_manager(release: Release) -> None:
    enabled = "tls.certManager.enabled=true"
    run(*NEW_KEY, "-subj", "/CN=issuer", "-keyout", "ca.key", "-out", "ca.crt", cwd=release.folder)
    for certificate in rendered("Certificate", f"{enabled},tls.certManager.issuerRef.name=ca", "-n", release.namespace):
        issue(release, certificate["spec"])
    release.install(enabled, "readReplicas.count=1")
    assert "Authentication Status: true" in release.ctl("auth", "status")
    release.replace_volume(0)
    release.expect_healthy()
    release.upgrade("--wait", "--set=size=2")
    release.expect_healthy(2)
    assert release.keys("conclave-replica") == release.acknowledged


def applied_from_helm_template(release: Release) -> None:
    """Applies the Job before the other objects, as Argo CD does, and also together with them."""
    release.create_secrets()
    for size, is_job_first in ((1, True), (3, False), (1, True)):
        manifests = release.helm("template", "conclave", CHART, ON_NODE, f"--set=gitOps=true,size={size}")
        (job,) = [item for item in yaml.safe_load_all(manifests) if item["kind"] == "Job"]
        release.kubectl("apply", "--filename=-", input=yaml.safe_dump(job) if is_job_first else manifests)
        release.kubectl("wait", "jobs", "--all", "--for=condition=Complete", TIMEOUT)
        release.kubectl("apply", "--filename=-", input=manifests)
        release.expect_healthy(size)


def backup_agent_without_its_archive(release: Release) -> None:
    release.install("size=1")
    release.create("Secret", {"name": "s3"}, stringData={"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "AWS_ENDPOINT_URL": "http://127.0.0.1:9"})
    release.upgrade("--set=backup.to=s3://bucket/prod,backup.credentialsSecret=s3")
    wait(
        lambda: any("statuscode: 503" in event["message"] and "backup" in event["involvedObject"]["name"] for event in release.items("events")),
        "the agent fails its probe",
    )
    wait(lambda: "127.0.0.1" in release.log("conclave-backup"), "the agent has tried the archive")
    agent = wait(lambda: next((pod for pod in release.pods() if "backup" in pod.name and pod.address), None), "the agent has an address")
    assert not agent.ready and http_get(agent.address, 2382, "/livez")[0] == 200


CASES = (secrets_of_cert_manager, example_fails_over, applied_from_helm_template, backup_agent_without_its_archive, image_defaults)
