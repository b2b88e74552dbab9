"""The cases of upgrades and rollbacks, of the chart and of kubeadm's static pod."""

import contextlib
import json
import subprocess
from collections.abc import Iterator

from e2e.compat.kubernetes.image import OLD_COMMIT, OLD_VERSION, VERSION
from e2e.compat.kubernetes.release import TIMEOUT, Release, repeating, wait
from e2e.support import released_servers
from e2e.support.sandbox import error_of, run

NEW_FLAG = "--set=extraArgs={--auto-compaction-retention=1h}"


@contextlib.contextmanager
def holding_a_lock(release: Release) -> Iterator[None]:
    """Holds a lock with the default TTL through the Service. `lock run` exits as soon as it cannot be sure of the lock."""
    command = [*release.ctl_command(), "lock", "run", "held", "--", "sh", "-c", "echo locked; cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
        assert holder.stdout.readline() == "locked\n"
        key = release.ctl("get", "held/", "--prefix")
        yield
        assert holder.poll() is None and key and release.ctl("get", "held/", "--prefix") == key, "the lock was lost"


def lock_survives_upgrade_lost_volume_and_resize(release: Release) -> None:
    """Starts with the earlier release's chart and server, so --reuse-values brings none of the new defaults."""
    released_servers.export(OLD_COMMIT, release.folder / "old", "packaging/helm")
    release.install(chart=release.folder / "old/packaging/helm")
    before = release.expect_healthy()
    assert OLD_VERSION in release.kubectl("exec", "conclave-0", "--", "conclave", "--version")
    ready_counts = set()
    with holding_a_lock(release), release.writing() as successes:
        with repeating(lambda: ready_counts.add(len(release.ready())), 0.3):
            release.upgrade("--wait", "--set=networkPolicy.enabled=true,zoneSpread=preferred")
        assert min(ready_counts) == 2, ready_counts
        assert release.expect_healthy() == before
        for name in before[1]:
            assert VERSION in release.kubectl("exec", name, "--", "conclave", "--version")
            assert any(name not in ready for ready in successes), f"no write succeeded while {name} restarted"
        release.replace_volume(1)
        assert release.expect_healthy()[1]["conclave-1"] != before[1]["conclave-1"]
        for size in (5, 3):
            release.upgrade("--wait", f"--set=size={size}")
            assert release.expect_healthy(size)[0] == before[0]


def last_deployed(release: Release) -> int:
    return max(entry["revision"] for entry in json.loads(release.helm("history", "conclave", "--output=json")) if entry["status"] == "deployed")


def upgrade_with_a_member_down(release: Release) -> None:
    """The upgrade fails and restarts no pod, and so does a rollback to it. A rollback to the installation passes."""
    release.install()
    before = release.expect_healthy()
    others = [release.pod(1), release.pod(2)]
    with holding_a_lock(release), release.unmountable(0):
        release.delete_pods(0)
        assert "pre-upgrade" in release.failed_upgrade(NEW_FLAG)
        assert "conclave-0 cannot vote" in release.log("conclave-resize")
        release.helm("rollback", "conclave", "1", TIMEOUT)
        error = error_of("helm", "-n", release.namespace, "rollback", "conclave", TIMEOUT)  # to the rejected upgrade
        assert "conclave-0 cannot vote" in error and "rollback conclave REVISION" in error, error
        release.helm("rollback", "conclave", last_deployed(release), TIMEOUT)
    assert release.expect_healthy() == before
    assert [release.pod(1), release.pod(2)] == others
    release.helm("rollback", "conclave", "2", TIMEOUT)  # The healthy cluster passes the upgrade's check.


def break_and_roll_back(release: Release) -> None:
    """Stops the only member with an upgrade, and repairs it with a rollback to the installation."""
    before = release.expect_healthy(1)
    release.upgrade("--set=extraArgs={--no-such-flag}")
    wait(lambda: release.pod(0).restarts, "the only member exits")
    release.helm("rollback", "conclave", "1", "--wait", TIMEOUT)
    assert release.expect_healthy(1) == before


def rollback_without_a_quorum(release: Release) -> None:
    release.install("size=1")
    break_and_roll_back(release)


def undoing_a_rollback_without_a_quorum(release: Release) -> None:
    """The second rollback returns to a revision that is newer than the deployed one, but was not rejected."""
    release.create("ConfigMap", {"name": "needed"}, data={"value": "a"})
    release.install("size=1", "extraEnv[0].name=NEEDED,extraEnv[0].valueFrom.configMapKeyRef.name=needed,extraEnv[0].valueFrom.configMapKeyRef.key=value")
    before = release.expect_healthy(1)
    release.upgrade("--wait", "--set-json=extraEnv=[]")
    release.kubectl("delete", "configmap/needed")
    release.helm("rollback", "conclave", TIMEOUT)
    wait(lambda: any('"needed" not found' in event["message"] for event in release.items("events")), "the only member cannot start")
    release.helm("rollback", "conclave", "--wait", TIMEOUT)
    assert release.expect_healthy(1) == before


def tls_after_a_trial(release: Release) -> None:
    """The chart rejects a rolling update to TLS, and its remedy keeps the cluster."""
    release.install("tls.enabled=false")
    before = release.expect_healthy()
    release.create_secrets()
    (remedy,) = [line for line in release.failed_upgrade("--set=tls.enabled=true").splitlines() if line.startswith("  kubectl")]
    run(*remedy.split())
    release.upgrade("--set=tls.enabled=true", "--no-hooks", "--wait")
    assert release.expect_healthy() == before
    wait(lambda: "http:" not in release.ctl("member", "list"), "all listed URLs use TLS")
    release.ctl("user", "add", "root", "--no-password")
    release.ctl("auth", "enable")
    release.put()
    assert "cannot disable TLS" in release.failed_upgrade("--set=tls.enabled=false")
    assert "conclave-rollback" in error_of("helm", "-n", release.namespace, "rollback", "conclave", "1", TIMEOUT)
    release.helm("rollback", "conclave", last_deployed(release), TIMEOUT)
    release.upgrade("--wait")
    assert release.expect_healthy() == before


def rollback_with_git_ops(release: Release) -> None:
    """A rollback removes the surplus members first, whether its target is an upgrade or the installation. It needs no healthy voter."""
    release.install("size=1", "gitOps=true")
    for size in (2, 3):
        release.upgrade("--wait", f"--set=size={size}")
        release.expect_healthy(size)
    for size in (2, 1):
        release.helm("rollback", "conclave", size, "--wait", TIMEOUT)
        release.expect_healthy(size)
    break_and_roll_back(release)


def kubeadm_upgrade(release: Release) -> None:
    """Changes the static pod's imageTag as the manual does. The node has no kubelet service and no add-ons for kubeadm to upgrade."""

    def version() -> str:
        command = ["kubectl", "-n", "kube-system", "exec", "etcd-node", "--", "conclave", "--version"]
        return subprocess.run(command, text=True, capture_output=True, check=False).stdout

    wait(lambda: OLD_VERSION in version(), "the earlier server runs")
    release.create("ConfigMap", {"name": "kept"})
    settings = run("kubectl", "-n", "kube-system", "get", "configmap/kubeadm-config", "--output=yaml")
    run("kubectl", "replace", "--filename=-", input=settings.replace(f"imageTag: {OLD_VERSION}", f"imageTag: {VERSION}"))
    kubernetes = run("kubeadm", "version", "--output=short").strip().partition("-")[0].partition("+")[0]
    run("kubeadm", "upgrade", "apply", kubernetes, "--yes", "--certificate-renewal=false", "--skip-phases=preflight,kubelet-config,addon,post-upgrade")
    wait(lambda: VERSION in version(), "the new server runs")
    release.kubectl("get", "configmap/kept")


CASES = (
    kubeadm_upgrade,
    lock_survives_upgrade_lost_volume_and_resize,
    upgrade_with_a_member_down,
    tls_after_a_trial,
    rollback_without_a_quorum,
    undoing_a_rollback_without_a_quorum,
    rollback_with_git_ops,
)
