"""The cases of the chart that start no pod. They check which values it rejects, and what it renders from the others."""

import json
import subprocess
from collections.abc import Iterator

import yaml

from e2e.compat.kubernetes.image import CHART
from e2e.compat.kubernetes.release import Release
from e2e.support.sandbox import error_of, run

ALL_COMPONENTS = "--set=readReplicas.count=2,backup.to=s3://bucket/prod,backup.credentialsSecret=s3"
DIGEST_IMAGE = f"registry.example:5000/conclave@sha256:{'a' * 64}"
# A part of the error, by setting.
REJECTED = {
    "size=0": "size",
    "zoneSpread=always": "zoneSpread",
    "tls.certManager.issuerRef.name=ca": "tls.certManager has no effect",
    "tls.certManager.enabled=true,tls.enabled=false": "tls.certManager has no effect",
    "networkPolicy.clients[0].ipBlock.cidr=10.0.0.0/8": "networkPolicy.enabled",
    "tls.certManager.enabled=true,image.tag=v0.4.0": "version 0.5.0",
    "size=10": "size",
    "size=null": "size",
    "replicaCount=3": "replicaCount",
    f"fullnameOverride={'a' * 45}": "longer than 44",
    "fullnameOverride=1st": "not a valid name",
    "image.repository=conclave:1": "move the tag",
    f"image.repository={DIGEST_IMAGE},image.tag=new": "has a digest",
    r"podLabels.app\.kubernetes\.io/name=store": "podLabels cannot set",
    "tls.extraHosts={*.example.com}": "tls.extraHosts: expected",
    "tls.extraHosts={lb.example:2379}": "tls.extraHosts: expected",
    "extraArgs={--console-hosts=ui.example}": "set tls.extraHosts instead",
    "extraArgs={--replica}": "set readReplicas.count instead",
    "extraArgs={--data-dir=/data}": "off the pod's volume",
    "extraArgs={--config-file=/etc/conclave.yaml}": "ignore all of the chart's flags",
    "readReplicas.count=33": "/readReplicas/count",
    r"resizePod.labels.app\.kubernetes\.io/component=member": "resizePod.labels cannot set",
    "backup.serviceAccount.annotations.role=a": "backup.serviceAccount.create",
    "backup.to=/elsewhere": "backup",
    "backup.to=/backup": "backup.existingClaim",
    "backup.extraArgs={--s3-endpoint=https://minio.example}": "AWS_ENDPOINT_URL",
    "bootstrap.from=s3://b,bootstrap.allowed=false": "bootstrap.allowed",
    "bootstrap.from=/var/lib/conclave/data/": "storage.directory",
    "bootstrap.from=s3://b,bootstrap.member=3": "bootstrap.member",
    "bootstrap.from=s3://b,bootstrap.time=5m ago": "cannot be an age",
    "bootstrap.from=bucket/prod": "/bootstrap/from",
    "bootstrap.from=/backup/prod": "on no volume",
    "bootstrap.from=/backups/prod,backup.existingClaim=archive": "on no volume",
    "bootstrap.from=/seeds/a.db,extraVolumeMounts[0].mountPath=/seed": "on no volume",
}


def value_paths(schema: dict, prefix: str = "") -> Iterator[str]:
    for name, child in schema.get("properties", {}).items():
        yield prefix + name
        yield from value_paths(child, f"{prefix}{name}.")


def rejects_bad_values(release: Release) -> None:
    run("helm", "lint", "--strict", CHART)
    run("helm", "lint", "--strict", CHART, ALL_COMPONENTS, "--set=size=9")
    for setting, expected in REJECTED.items():
        assert expected in error_of("helm", "template", CHART, f"--set={setting}"), setting
    assert "not a valid name" in error_of("helm", "template", "prod.eu", CHART)
    for path in value_paths(json.loads((CHART / "values.schema.json").read_text())):
        done = subprocess.run(["helm", "template", CHART, ALL_COMPONENTS, f"--set={path}=null"], text=True, capture_output=True, check=False)
        assert done.returncode == 0 or "specifications of the schema" in done.stderr, f"{path}=null: {done.stderr}"
    assert "violates PodSecurity" in error_of("kubectl", "-n", release.namespace, "run", "unrestricted", "--image=conclave")


def renders_zookeeper_listener(_: Release) -> None:
    """Members and replicas get the flag and the port, and their four Services get the port."""
    assert "zookeeper" not in run("helm", "template", CHART, ALL_COMPONENTS)
    for tls, scheme in (("true", "https"), ("false", "http")):
        manifests = run("helm", "template", CHART, ALL_COMPONENTS, f"--set=zookeeper.enabled=true,tls.enabled={tls}")
        assert manifests.count(f"- --listen-zookeeper-urls={scheme}://[::]:2181\n") == 2, manifests
        assert manifests.count("{name: zookeeper, containerPort: 2181}") == 2, manifests
        assert manifests.count("{name: zookeeper, port: 2181, targetPort: zookeeper}") == 4, manifests


def rendered(kind: str, settings: str, *options: str) -> list[dict]:
    """Returns the objects of one kind, or all objects if `kind` is empty."""
    objects = yaml.safe_load_all(run("helm", "template", "conclave", CHART, ALL_COMPONENTS, f"--set={settings}", *options))
    return [item for item in objects if kind in {"", item["kind"]}]


def rendered_pods(settings: str) -> dict[str, dict]:
    """Returns the pod templates by component."""
    pods = [item["spec"]["template"] for item in rendered("", settings) if "template" in item.get("spec", {})]
    return {pod["metadata"]["labels"]["app.kubernetes.io/component"]: pod for pod in pods}


def check_pod_settings() -> None:
    for settings, expected in (
        ("create=false", {}),
        ("create=true", {"backup": "conclave-backup"}),
        ("name=s3,bootstrap.from=s3://bucket/prod", {"backup": "s3", "member": "s3"}),
    ):
        for component, pod in rendered_pods(f"backup.serviceAccount.{settings}").items():
            assert pod["spec"].get("serviceAccountName", "default") == expected.get(component, "default"), (settings, component)
    pods = rendered_pods(
        "podLabels.mesh=a,podLabels.team=t,podAnnotations.mesh=a,resizePod.labels.mesh=b,resizePod.annotations.mesh=b,"
        "openshift=true,readReplicas.count=9,bootstrap.from=s3://b,bootstrap.revision=6300000000001"
    )
    assert len(pods) == 4, pods
    for component, pod in pods.items():
        labels, annotations = pod["metadata"]["labels"], pod["metadata"]["annotations"]
        assert labels["mesh"] == annotations["mesh"] == ("b" if component == "resize" else "a") and labels["team"] == "t", pod
        assert set(pod["spec"]["securityContext"]) == {"runAsNonRoot", "fsGroupChangePolicy", "seccompProfile"}, pod
    assert {"--max-replicas=32", "--bootstrap-revision=6300000000001"} <= set(pods["member"]["spec"]["containers"][0]["args"])


def renders_values(release: Release) -> None:
    """The API server accepts the objects, and each value reaches the ones that it is meant for."""
    check_pod_settings()
    variable, mount = {"name": "AWS_CA_BUNDLE", "value": "/tmp/ca.crt"}, {"name": "tmp", "mountPath": "/tmp"}
    settings = {
        "image": {"repository": DIGEST_IMAGE},
        "bootstrap": {"from": "/tmp/seed.db"},
        "service": {"type": "LoadBalancer", "annotations": {"hostname": "db.example"}},
        "backup": {"serviceAccount": {"create": True, "annotations": {"role": "archive"}}},
        "extraEnv": [variable],
        "extraVolumes": [{"name": "tmp", "emptyDir": {}}],
        "extraVolumeMounts": [mount],
    }
    manifests = run("helm", "-n", release.namespace, "template", "conclave", CHART, ALL_COMPONENTS, "--values=-", input=json.dumps(settings))
    accepted = json.loads(run("kubectl", "apply", "--dry-run=server", "--output=json", "--filename=-", input=manifests))
    objects = {f"{item['kind']}/{item['metadata']['name']}": item for item in accepted["items"]}

    for name in ("StatefulSet/conclave", "StatefulSet/conclave-replica", "Deployment/conclave-backup"):
        (container,) = objects[name]["spec"]["template"]["spec"]["containers"]
        assert container["image"] == DIGEST_IMAGE and variable in container["env"] and mount in container["volumeMounts"], container
    assert objects["ServiceAccount/conclave-backup"]["metadata"]["annotations"]["role"] == "archive"
    members, replicas = objects["Service/conclave"], objects["Service/conclave-replica"]
    assert members["spec"]["type"] == "LoadBalancer" and "hostname" in members["metadata"]["annotations"]
    assert replicas["spec"]["type"] == "ClusterIP" and "hostname" not in replicas["metadata"]["annotations"]

    # The Job's deadline deletes a running pod with its log. Kubernetes pauses for 10 s before the first retry, and doubles that.
    job = objects["Job/conclave-resize"]["spec"]
    (timeout,) = [word for word in job["template"]["spec"]["containers"][0]["args"] if word.startswith("--timeout=")]
    attempts_s = (job["backoffLimit"] + 1) * int(timeout.removeprefix("--timeout=").removesuffix("s"))
    assert attempts_s + 10 * (2 ** job["backoffLimit"] - 1) < job["activeDeadlineSeconds"]


def renders_platform_options(_: Release) -> None:
    pods = rendered_pods("zoneSpread=required")

    def selected(selector: dict) -> set[str]:
        wanted = {key: [value] for key, value in selector.get("matchLabels", {}).items()}
        wanted |= {rule["key"]: rule["values"] for rule in selector.get("matchExpressions", [])}
        return {name for name, pod in pods.items() if all(pod["metadata"]["labels"][key] in allowed for key, allowed in wanted.items())}

    assert not {"PodMonitor", "PrometheusRule", "NetworkPolicy", "Certificate"} & {item["kind"] for item in rendered("", "size=3")}
    for component in ("member", "replica"):
        (spread,) = pods[component]["spec"]["topologySpreadConstraints"]
        assert spread["whenUnsatisfiable"] == "DoNotSchedule" and selected(spread["labelSelector"]) == {component}

    (policy,) = rendered("NetworkPolicy", "networkPolicy.enabled=true,zookeeper.enabled=true,networkPolicy.clients[0].ipBlock.cidr=10.0.0.0/8")
    sources = {
        port["port"]: [selected(source["podSelector"]) if "podSelector" in source else source for source in rule["from"]]
        for rule in policy["spec"]["ingress"]
        for port in rule["ports"]
    }
    clients, scrapers = [{"resize", "backup"}, {"ipBlock": {"cidr": "10.0.0.0/8"}}], [{"namespaceSelector": {}}]
    assert sources == {2380: [{"member", "replica"}], 2379: clients, 2181: clients, 2381: scrapers, 2382: scrapers}, sources

    (monitor,) = rendered("PodMonitor", "monitoring.podMonitor=true,monitoring.labels.release=prometheus")
    assert selected(monitor["spec"]["selector"]) == {"member", "replica", "backup"} and monitor["metadata"]["labels"]["release"] == "prometheus"
    cluster, backup = (yaml.safe_load((CHART / f"rules/{name}.rules.yml").read_text())["groups"] for name in ("conclave", "conclave-backup"))
    for settings, groups in (("", cluster + backup), (",backup.to=", cluster)):
        assert rendered("PrometheusRule", f"monitoring.alerts=true{settings}")[0]["spec"]["groups"] == groups

    # A CA with cert-manager's defaults is renewed 30 days before it expires, and must reach the Secrets before the alert at 21 days.
    member, root = (item["spec"] for item in rendered("Certificate", "tls.certManager.enabled=true,tls.certManager.issuerRef.name=ca"))
    for spec in (member, root):
        assert 0 < int(spec["duration"].removesuffix("h")) - int(spec["renewBefore"].removesuffix("h")) < (30 - 21) * 24, spec

    old = rendered("", "image.tag=0.4.0")
    assert "--require-healthy" not in str(old) and "/readyz" not in str([item for item in old if item["kind"] == "Deployment"])


CASES = (rejects_bad_values, renders_values, renders_zookeeper_listener, renders_platform_options)
