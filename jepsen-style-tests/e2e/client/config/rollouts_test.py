"""Tests `config publish`, `resume`, `conduct` and `status` with a real server. The tests write the readers' reports themselves.

python3 -m e2e config_rollouts
"""

import contextlib
import json
import pathlib
import signal
import sys
import tempfile

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool, read_until

BAD_ARGUMENTS = 128
INTERRUPTED = 5
LARGE = 200_000


def publish(tool, name, value, *flags, status=0):
    return tool.run("config", "publish", tool.file(name + ".json", value), *flags, status=status)


def report(tool, name, instance, version, state="applied", **fields):
    tool.run("put", f"config.seen/{name}@{instance}/1", json.dumps({"version": version, "state": state, **fields}))


def status_of(tool, name):
    return json.loads(tool.run("config", "status", name, "-w", "json"))


def leading_json(output):
    return json.JSONDecoder().raw_decode(output)[0]


def sent_bytes(cluster):
    return cluster.members[0].metric("etcd_network_client_grpc_sent_bytes_total")


@contextlib.contextmanager
def running(tool, *words):
    with tool.start(*words) as process:
        try:
            yield process
        finally:
            process.kill()


def no_option_is_ignored(tool, _cluster):
    publish(tool, "options", 1)
    for flags, message in (
        ("--only region=eu --bake 10m", "--only, --bake cannot be used without --stages"),
        ("--fail 5", "--fail cannot"),
        ("--force", "--force cannot"),
        ("--wait 1s", "--wait cannot"),
        ("--stages 10 --bake 1500ms", "whole seconds"),
        ("--stages 10 --bake=-1s", "whole seconds"),
        ("--stages 10 --bake 1000000h", "whole seconds"),
        ("--stages 10 --only a=1,a=2", "the label a twice"),
        ("--stages 10 --only a=1 --only b=2", "--only is given more than once"),
        ("--stages 10 --only =1", "--only takes"),
        ("--stages 10 --force --wait 1s", "--wait has no effect"),
        ("--stages 10 --fail 0.5", "--fail takes"),
    ):
        refused = publish(tool, "options", 2, *flags.split(), status=BAD_ARGUMENTS)
        assert message in refused, (flags, refused)
    # As from a shell variable that is not set.
    for flags in (["--stages", ""], ["--stages", "10", "--only", ""], ["--format", ""]):
        assert f"{flags[-2]} takes" in publish(tool, "options", 2, *flags, status=BAD_ARGUMENTS)
    assert "no rollout is started" in publish(tool, "options", 1, "--stages", "10")
    assert publish(tool, "options", 2, "--dry-run") == "options would get version 2\n"
    publish(tool, "options", 2, "--dry-run", "--stages", "10", "--force")
    state = status_of(tool, "options")
    assert state["version"] == 1 and "stage" not in state, state
    tool.run("config", "publish", "plain=" + tool.file("plain", "[1]"), "--format", "yaml")
    assert tool.run("get", "config.format/plain", "--print-value-only") == "yaml\n"


def a_change_that_no_instance_can_try_is_not_staged(tool, _cluster):
    publish(tool, "untried", {"n": 1})
    assert "no running instance" in publish(tool, "untried", {"n": 2}, "--stages", "10", status=1)
    report(tool, "untried", "a", 1, labels={"region": "eu"}, layers=["us"])
    refused = publish(tool, "untried", {"n": 2}, "--stages", "10", "--only", "region=EU", status=1)
    assert "no instance has the labels region=EU (labels in use: region=eu)" in refused, refused
    refused = publish(tool, "untried@eu", {"n": 2}, "--stages", "10", "--dry-run", status=1)
    assert "no instance reads the layer eu (layers in use: us)" in refused, refused
    assert "stage" not in status_of(tool, "untried")
    forced = publish(tool, "untried@eu", {"n": 2}, "--stages", "10,50", "--bake", "0s", "--force", "-w", "json")
    assert json.loads(forced) == [{"name": "untried", "version": 2, "changed": True, "rollout": "completed"}], forced


def a_stopped_rollout_says_why_and_can_be_resumed(tool, _cluster):
    reason = "no result for version 2 from silent"
    publish(tool, "stops", 1)
    report(tool, "stops", "silent", 1, layers=[])
    stopped = leading_json(publish(tool, "stops", 2, "--stages", "10", "--bake", "0s", "--wait", "1ms", "-w", "json", status=1))
    assert stopped[0]["rollout"] == "stopped" and reason in stopped[0]["reason"], stopped
    assert f"waiting: {reason}" in tool.run("config", "status", "stops")
    wait_until(lambda: status_of(tool, "stops")["stage"]["paused"], HANG_LIMIT_S, "the controller's key to go")
    assert reason in status_of(tool, "stops")["stage"]["stopped"]
    with running(tool, "config", "conduct", "stops") as controller:
        read_until(controller, f"stops: waiting: {reason}")
        assert reason in tool.run("config", "resume", "stops", "--wait", "1ms", status=1)
        assert "all instances take it now" in tool.run("config", "resume", "stops", "--force")
    assert tool.run("config", "get", "stops") == "2"
    assert "no version of stops" in tool.run("config", "resume", "stops", status=1)
    report(tool, "stops", "silent", 3, "failing", reason="reload failed")
    failed = leading_json(publish(tool, "stops", 3, "--stages", "10", "--force", "-w", "json", status=1))
    assert failed[0]["rollout"] == "abandoned" and "reload failed" in failed[0]["reason"], failed


def a_stage_says_when_readers_of_layers_exceed_its_share(tool, _cluster):
    publish(tool, "wide", {})
    for instance, layer in (("a", "eu"), ("b", "us"), ("c", "us")):
        report(tool, "wide", instance, 1, layers=[layer])
    layers = [tool.file(f"wide@{layer}.json", {"n": 1}) for layer in ("eu", "us")]
    with running(tool, "config", "publish", *layers, "--stages", "10") as rollout:
        read_until(rollout, "note: the stage of 10 % takes 2 of 3 instances instead of 1")
        assert "takes 2 of 3 instances" in tool.run("config", "status", "wide")
        rollout.send_signal(signal.SIGINT)
        read_until(rollout, "the cluster continues the rollout")
        assert rollout.wait(HANG_LIMIT_S) == INTERRUPTED
    tool.run("config", "rollback", "wide")


def a_rollout_in_a_namespace_outlives_its_publisher(tool, _cluster):
    scoped = ("--namespace", "team/")
    publish(tool, "scoped", 1, *scoped)
    tool.run("put", "config.seen/scoped@a/1", '{"version": 1, "state": "applied"}', *scoped)
    with running(tool, "config", "publish", tool.file("scoped.json", 2), "--stages", "50", "--bake", "0s", *scoped) as rollout:
        read_until(rollout, "the cluster advances version 2")
    tool.run("put", "config.seen/scoped@a/1", '{"version": 2, "state": "applied"}', *scoped)
    wait_until(lambda: tool.run("config", "get", "scoped", *scoped) == "2", HANG_LIMIT_S, "the version to be in force")


def status_shows_layers(tool, _cluster):
    publish(tool, "layered", {})
    publish(tool, "layered@eu", {"n": 1})
    report(tool, "layered", "new", 2, layers=["eu", "EU"])
    report(tool, "layered", "old", 2)
    text = tool.run("config", "status", "layered")
    assert "layers: eu\n" in text and " eu,EU\n" in text and "layers that do not exist: EU\n" in text, text
    state = status_of(tool, "layered")
    assert state["missing_layers"] == ["EU"] and [each.get("layers") for each in state["instances"]] == [["eu", "EU"], None], state


def history_and_reports_cause_no_reads_of_documents(tool, cluster):
    def cost_of_status():
        before = sent_bytes(cluster)
        tool.run("config", "status", "large")
        return sent_bytes(cluster) - before

    publish(tool, "large", [0, LARGE * "x"])
    first = cost_of_status()
    for number in range(1, 4):
        publish(tool, "large", [number, LARGE * "x"])
    assert first > LARGE and cost_of_status() < first + LARGE / 2
    with running(tool, "config", "publish", tool.file("large.json", []), "--stages", "100", "--bake", "1h", "--force") as rollout:
        read_until(rollout, "^100 %")
        before = sent_bytes(cluster)
        for number in range(1, 11):
            report(tool, "large", f"host{number}", 5)
            read_until(rollout, f"{number} of {number} instances")
        # Reading the document for each report would send twice as much.
        assert sent_bytes(cluster) - before < 5 * LARGE


def status_shows_the_user(tool, _cluster):
    publish(tool, "owned", 1, "--author", "ada")
    key = "config.log/owned@0000000001"
    tool.run("put", key, json.dumps(json.loads(tool.run("get", key, "--print-value-only")) | {"user": "root"}))
    text = tool.run("config", "status", "owned")
    assert "by ada" in text and "(user root)" in text, text


def status_warns_of_shared_instance_names(tool, _cluster):
    publish(tool, "shared", 1)
    report(tool, "shared", "alone", 1, shared_name=True)  # the other process has exited
    report(tool, "shared", "web", 1)
    tool.run("put", "config.seen/shared@web/2", '{"version": 1, "state": "applied"}')  # as after a restart
    assert "Warning" not in tool.run("config", "status", "shared")
    report(tool, "shared", "web", 1, shared_name=True)
    assert "rollouts count them as one: web;" in tool.run("config", "status", "shared")
    assert status_of(tool, "shared")["shared_names"] == ["web"]


def main():
    signal.signal(signal.SIGALRM, lambda *_: sys.exit("a command hangs"))
    with tempfile.TemporaryDirectory() as folder, Cluster(Binary.of(SERVER)) as cluster:
        tool = Tool(CTL, cluster, pathlib.Path(folder))
        for test in (
            no_option_is_ignored,
            a_change_that_no_instance_can_try_is_not_staged,
            a_stopped_rollout_says_why_and_can_be_resumed,
            a_stage_says_when_readers_of_layers_exceed_its_share,
            a_rollout_in_a_namespace_outlives_its_publisher,
            status_shows_layers,
            history_and_reports_cause_no_reads_of_documents,
            status_shows_the_user,
            status_warns_of_shared_instance_names,
        ):
            test(tool, cluster)
            print(test.__name__, flush=True)
