"""Cases for `promtool test rules` that one cluster cannot show: other job names, several clusters, and targets that disappear."""

import json
import re

from e2e import REPOSITORY

Series = dict[str, str]
# Each series has one sample a minute, and the alerts are compared after 20 minutes.
UP, DOWN, FAILS, VANISHES = "1x20", "0x20", "1x2 0x17", "1x2 stale"


def target(instance: str, cluster: str = "a", job: str = "pods", **values: str) -> Series:
    return {f'{name}{{job="{job}",cluster="{cluster}",instance="{instance}"}}': samples for name, samples in values.items()}


def leader(cluster: str, size: int = 3, voters: int = 3, connected: int = 3, blocked: int = 0) -> Series:
    return target(
        f"leader-{cluster}",
        cluster,
        up=UP,
        conclave_version=UP,
        etcd_server_has_leader=UP,
        etcd_server_is_leader=UP,
        conclave_cluster_target_size=f"{size}x20",
        conclave_cluster_voters=f"{voters}x20",
        conclave_cluster_voters_connected=f"{connected}x20",
        conclave_cluster_blocked_nodes=f"{blocked}x20",
    )


def listener(instance: str, serving: str, cluster: str = "a", has_leader: str = UP) -> Series:
    return target(instance, cluster, up=UP, conclave_version=UP, etcd_server_has_leader=has_leader, conclave_zookeeper_serving=serving)


def config_count(name: str, state: str, samples: str = UP, instance: str = "leader-a") -> Series:
    return leader("a") | {f'conclave_config_{name}{{job="pods",cluster="a",instance="{instance}",state="{state}"}}': samples}


def quota(unit: str, used: int) -> Series:
    labels = 'job="pods",cluster="a",instance="leader-a",prefix="/jobs/",protocol="etcd"'
    return leader("a") | {f"conclave_quota_used_{unit}{{{labels}}}": f"{used}x20", f"conclave_quota_limit_{unit}{{{labels}}}": "100x20"}


# This cluster is part of every case. It must hide no alert of cluster "a".
HEALTHY = leader("b") | listener("m-b", UP, "b") | target("agent-b", "b", up=UP, conclave_backup_restorable_timestamp_seconds=UP)
LEADERLESS = target("m1", up=UP, conclave_version=UP, etcd_server_has_leader=DOWN)
CASES: dict[str, tuple[Series, str]] = {
    "an etcd cluster is down": (target("e1", up=FAILS) | target("e2", up=UP, etcd_server_has_leader=DOWN), ""),
    "a static cluster is healthy": (leader("a", size=0), ""),
    "a static cluster has lost a voter": (leader("a", size=0, connected=2), "VotersMissing"),
    "a voter was removed and not replaced": (leader("a", voters=2, connected=2), "VotersMissing"),
    "a node is blocked": (leader("a", blocked=1), "NodeBlocked"),
    "another cluster runs on a spare": (leader("a") | target("leader-a", conclave_cluster_occupied_addresses=UP), "OtherCluster"),
    "a majority was rolled back": (leader("a") | target("m1", conclave_cluster_contradicted_members=UP), "RolledBack"),
    "no majority has space": (leader("a") | target("leader-a", conclave_alarm_nospace=UP, conclave_disk_short=UP), "NoSpace DiskShort"),
    "a stalled member has an old alarm": (leader("a") | target("m1", conclave_alarm_nospace=UP, conclave_disk_short=UP, conclave_disk_stalled=UP), "DiskFull"),
    "data is corrupt": (leader("a") | target("leader-a", conclave_alarm_corrupt=UP, conclave_store_corruptions=UP), "Corrupt StoreCorrupt"),
    "the cluster does not form": (leader("a") | target("leader-a", conclave_cluster_forming=UP), "NotFormed"),
    "a lease is too large": (leader("a") | target("m1", conclave_large_leases=UP), "LeaseTooLarge"),
    "a prefix has space": (quota("keys", 79) | quota("bytes", 79), ""),
    "a prefix has many keys": (quota("keys", 80) | quota("bytes", 1), "PrefixNearlyFull"),
    "a prefix has many bytes": (quota("bytes", 80), "PrefixNearlyFull"),
    "a client certificate expires": (leader("a") | target("m1", conclave_tls_client_expiry_timestamp_seconds="86400x20"), "ClientCertificateExpiring"),
    "the leader commits nothing": (
        leader("a")
        | target("leader-a", etcd_server_proposals_pending=DOWN, etcd_server_proposals_failed_total="0+9x20", etcd_server_proposals_applied_total=UP),
        "WritesStuck",
    ),
    "puts are rejected": (
        leader("a") | {'grpc_server_handled_total{job="pods",cluster="a",instance="leader-a",grpc_method="Put",grpc_code="Unknown"}': "0+9x20"},
        "WritesFail",
    ),
    "a rollout runs": (config_count("rollouts", "running"), ""),
    "a rollout has stopped": (config_count("rollouts", "stopped"), "RolloutStuck"),
    "a rollout is stalled": (config_count("rollouts", "stalled"), "RolloutStuck"),
    "a lagging member has an old rollout": (config_count("rollouts", "stalled", instance="m1"), ""),
    "an instance rejects its configuration": (config_count("failed_instances", "rejected"), "ConfigInstancesFailing"),
    "an instance has just begun to fail": (config_count("failed_instances", "failing", "0x17 1x2"), ""),
    "a spare is ready": (leader("a") | target("s1", up=UP, conclave_waiting_as_spare=UP), ""),
    "a spare is locked out": (leader("a") | target("s1", up=UP, conclave_waiting_as_spare=FAILS), "NodeWaiting"),
    "a member is cut off": (leader("a") | LEADERLESS, "MemberWithoutLeader"),
    "no member has a leader": (LEADERLESS, "NoQuorum"),
    "all nodes have lost their data and wait": (target("m1", up=UP, conclave_version=VANISHES), "NoQuorum"),
    "all members stop": (target("m1", up=FAILS, conclave_version=VANISHES), "ClusterDown MemberDown"),
    "the scrape never worked": (target("m1", job="conclave-etcd", up=DOWN), "ClusterDown MemberDown"),
    "all pods are deleted": (target("m1", up=VANISHES, conclave_version=VANISHES), "ClusterDown"),
    "a pod has a new address": (leader("a") | target("m1", up=VANISHES, conclave_version=VANISHES), ""),
    "no ZooKeeper listener serves": (leader("a") | listener("m1", DOWN) | listener("m2", DOWN), "ZooKeeperDown"),
    "one ZooKeeper listener does not serve": (leader("a") | listener("m1", DOWN) | listener("m2", UP), "ZooKeeperMemberNotServing"),
    "ZooKeeper listeners have no leader": (listener("m1", DOWN, has_leader=DOWN), "NoQuorum"),
    "ZooKeeper clients cannot authenticate": (
        leader("a") | {'conclave_zookeeper_connections_closed_total{job="pods",cluster="a",instance="m1",reason="auth"}': "0+9x20"},
        "ZooKeeperClientsRejected",
    ),
    "an agent stops": (target("agent", up=FAILS, conclave_backup_restorable_timestamp_seconds=VANISHES), "BackupAgentDown"),
    "an agent's pod is deleted": (target("agent", up=VANISHES, conclave_backup_restorable_timestamp_seconds=VANISHES), "BackupAgentDown"),
    "an agent never started": (target("agent", job="conclave-backup", up=DOWN), "BackupAgentDown"),
}

# The counter of each alert on a rare event.
EVENTS = {
    "BackupGap": "conclave_backup_gaps_total",
    "BackupDamaged": "conclave_backup_verification_failures_total",
    "StatesDiffer": "conclave_divergences_found_total",
    "SnapshotsFail": "conclave_snapshots_receive_failed_total",
    "LogLinesDropped": "conclave_log_lines_dropped_total",
}
# The samples of such a counter and of its process's start time, and if the events are recent.
COUNTS = {
    "grows": ("0x7 4x12", "-100000x20", True),
    "grew before the first scrape of a new process": ("_x8 4x12", "_x8 470x12", True),
    "is the same after a restart": ("4x20", "-100000x7 470x12", True),
    "is 0 in a new process": ("_x8 0x12", "_x8 470x12", False),
    "is old, and Prometheus is new": ("_x8 4x12", "_x8 -100000x12", False),
    "is old, and Prometheus was down": ("4x2 _x5 4x12", "-100000x2 _x5 -100000x12", False),
}


def counting(counter: str, counts: str, started: str) -> Series:
    start = "conclave_backup_start_timestamp_seconds" if counter.startswith("conclave_backup") else "process_start_time_seconds"
    return target("m1", **{counter: counts, start: started})


CASES |= {
    f"{counter} {name}": (counting(counter, counts, started), alert if is_recent else "")
    for alert, counter in EVENTS.items()
    for name, (counts, started, is_recent) in COUNTS.items()
}


def promtool_case(name: str, series: Series, query: str, labels: list[str]) -> dict:
    """Returns a test that the query gives 1 for exactly these sets of labels."""
    return {
        "name": name,
        "interval": "1m",
        "input_series": [{"series": key, "values": values} for key, values in (HEALTHY | series).items()],
        "promql_expr_test": [{"expr": query, "eval_time": "20m", "exp_samples": [{"labels": each, "value": 1} for each in labels]}],
    }


def dashboard_cases() -> list[dict]:
    """Returns the tests of the panels that count events over hours or days."""
    text = (REPOSITORY / "docs/operations/monitoring/conclave-dashboard.json").read_text(encoding="utf-8")
    queries = [json.loads(quoted).replace("$job", "pods") for quoted in re.findall(r'"expr": (".*increase\(.*\[\d+[hd]\].*")', text)]
    assert queries
    return [
        promtool_case(f"{query}: {name}", counting(re.findall(r"\w+_total", query)[0], counts, started), f"count(({query}) >= 4)", ["{}"] if is_recent else [])
        for query in queries
        for name, (counts, started, is_recent) in COUNTS.items()
    ]


def promtool_cases(rules_folder: str) -> str:
    """Returns the content of promtool's test file."""
    firing = 'count by (alertname, cluster) (ALERTS{alertstate="firing"})'
    tests = [
        promtool_case(name, series, firing, [f'{{alertname="Conclave{alert}",cluster="a"}}' for alert in alerts.split()])
        for name, (series, alerts) in CASES.items()
    ]
    return json.dumps({"rule_files": [f"{rules_folder}/*.rules.yml"], "tests": tests + dashboard_cases()})
