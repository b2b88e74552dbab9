"""The production cluster advances rollouts after the publisher has exited and the leader was killed. With etcd, the command does.

python3 -m e2e config_cluster_rollouts
"""

import contextlib
import json
import pathlib
import signal
import sys
import tempfile

from cluster import HANG_LIMIT_S, Binary, Cluster, ProductionCluster, wait_until
from e2e.client.config.rollouts_test import publish, running, status_of
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool, read_until

INSTANCES = ("lb1", "lb2")


def rendered(tool):
    return sorted(json.loads((tool.folder / instance).read_text())["n"] for instance in INSTANCES)


def stage_of(tool):
    return status_of(tool, "app").get("stage", {})


def begin(publisher, n, bake):
    """Starts a rollout from a folder, and kills the command once the first stage has begun."""
    wait_until(lambda: len(set(rendered(publisher))) == 1, HANG_LIMIT_S, "both instances to run one version")
    git = publisher.folder / "git"
    git.mkdir(exist_ok=True)
    publisher.file("git/app.json", {"n": n})
    with running(publisher, "config", "apply", str(git), "--stages", "50", "--bake", bake) as command:
        read_until(command, "^50 %")


def kill_leader(cluster):
    """Returns the killed member, once another one leads."""
    leader = cluster.leader()
    leader.kill()
    cluster.leader()
    return leader


def a_good_change_completes(cluster, root, publisher):
    # The instances hold back their results, so that the stage cannot end before the leader is killed.
    root.file("hold", "")
    begin(publisher, 2, "1s")
    killed = kill_leader(cluster)
    (root.folder / "hold").unlink()
    wait_until(lambda: rendered(root) == [2, 2], HANG_LIMIT_S, "the version to reach both instances")
    state = status_of(root, "app")
    assert (state["version"], state["user"]) == (2, "ci") and "stage" not in state, state
    killed.start()
    killed.wait_healthy()


def a_bad_change_is_abandoned(cluster, root, publisher):
    root.file("hold", "")
    begin(publisher, -1, "1h")
    kill_leader(cluster)
    (root.folder / "hold").unlink()
    wait_until(lambda: not stage_of(root), HANG_LIMIT_S, "the rollout to be abandoned")
    assert "1 of 1 instances that received it are unhealthy" in root.run("config", "history", "app")
    assert rendered(root) == [2, 2] and status_of(root, "app")["version"] == 2


def a_revoked_user_stops_the_rollout(_cluster, root, publisher):
    begin(publisher, 4, "1h")
    wait_until(lambda: stage_of(root)["controller"] == "cluster" and "seconds_left" in stage_of(root), HANG_LIMIT_S, "the stage to bake")
    assert rendered(root) == [2, 4]
    # The same commit again follows the rollout, and does not take it over.
    with running(root, "config", "apply", str(root.folder / "git"), "--stages", "50") as command:
        read_until(command, "^50 %")
    text = root.run("config", "status", "app")
    assert "advanced by the cluster (member m" in text and "as user ci)" in text and "time left: " in text, text
    root.run("user", "revoke-role", "ci", "ci")
    wait_until(lambda: stage_of(root)["paused"], HANG_LIMIT_S, "the rollout to stop")
    assert "stopped: the user ci has no permission to write config/app" in root.run("config", "status", "app")


def on_the_production_cluster(folder):
    with ProductionCluster(Binary.of(SERVER)) as cluster, contextlib.ExitStack() as readers:
        root, publisher = Tool(CTL, cluster, folder), Tool(CTL, cluster, folder)
        cluster.issue_certificate("ci")
        publisher.environment |= cluster.environment_of("ci")
        root.run("user", "add", "ci", "--no-password")
        root.run("config", "grant", "app", "--writer", "ci")
        root.run("user", "grant-role", "ci", "ci")
        publish(root, "app", {"n": 1})
        check = root.file("check.sh", f'while [ -e {folder}/hold ]; do sleep 0.05; done; ! grep -q -e -1 "$1"\n')
        for instance in INSTANCES:
            readers.enter_context(
                running(root, "config", "render", "app", "--to", str(folder / instance), "--instance", instance, "--check", f'sh {check} "$1"')
            )
        wait_until(lambda: [each["state"] for each in status_of(root, "app")["instances"]] == ["applied"] * 2, HANG_LIMIT_S, "the readers")
        for test in (a_good_change_completes, a_bad_change_is_abandoned, a_revoked_user_stops_the_rollout):
            test(cluster, root, publisher)
            print(test.__name__, flush=True)


def with_etcd_the_command_advances_and_says_so(folder):
    with Cluster(Binary.of("etcd")) as cluster:
        tool = Tool(CTL, cluster, folder)
        publish(tool, "app", 1)
        output = publish(tool, "app", 2, "--stages", "50", "--bake", "0s", "--force")
        assert "the cluster does not advance this rollout: the server is etcd" in output and "all instances take it now" in output, output


def main():
    signal.signal(signal.SIGALRM, lambda *_: sys.exit("a command hangs"))
    with tempfile.TemporaryDirectory() as folder:
        on_the_production_cluster(pathlib.Path(folder))
        with_etcd_the_command_advances_and_says_so(pathlib.Path(folder))
