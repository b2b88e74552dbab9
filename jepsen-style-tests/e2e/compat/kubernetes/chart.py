"""The cases of installation, failures and restores. Each has a namespace and a release of its own, and node.py runs them."""

import json
import re
import shutil
import time

from e2e.compat.kubernetes.image import CHART
from e2e.compat.kubernetes.release import ON_NODE, TIMEOUT, Release, wait
from e2e.support.sandbox import error_of, run

OBSERVE_S = 40  # how long a case watches for something that must not happen; longer than the DNS cache
BACKUP = "backup.to=/backup/prod,backup.existingClaim=archive,backup.extraArgs={--interval=1s}"


def expect_waiting(release: Release, *ordinals: int) -> None:
    """Checks that these pods are alive, and that no pod becomes ready."""
    for ordinal in ordinals:
        wait(lambda ordinal=ordinal: release.probe(ordinal, "/livez")[0] == 200, f"pod {ordinal} is alive")
    wait(lambda: not release.ready(), "no pod is ready")
    time.sleep(OBSERVE_S)
    assert not release.ready(), f"{release.ready()} became ready"
    for ordinal in ordinals:
        assert release.probe(ordinal, "/readyz")[0] == 503 and release.probe(ordinal, "/livez")[0] == 200
        assert release.pod(ordinal).restarts == 0


def delete_claims(release: Release, *ordinals: int) -> None:
    release.kubectl("delete", "pvc", *(f"data-conclave-{ordinal}" for ordinal in ordinals))


def first_installation(release: Release) -> None:
    """Without Secrets, the installation fails with commands that make it work."""
    error = error_of("helm", "-n", release.namespace, "install", "conclave", CHART)
    commands = re.findall(r"^  ((?:conclavectl|kubectl) .*)$", error, re.MULTILINE)
    assert len(commands) == 3 and not release.items("services"), error
    run("sh", "-ec", "\n".join(commands), cwd=release.folder)
    release.install()
    release.expect_healthy()
    assert "Authentication Status: true" in release.ctl("auth", "status")
    error_of(*release.ctl_command()[:2], f"--cacert={release.folder}/certs/clients/root/ca.crt", "get", "key")
    assert not any(pod.restarts for pod in release.pods())


def without_tls_and_with_the_longest_name(release: Release) -> None:
    release.name = "conclave-".ljust(44, "x")
    release.install("tls.enabled=false", "readReplicas.count=1")
    release.upgrade("--wait", "--set=size=2")
    release.expect_healthy(2)


def node_drain(release: Release) -> None:
    """The disruption budget blocks a second eviction until the first member is back."""
    release.install()
    before = release.expect_healthy()

    def evict(name: str) -> tuple:
        body = release.folder / "eviction.json"
        body.write_text(json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}))
        return "kubectl", "create", f"--raw=/api/v1/namespaces/{release.namespace}/pods/{name}/eviction", f"--filename={body}"

    with release.writing(), release.unmountable(0):
        release.kubectl("wait", "pdb/conclave", "--for=condition=DisruptionAllowed", TIMEOUT)
        run(*evict("conclave-0"))
        assert "disruption budget" in error_of(*evict("conclave-1"))
        release.put()
        wait(lambda: not release.pod(0).address, "the evicted pod is gone")
    assert release.expect_healthy() == before
    release.kubectl("wait", "pdb/conclave", "--for=condition=DisruptionAllowed", TIMEOUT)


def replaced_volumes(release: Release) -> None:
    """Each member, also the founder, rejoins under a new ID."""
    release.install()
    cluster_id, voters = release.expect_healthy()
    with release.writing():
        for ordinal in range(3):
            release.replace_volume(ordinal)
            new_cluster_id, new_voters = release.expect_healthy()
            assert new_cluster_id == cluster_id
            assert [name for name in voters if voters[name] != new_voters[name]] == [f"conclave-{ordinal}"]
            voters = new_voters


def empty_identity_file(release: Release) -> None:
    """The member names the file and changes nothing. A new volume repairs it."""
    release.install()
    before = release.expect_healthy()
    (release.volume("data-conclave-0") / "data/member/identity.json").write_text("")
    release.delete_pods(0)
    wait(lambda: release.pod(0).restarts, "the member exits")
    assert "identity.json" in release.log("conclave-0")
    release.put()
    assert release.identity() == before
    release.replace_volume(0)
    assert release.expect_healthy()[0] == before[0]


def stopping_never_changes_the_membership(release: Release) -> None:
    """Scales to one pod and to none behind Helm's back, and reinstalls the release on its volumes."""
    release.install()
    before = release.expect_healthy()
    with release.writing():
        release.scale(1)
        expect_waiting(release, 0)
        release.scale(3)
        assert release.expect_healthy() == before
        release.scale(0)
        release.scale(3)
        assert release.expect_healthy() == before
    release.uninstall()
    release.install()
    assert release.expect_healthy() == before


def resize(release: Release) -> None:
    """Grows and shrinks, also onto retained volumes and by a rollback, without restarting the first member."""
    release.install()
    (cluster_id, voters), first_pod = release.expect_healthy(), release.pod(0)
    with release.writing():
        for size in (5, 3, 5):
            release.upgrade("--wait", f"--set=size={size}")
            release.expect_healthy(size)
        release.helm("rollback", "conclave", "1", "--wait", TIMEOUT)
        assert release.expect_healthy() == (cluster_id, voters)
        for size in (1, 3):
            release.upgrade("--wait", f"--set=size={size}")
            assert release.expect_healthy(size)[0] == cluster_id
    assert release.pod(0) == first_pod and first_pod.restarts == 0


def one_volume_survives(release: Release) -> None:
    """No second cluster forms, whether the survivor is down or up. The operator then accepts the loss."""
    release.install()
    cluster_id, _ = release.expect_healthy()
    release.ctl("endpoint", "health", "--cluster")  # a linearizable read at each member, so the survivor has every write
    release.scale(0)
    delete_claims(release, 0, 1)
    with release.unmountable(2):
        release.scale(3)
        expect_waiting(release, 0, 1)
    expect_waiting(release, 0, 1, 2)
    found = wait(lambda: re.search(r"--recover[ =]([0-9a-f]+:[0-9a-f]+)", release.log("conclave-2")), "the survivor logs the remedy")
    release.delete_stateful_sets()
    delete_claims(release, 0, 1)
    release.upgrade("--no-hooks", "--wait", f"--set=bootstrap.recover={found[1]}")
    recovered = release.expect_healthy()
    assert recovered[0] != cluster_id
    release.delete_pods(2)
    assert release.expect_healthy() == recovered


def restore_from_a_surviving_volume(release: Release) -> None:
    release.install()
    cluster_id, _ = release.expect_healthy()
    release.ctl("endpoint", "health", "--cluster")
    release.delete_stateful_sets()
    delete_claims(release, 0, 1)
    release.upgrade("--no-hooks", "--wait", "--set=storage.directory=data-2,bootstrap.member=2,bootstrap.from=/var/lib/conclave/data")
    restored = release.expect_healthy()
    assert restored[0] != cluster_id and (release.volume("data-conclave-2") / "data/member/identity.json").exists()
    release.upgrade("--wait", "--set=bootstrap.from=,bootstrap.member=0")
    assert release.expect_healthy() == restored


def no_volume_survives(release: Release) -> None:
    """The pods wait while bootstrap.allowed is false, and otherwise form an empty cluster."""
    release.install()
    cluster_id, _ = release.expect_healthy()
    release.upgrade("--wait", "--set=bootstrap.allowed=false")
    release.scale(0)
    delete_claims(release, 0, 1, 2)
    release.scale(3)
    expect_waiting(release, 0, 1, 2)
    release.delete_stateful_sets()
    release.upgrade("--no-hooks", "--wait", "--set=bootstrap.allowed=true")
    assert release.keys() == set()
    release.acknowledged.clear()
    assert release.expect_healthy()[0] != cluster_id


def read_replicas(release: Release) -> None:
    release.install("readReplicas.count=2")
    before = release.expect_healthy()
    assert release.keys("conclave-replica") == release.acknowledged
    release.kubectl("delete", "pvc", "--wait=false", "data-conclave-replica-0")
    release.delete_pods("replica-0")
    wait(lambda: release.pod("replica-0").ready, "the replica is ready on a new volume")
    assert release.put() in release.keys("conclave-replica-0.conclave-replica-peers")
    release.upgrade("--wait", "--set=readReplicas.count=0")
    assert release.expect_healthy() == before


def backup_and_restore(release: Release) -> None:
    """Restores the agent's archive. A remaining old volume blocks the restore, and an old member that returns later is rejected."""
    cluster_id = install_with_backup(release)
    release.uninstall()
    shutil.copytree(release.volume("data-conclave-2") / "data", release.folder / "old")
    delete_claims(release, 0, 1)
    release.helm("install", "conclave", CHART, ON_NODE, f"--set={BACKUP},bootstrap.from=/backup/prod")
    expect_waiting(release, 0, 1, 2)
    release.replace_volume(2)
    restored = release.expect_healthy()
    assert restored[0] != cluster_id

    with release.unmountable(2) as volume:
        release.delete_pods(2)
        shutil.rmtree(volume / "data")
        run("chown", "-R", "10001:10001", shutil.move(release.folder / "old", volume / "data"))
    wait(lambda: release.probe(2, "/livez")[0] == 200 or release.pod(2).restarts, "the old member starts")
    time.sleep(OBSERVE_S)
    assert release.ready() == {"conclave-0", "conclave-1"} and release.keys() == release.acknowledged
    release.replace_volume(2)
    assert release.expect_healthy()[0] == restored[0]


def restore_of_an_earlier_timeline(release: Release) -> None:
    """After the loss of all volumes, the agent archives the empty cluster as a second timeline. The operator restores the first."""
    install_with_backup(release)
    (first,) = timelines(release)
    release.scale(0)
    delete_claims(release, 0, 1, 2)
    release.scale(3)
    wait(lambda: len(timelines(release)) == 2, "the agent starts a second timeline")
    assert release.keys() == set()

    saved = release.folder / "values.yaml"
    saved.write_text(release.helm("get", "values", "conclave", "-o", "yaml"))
    release.uninstall()
    release.kubectl("delete", "pvc", "--selector=app.kubernetes.io/instance=conclave")
    release.helm("install", "conclave", CHART, "-f", saved, f"--set=bootstrap.allowed=true,bootstrap.from=/backup/prod/{first['name']}", "--wait", TIMEOUT)
    restored = release.expect_healthy()
    release.upgrade("--wait", "--set=bootstrap.from=")
    assert "/backup" not in release.kubectl("get", "statefulset", "conclave", "-o", "json")
    assert release.expect_healthy() == restored


def install_with_backup(release: Release) -> int:
    """Returns the cluster ID once the archive has every write."""
    release.create("PersistentVolumeClaim", {"name": "archive"}, spec={"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}})
    release.install(BACKUP)
    cluster_id, _ = release.expect_healthy()
    revision = json.loads(release.ctl("get", "key", "-w", "json"))["header"]["revision"]
    wait(lambda: any(timeline["last_revision"] >= revision for timeline in timelines(release)), "the archive has every write")
    return cluster_id


def timelines(release: Release) -> list[dict]:
    """Returns the restorable timelines of the archive."""
    listed = release.try_ctl("backup", "list", str(release.volume("archive") / "prod"), "-w", "json")
    return [timeline for timeline in json.loads(listed.stdout)["timelines"] if timeline["restorable"]] if listed.returncode == 0 else []


CASES = (
    resize,
    backup_and_restore,
    restore_of_an_earlier_timeline,
    one_volume_survives,
    no_volume_survives,
    restore_from_a_surviving_volume,
    stopping_never_changes_the_membership,
    replaced_volumes,
    empty_identity_file,
    node_drain,
    read_replicas,
    first_installation,
    without_tls_and_with_the_longest_name,
)
