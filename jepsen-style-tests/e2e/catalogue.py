"""Declares every test that is written in Python. The runner and CMake both read this list, so it imports only the standard library.

The module of a test has one of three forms:
  a function `main()`        It passes unless it raises or returns a status. For options of its own, the module also has
                             `add_options(parser)`, and `main` takes the parsed options.
  cases of unittest          Methods whose names begin with `timing_` run only with --timing. The other cases then run only if the
                             module reads `TIMING`, so that they check more, or if it has no such method.
  `run` and `options`        A scenario of conclave-chaos that is skipped where the machine cannot inject its faults.

A module takes the paths of the programs from e2e.support.settings.
"""

import dataclasses
from typing import Any


@dataclasses.dataclass(frozen=True)
class Test:
    """One test. Lists are words with spaces between them."""

    name: str
    labels: str  # cmake/tests.cmake explains them; a test without any runs only by name
    module: str  # an importable name, or FOLDER/NAME in the repository; empty for `conclave-chaos run`
    programs: str = ""  # needed in the folder of the build's programs
    tools: str = ""  # needed on PATH; a|b accepts either
    arguments: str = ""  # {bin} is the folder of the programs, and {fresh_seed} a random number
    without: str = ""  # an earlier test of the same module; the cases that it selects with -k do not run again
    environment: str = ""  # NAME=value
    skips: bool = False  # a missing tool skips the test instead of failing it
    old_kernel: bool = False  # system calls that Linux 5.10 lacks fail
    io_threads: bool = False  # the servers that inherit the test's environment have two I/O threads

    @property
    def tier(self) -> int:
        """Returns the first tier of scripts/test that runs the test, or 0 if none does."""
        labels = set(self.labels.split())
        return 3 if labels & {"full", "timing"} else 1 if "main" in labels else 2 if labels else 0


TESTS: dict[str, Test] = {}


def add(name: str, labels: str, module: str, programs: str = "", tools: str = "", **more: Any) -> None:
    assert name not in TESTS, f"two tests are named {name}"
    TESTS[name] = Test(name, labels, module, programs, tools, **more)


def add_variant(name: str, labels: str, of: str, **changes: Any) -> None:
    """Adds a test that runs the module of an earlier one. The label `timing` implies --timing."""
    add(**dataclasses.asdict(TESTS[of]) | {"name": name, "labels": labels} | changes)


def add_scenario(name: str, labels: str, arguments: str, programs: str, tools: str = "") -> None:
    add(name, f"e2e load {labels}".strip(), "", f"{CHAOS} {programs}".strip(), f"protoc {tools}".strip(), arguments=f"--scenario {arguments}")


SERVER = "conclave"
CTL = "conclave conclavectl"
BENCH = "conclave conclave-bench"
CHAOS = "conclave conclave-chaos conclave-chaos-clients conclave-links libconclave_faults.so"
ETCD = "etcd etcdctl protoc"
NGINX = "/usr/sbin/nginx"
LIFETIME = "conclavectl conclave-backup conclave-snapshot conclave-candidate"
CHROMIUM = "chromium|google-chrome"

# fmt: off
# ---- tier 1: one test of each main use. These need no Python package but PyYAML ----

add("tutorial", "e2e main", "e2e.client.tutorial_test", CTL)
add("lead_python", "e2e main", "e2e.client.lead.python_test", CTL)
add("config_guides", "e2e main", "e2e.client.config.guides_test", CTL)
add("chaos_lost_lease", "e2e main", "e2e.tools.chaos.service_test", CHAOS, arguments="-k ignores_its_lost_lease -k its_corrected_twin")

# ---- tier 2: unit tests ----

add("cluster_test", "unit", "cluster.cluster_test", tools="openssl")
add("cluster_guard_test", "unit", "cluster.guard_test")
add("preload_test", "unit", "e2e.tools.cluster.preload_test", "libconclave_faults.so")
add("power_loss_test", "unit", "e2e.tools.cluster.power_loss_test", "libconclave_faults.so")
add("normalise_test", "unit", "e2e.compat.differential.normalise_test")
for topic in ("duplicate_keys", "random_replies"):
    add(f"{topic}_test", "unit", f"e2e.compat.differential.{topic}_test", tools="protoc")
add("crash_gaps_test", "unit", "e2e.support.gaps_test")
add("released_servers_test", "unit", "e2e.support.released_servers_test", tools="git")
add("election_checker_test", "unit", "e2e.faults.election.checker_test")
add("lifetime_checker_test", "unit", "e2e.faults.lifetime.checker_test")
add("bench_judge_test", "unit", "benchmarks.judge_test")
add("bench_stress_test", "unit", "benchmarks.stress_test", tools="protoc")
add("bench_suite_test", "unit", "benchmarks.suite_test", tools="protoc")
for topic in ("schedule", "nemesis", "judging", "properties", "aim", "reach", "run", "trial", "report", "overload", "history", "whole_run", "campaign"):
    add(f"chaos_{topic}_test", "unit", f"chaos.{topic}_test")
add("chaos_manual_test", "unit", "chaos.manual_test")
add("chaos_minority_test", "unit", "chaos.minority.verdict_test")
add("schema_compared", "unit", "e2e.client.schema.compare_test", "conclave-schema-judge")
add("e2e_runner_test", "unit", "e2e.runner_test")
add("build_scripts_test", "unit", "cmake/scripts_test", tools="cmake ccache clang++-19 git ninja")

# ---- tier 2: real processes ----

add("differential", "e2e", "e2e.compat.differential.comparison", SERVER, f"{ETCD} openssl")
add("released", "e2e fixed_ports", "e2e.compat.released.old_data", SERVER, "etcdctl protoc")
add("services", "e2e load", "e2e.client.services.recipes", "conclave conclave-client-driver", "etcd etcdctl")
add("services_following", "e2e", "e2e.client.services.following", f"{CTL} conclave-snapshot conclave-client-driver")
add("fleet_restart", "e2e", "e2e.client.services.fleet_restart", f"{CTL} conclave-fleet")
add_variant("fleet_restart_large", "e2e full alone", "fleet_restart", arguments="--instances 1500 --restarts 2")
add("config_formats", "e2e", "e2e.client.config.formats_test", CTL)
add("config_layers", "e2e", "e2e.client.config.layers_test", CTL)
add("dynamic_config", "e2e", "e2e.client.config.readers",
    f"{CTL} conclave-config-readers examples/limits examples/snippets examples/config_snippets examples/flag_snippets")
add("config_commands", "e2e", "e2e.client.config.commands_test", CTL, "etcd git")
add("config_apply", "e2e", "e2e.client.config.apply_test", CTL)
add("config_merge", "e2e", "e2e.client.config.merge_test", CTL, "git")
add("config_merge_model", "e2e", "e2e.client.config.merge_model", CTL, "git")
add_variant("config_merge_model_fresh", "e2e full load", "config_merge_model", arguments="--first-seed {fresh_seed} --seeds 60")
add("config_mistakes", "e2e", "e2e.client.config.mistakes_test", CTL)
add("config_schemas", "e2e", "e2e.client.config.schemas_test", CTL, "git")
add("config_secrets", "e2e", "e2e.client.config.secrets_test", CTL)
add("config_rollouts", "e2e", "e2e.client.config.rollouts_test", CTL)
add("config_health", "e2e", "e2e.client.config.health_test", CTL)
add("config_staleness", "e2e", "e2e.client.config.staleness_test", CTL)
add("config_python", "e2e", "e2e.client.config.python_test", CTL, arguments="-k Quick")
add_variant("config_python_full", "e2e full", "config_python", tools="go java", arguments="-k Full", skips=True)
add("config_python_forks", "e2e", "e2e.client.config.python_forks_test", CTL)
add("config_python_exits", "e2e", "e2e.client.config.python_exits_test", CTL)
add("config_python_servers", "e2e slow full", "e2e.client.config.python_servers_test", CTL, "uwsgi_python3 gunicorn", skips=True)
add("config_fleets", "e2e slow full load", "e2e.client.config.fleets_test", CTL, f"{NGINX} curl javac mvn", skips=True)
add("config_cluster_rollouts", "e2e", "e2e.client.config.cluster_rollouts_test", CTL, "etcd")
add("config_rate_limits", "e2e", "e2e.client.config.rate_limits_test", CTL, arguments="-k quick")
add("config_render", "e2e", "e2e.client.config.render_test", f"{CTL} conclave-snapshot", f"{NGINX} curl")
add("config_render_sources", "e2e", "e2e.client.config.render_sources_test", CTL, f"{NGINX} curl")
add("feature_flags", "e2e", "e2e.client.config.flags_test", CTL, "curl")
add("console_server", "e2e", "e2e.api.console.server_test", SERVER, f"{NGINX} openssl")
add("config_http", "e2e", "e2e.client.config.http_test", CTL, "curl openssl")
ZOOKEEPER = "e2e.compat.zookeeper"
add("zookeeper_protocol", "e2e", f"{ZOOKEEPER}.protocol", SERVER)
add_scenario("crash", "", "crash --exchange {bin}/conclave --retry-within 60", "conclave-crash-load")
add("instructions_short", "e2e alone", "benchmarks.instructions", BENCH, "valgrind", arguments="--short")
add("ctl_guard", "e2e", "e2e.client.ctl.guard_test", "conclave-guard-player")
for topic, tools in {"run": "", "wait": "", "token": "", "terminal": "etcd protoc zsh fish", "mirror": "protoc", "usability": "etcd"}.items():
    add(f"ctl_{topic}", "e2e", f"e2e.client.ctl.{topic}_test", f"{CTL} conclave-backup conclave-snapshot" if topic == "terminal" else CTL, tools)
add("ctl_doctor", "e2e", "e2e.client.ctl.doctor_test", f"{CTL} conclave-links libconclave_faults.so", "etcd openssl")
add("ctl_failover", "e2e", "e2e.client.ctl.failover_test", CTL, "flock")
add("ctl_namespace", "e2e", "e2e.client.ctl.namespace_test", f"{CTL} conclave-backup")
add("ctl_raise_revision", "e2e", "e2e.client.ctl.raise_revision_test", f"{CTL} conclave-backup conclave-snapshot", "etcd protoc")
add("ctl_reconnect", "e2e", "e2e.client.ctl.reconnect_test", f"{CTL} conclave-backup conclave-bench")
add("ctl_undelete", "e2e", "e2e.client.ctl.undelete_test", CTL, "protoc")
add("quotas", "e2e load", "e2e.api.quotas_test", CTL, "protoc")
add("ctl_usage", "e2e", "e2e.client.ctl.usage_test", CTL)
add("ctl_doctor_elections", "e2e", "e2e.client.ctl.doctor_elections_test", CTL, "etcdctl")
add("ctl_doctor_backup", "e2e", "e2e.client.ctl.doctor_backup_test", f"{CTL} conclave-backup libconclave_faults.so")
add("flags_production", "e2e", "e2e.client.config.flags_production_test", CTL, "curl")
add("certs_dir", "e2e", "e2e.api.tls.certs_dir_test", f"{CTL} libconclave_faults.so", "openssl")
add("reset_root", "e2e", "e2e.api.auth.reset_root_test", CTL)
add("tls", "e2e load", "e2e.api.tls.connections", f"{CTL} conclave-bench", "etcdctl protoc curl openssl")
add("restore", "e2e", "e2e.api.restore.snapshots", CTL, ETCD)
add("tls_ports", "e2e", "e2e.api.tls.ports_test", CTL, "protoc openssl", arguments="-k optional -k covers")
add("config_spring", "e2e full", "e2e.client.config.spring_test", CTL, "javac mvn", skips=True)
add_variant("config_layers_full", "e2e full", "config_layers", arguments="--seeds 500")
add_variant("tls_ports_full", "e2e full", "tls_ports", arguments="")
add("restore_sources", "e2e full", "e2e.api.restore.sources_test", f"{CTL} conclave-backup conclave-snapshot", "protoc")
add("restore_old_data", "e2e", "e2e.api.restore.old_data_test", f"{CTL} conclave-backup", "protoc")
add("restore_small_disk", "e2e full", "e2e.api.restore.small_disk", f"{CTL} conclave-backup", "protoc unshare mount", skips=True)
add("restore_fencing", "e2e", "e2e.api.restore.fencing_test", f"{CTL} conclave-backup", "protoc", arguments="-k Recover")
add_variant("restore_fencing_full", "e2e full", "restore_fencing", arguments="")
add("forming_load", "e2e load", "e2e.forming.under_load", f"{CTL} conclave-chaos-clients")
add("forming_first_start", "e2e", "e2e.forming.first_start_test", CTL)
add("forming_resize", "e2e", "e2e.forming.resize_test", f"{CTL} conclave-links libconclave_faults.so")
add("forming_history", "e2e", "e2e.forming.history_test", f"{CTL} conclave-backup conclave-snapshot", arguments="-k Static")
add("forming_leftovers", "e2e", "e2e.forming.leftovers_test", f"{CTL} conclave-snapshot conclave-links libconclave_faults.so", arguments="-k old_rehearsal -k intact_member")
add_variant("forming_leftovers_full", "e2e full", "forming_leftovers", arguments="", without="forming_leftovers")
add_variant("forming_history_full", "e2e full", "forming_history", arguments="", without="forming_history")
add("containment", "e2e load", "e2e.faults.containment_test", f"{CTL} conclave-links libconclave_faults.so", "protoc")
add("streams_full", "e2e full", "e2e.faults.streams_test", f"{CTL} conclave-links libconclave_faults.so", "etcdctl")
add("readme", "e2e", "e2e.client.readme_test", f"{CTL} examples/leader")
add("election_guide", "e2e", "e2e.client.election_guide_test", f"{CTL} examples/election_snippets")
for topic, tools in {"protocol": "", "bindings": "gcc", "guide": "cc"}.items():
    add(f"lead_{topic}", "e2e", f"e2e.client.lead.{topic}_test", CTL, tools, arguments="-k Quick")
add_variant("lead_protocol_full", "e2e full load", "lead_protocol", arguments="", without="lead_protocol")
add_variant("lead_bindings_full", "e2e full load", "lead_bindings", tools="gcc g++ openssl", arguments="")
add_variant("lead_guide_full", "e2e full", "lead_guide", tools="gcc g++ clang-16 git go javac", arguments="", skips=True)
add("lead_rule", "e2e", "e2e.client.lead.rule_test", f"{CTL} conclave-candidate", "cc", arguments="-k Quick")
add("lead_records", "e2e", "e2e.client.lead.records_test", f"{CTL} conclave-candidate", "cc", arguments="-k Quick")
add("lead_supervision", "e2e", "e2e.client.lead.supervision_test", CTL, arguments="-k Quick")
add_variant("lead_rule_full", "e2e slow full load", "lead_rule", tools="cc go javac unshare", arguments="", without="lead_rule", skips=True)
add_variant("lead_records_full", "e2e full", "lead_records", tools="cc unshare", arguments="", without="lead_records")
add_variant("lead_supervision_full", "e2e full load", "lead_supervision", arguments="")
add("lead_interruptions", "e2e slow full alone", "e2e.client.lead.interruption_test", f"{CTL} conclave-candidate conclave-links libconclave_faults.so", "cc go javac", skips=True)
add("lead_servers", "e2e slow full load", "e2e.client.lead.servers_test", CTL, "javac", skips=True)
add("backup_files", "e2e", "e2e.api.backup.files", CTL, "protoc")
add("backup_continuous", "e2e", "e2e.api.backup.continuous_test", f"{CTL} conclave-backup conclave-snapshot", ETCD)
add("backup_revisions", "e2e", "e2e.api.backup.random_revisions", f"{CTL} conclave-backup", "protoc")
add_variant("backup_revisions_100", "e2e full", "backup_revisions", arguments="--restores 100")
add("backup_s3_errors", "e2e", "e2e.api.backup.s3_mock_test", f"{CTL} conclave-backup", "protoc openssl")
add("backup_s3", "e2e full", "e2e.api.backup.s3_server", f"{CTL} conclave-backup", "protoc curl", skips=True)
add("backup_volume", "e2e full", "e2e.api.backup.volume", f"{CTL} conclave-backup", "protoc unshare mount", skips=True)
add("auth", "e2e load", "e2e.api.auth.permissions", "conclave conclave-client-driver conclave-wal", "protoc curl openssl")
add("metrics", "e2e", "e2e.api.metrics", SERVER, "protoc")
add("gateway", "e2e", "e2e.api.gateway", SERVER)
add("crash_report", "e2e", "e2e.faults.crash_report_test", SERVER, arguments="-k CrashReport", io_threads=True)
add_variant("crash_report_container", "e2e full", "crash_report", tools="unshare pgrep", arguments="-k Container")
add("starting", "e2e", "e2e.api.starting", SERVER, "protoc")
add("serving", "e2e load", "e2e.api.serving", SERVER, "etcdctl protoc")
add("hostile", "e2e load", "e2e.api.hostile.survival", SERVER, "protoc curl")
add("backup_save", "e2e load", "e2e.api.backup.save", SERVER, ETCD)
add("ranges", "e2e load", "e2e.api.ranges", BENCH, "protoc", arguments="--seconds 1")
add("differential_random", "e2e", "e2e.compat.differential.random_run", SERVER, "etcd protoc", arguments="--seed 1 --requests 5000")
add("differential_random_users", "e2e", "e2e.compat.differential.random_users", SERVER, "etcd protoc",
    arguments="--seed 1 --requests 2500")
add("zookeeper_listener", "e2e", f"{ZOOKEEPER}.listener_test", SERVER)
add("zookeeper_copies", "e2e", f"{ZOOKEEPER}.copies_test", f"{CTL} conclave-backup conclave-snapshot", "protoc")
add("zookeeper_moving", "e2e", f"{ZOOKEEPER}.moving_test", f"{CTL} conclave-backup conclave-snapshot")
add("zookeeper_access", "e2e", f"{ZOOKEEPER}.access_test", CTL, "openssl")
add("zookeeper_store", "e2e", f"{ZOOKEEPER}.store_test", CTL, "protoc", arguments="-k SharingTest")
add("zookeeper_tools", "e2e", f"{ZOOKEEPER}.tools_test", CTL)
add("zookeeper_faults", "e2e", f"{ZOOKEEPER}.faults_test", "conclave conclave-links libconclave_faults.so",
    arguments="-k isolated_follower")
add("zookeeper_leader_kills", "e2e load", f"{ZOOKEEPER}.leader_kills", SERVER, arguments="--kills 2")
add("cluster_faults", "e2e", "e2e.tools.cluster.faults_test", "conclave conclave-cluster conclave-links libconclave_faults.so")
add("cluster_production", "e2e", "e2e.tools.cluster.production_test", f"{CTL} conclave-cluster conclave-links libconclave_faults.so",
    "etcd etcdctl curl")
add("cluster_pytest", "e2e", "e2e.tools.cluster.pytest_fixtures", f"{CHAOS} conclavectl conclave-cluster")
add("chaos_link_faults", "e2e", "e2e.tools.chaos.link_faults_test", "conclave conclave-links", "protoc openssl")
add("chaos_requests", "e2e", "e2e.tools.chaos.requests_test", "conclave conclavectl conclave-links", "protoc")
add("chaos_security", "e2e load", "e2e.tools.chaos.security_test", f"{CHAOS} conclavectl", "openssl")
add("replicas", "e2e load", "e2e.faults.replicas", f"{CTL} conclave-links libconclave_faults.so", "protoc")
add("bench_smoke", "e2e load", "benchmarks.smoke", f"{BENCH} conclavectl conclave-snapshot", "protoc", old_kernel=True)
add("chaos", "e2e load", "e2e.tools.chaos.whole_test", f"{CHAOS} examples/worker")
add("chaos_service", "e2e", "e2e.tools.chaos.service_test", CHAOS, without="chaos_lost_lease")
add("chaos_search", "e2e load", "e2e.tools.chaos.search_test", CHAOS)
add("chaos_machine", "e2e", "e2e.tools.chaos.machine_test", f"{CHAOS} examples/counter")
add("chaos_server_flags", "e2e", "e2e.tools.chaos.server_flags_test", CHAOS)
add("chaos_power_loss", "e2e load", "e2e.tools.chaos.power_loss_test", CHAOS, "etcd")
add("chaos_saved_run", "e2e", "e2e.tools.chaos.saved_run_test", f"{CHAOS} conclavectl")
add("chaos_clients", "e2e load", "e2e.tools.chaos.clients_test", "conclave conclave-chaos-clients", "protoc")
add("chaos_verdicts", "e2e load", "e2e.tools.chaos.verdicts_test", "conclave conclave-chaos-clients", "protoc")
add("chaos_zookeeper", "e2e load", "e2e.tools.chaos.zookeeper_test", CHAOS)
add("crash_read_back", "e2e", "e2e.faults.crash.read_back_test", "conclave conclave-crash-load conclave-chaos-clients", "protoc")
add_scenario("damage", "", "damage --alone", "conclave-crash-load")
add_scenario("crash_compaction", "", "compaction --kills 15", "conclave-crash-load conclave-wal")
add_scenario("membership", "slow", "membership --no-timing", "", "etcdctl")
add_scenario("catchup", "", "catchup --no-timing", "conclave-crash-load conclave-bench")
add_scenario("lifetime_short", "alone", "lifetime --seed 1 --steps replace,rotate,restore", LIFETIME, "cc")
add_scenario("chaos_minority_full_disk", "alone", "minority --faults full-disk --hold 15s", "conclavectl")
add("raft_counter", "e2e", "e2e.faults.raft_counter", "examples/counter")
add("packaging_service", "e2e", "packaging/run", tools="deb-systemd-helper", arguments="service")
add("packaging_help", "e2e packaging", "packaging/run",
    f"{CHAOS} conclavectl conclave-backup conclave-bench conclave-cluster conclave-gallery conclave-snapshot conclave-wal", "cmake", arguments="help")
add("packaging_parsers", "e2e packaging", "packaging/dependencies", tools="cmake ninja pkg-config", arguments="parsers")
add("released_managed", "e2e fixed_ports", "e2e.compat.released.managed", f"{CTL} conclave-backup conclave-snapshot")
add("released_programs", "e2e packaging", "packaging/released",
    f"{CTL} released-52b0e14 released-437198c released-437198c-kit released-0a9ce963 released-0a9ce963-kit "
    "released-49524694 released-49524694-raft released-e0efcbb0 released-e0efcbb0-raft",
    "cmake ninja", arguments="in-tree")
add("released_bindings", "e2e", "packaging/released", CTL, "cc", arguments="bindings")

# ---- tier 3 ----

add("ctl_migrate", "e2e full load", "e2e.client.ctl.migrate_test", CTL, "etcd protoc")
add("ctl_differential", "e2e full", "e2e.compat.differential.tool_run", CTL, "etcdctl protoc openssl")
add("restore_documented", "e2e full", "e2e.api.restore.documented", f"{CTL} conclave-backup conclave-snapshot", "curl openssl")
add_variant("chaos_verdicts_full", "e2e full load", "chaos_verdicts", arguments="--full")
add_variant("chaos_security_static", "e2e full load", "chaos_security", environment="E2E_STATIC_CLUSTER=1", arguments="-k limited_user")
# A busy machine turns a missed time limit into UNKNOWN, and some of these bugs show only as one.
add("chaos_known_bugs", "e2e slow full alone", "e2e.tools.chaos.known_bugs.cases", CHAOS, "curl go javac mvn node npm patroni", skips=True)
add("chaos_gallery", "e2e full load", "e2e.tools.chaos.aimed_gallery_test", f"{CHAOS} conclave-gallery")
add("example_service", "e2e full load packaging", "e2e.client.example_service_test", f"{CHAOS} conclavectl", "cmake ninja g++ pkg-config clang-tidy-16 protoc",
    io_threads=True)
add("chaos_default_gallery", "e2e slow full alone", "e2e.tools.chaos.gallery_test", f"{CHAOS} conclavectl conclave-gallery")
add_variant(
    "chaos_default_gallery_production",
    "e2e slow full alone",
    "chaos_default_gallery",
    arguments="--production --cases unfenced-write duplicate-retry zookeeper-duplicate-create zookeeper-ignored-expiry",
)
add_scenario("chaos_election", "full slow alone", "election", "conclavectl conclave-candidate", "cc")
add("chaos_election_wrong_watcher", "e2e full alone", "e2e.faults.election.wrong_watcher", f"{CHAOS} conclavectl conclave-candidate", "cc")
add_scenario("lifetime_long", "full slow alone", "lifetime --seed {fresh_seed} --time 40m", LIFETIME, "cc")
add_scenario("lifetime_upgrade", "full slow alone", "lifetime --seed 6 --upgrade-from latest", LIFETIME, "cc git cmake ninja")
add_scenario("lifetime_fresh", "full slow alone", "lifetime --seed {fresh_seed}", LIFETIME, "cc")
add_scenario("chaos_minority", "full slow alone", "minority", "conclavectl")
for topic, cases in {"disks": "HungDisksTest", "links": "LinksTest", "restart": "RestartTest", "promotion": "PromotionTest"}.items():
    add(f"slow_cluster_{topic}", "e2e full load", "e2e.faults.slow_cluster_test", f"{CTL} conclave-bench conclave-links libconclave_faults.so", "protoc",
        arguments=f"-k {cases}")
add("bit_rot", "e2e full", "e2e.faults.bit_rot_test", f"{CTL} conclave-snapshot", "protoc")
add("returned_keys", "e2e", "e2e.faults.returned_keys_test", f"{CTL} conclave-snapshot", "protoc")
add("large_delete", "e2e full load", "e2e.api.large_delete", CTL, "protoc")
add("reset_root_users", "e2e full", "e2e.api.auth.reset_root_users", CTL)
add("console", "e2e full load", "e2e.api.console.in_browser", f"{CTL} conclave-snapshot examples/limits", "node npm", skips=True)
for client, tools in {"jetcd": "java mvn", "etcd3": "node npm"}.items():
    add(f"client_{client}", "e2e full", "e2e.compat.clients.smoke", SERVER, tools, arguments=f"--client {client}", skips=True)
for topic, programs in {"replacing": CTL, "recovery": f"{CTL} conclave-backup", "adopting": CTL, "changed_settings": CTL}.items():
    add(f"forming_{topic}", "e2e full", f"e2e.forming.{topic}_test", programs)
add("forming_identity", "e2e full", "e2e.forming.identity_test", CTL)
add("forming_stale_files", "e2e full", "e2e.forming.stale_files_test", CTL)
add("forming_slow_handshakes", "e2e full", "e2e.forming.slow_handshakes_test", f"{CTL} conclave-links libconclave_faults.so")
add("forming_defaults", "e2e full", "e2e.forming.defaults", CTL, "unshare nsenter ip curl", skips=True)
add("production_systemd", "e2e slow full alone packaging", "e2e.compat.systemd.production", f"{CTL} conclave-backup conclave-snapshot conclave-bench conclave-wal",
    "cpack mmdebstrap systemd-nspawn unshare nsenter ip pgrep", skips=True)
add_variant("config_rate_limits_full", "e2e full", "config_rate_limits", arguments="", without="config_rate_limits")
add("ofrep_provider", "e2e full", "e2e.client.config.ofrep_provider_test", CTL)
add_variant("ctl_differential_newest", "e2e full", "ctl_differential", arguments="--newest")
add_variant("instructions", "e2e full alone", "instructions_short", arguments="")
add_variant("hostile_lanes", "e2e full", "hostile")
# The only comparison of these cases with etcd in which the servers have I/O threads.
add_variant("differential_lanes", "e2e full", "differential")
add_variant("differential_random_fresh", "e2e full", "differential_random", arguments="--requests 4000")
# Most of the time goes into the subprojects, which build the client without optimisation. A build uses all cores.
for way, tools in {"prefix": "pkg-config", "subproject": "git", "debian": "pkg-config cpack dpkg"}.items():
    add(f"packaging_{way}", "e2e slow full load packaging", "packaging/run", CTL, f"cmake ninja {tools}", arguments=way)
add("packaging_tarball", "e2e slow full packaging", "e2e.compat.tarball.bare_debian", f"{CTL} conclave-snapshot conclave-backup",
    "cmake git patchelf micromamba mmdebstrap /usr/sbin/dnsmasq ip openssl")
add_variant("cluster_pytest_pip", "e2e full", "cluster_pytest", arguments="--pip")
add("packaging_wheel", "e2e slow full packaging", "e2e.compat.tarball.platform_wheel", CTL, "git patchelf mmdebstrap ip")
add("packaging_raft", "e2e full packaging", "packaging/run", tools="cmake ninja pkg-config", arguments="raft")
add_variant("raft_counter_long", "e2e full", "raft_counter", arguments="--rounds 20 --seed 2")
add_variant("packaging_abseil", "e2e full packaging", "packaging_parsers", arguments="abseil")
add("packaging_conda", "e2e slow full load packaging", "packaging/dependencies", SERVER, "cmake ninja micromamba etcd openssl", arguments="conda", skips=True)
for way in ("subproject", "installed"):
    add(f"released_programs_{way}", "e2e slow full load packaging", "packaging/released", CTL, "cmake ninja pkg-config", arguments=way)
add_variant("released_bindings_old", "e2e full", "released_bindings", tools="cc git", arguments="old-bindings")
add("released_pytest", "e2e full", "packaging/released", f"{CHAOS} conclavectl conclave-cluster", "git", arguments="pytest", io_threads=True)
# The first run of these builds the server of an earlier release.
OLD_SERVER = "git cmake ninja protoc"
add("released_mixed", "e2e slow full load", "e2e.compat.released.mixed", "conclave conclave-crash-load conclave-chaos-clients", OLD_SERVER)
for release in ("437198c", "0a9ce963", "49524694"):
    add_variant(f"released_mixed_{release}", "e2e slow full load", "released_mixed", arguments=f"--previous {release}")
add("rollout_upgrade", "e2e slow full load", "e2e.compat.released.rollout_upgrade", CTL, OLD_SERVER)
add("raise_upgrade", "e2e slow full load", "e2e.compat.released.raise_upgrade", CTL, OLD_SERVER)
add("response_memory", "e2e full load", "e2e.api.response_memory_test", SERVER, "protoc")
add("zookeeper_upgrade", "e2e slow full load", "e2e.compat.released.zookeeper_upgrade", SERVER, OLD_SERVER)
add("zookeeper_silent_client", "e2e slow full load", "e2e.compat.released.zookeeper_silent_client", SERVER, OLD_SERVER)
# These two look for helm and Kubernetes' programs themselves, also in build/kubernetes.
add("helm_chart", "e2e slow full alone packaging", "e2e.compat.kubernetes.node", f"{CTL} conclave-snapshot conclave-backup conclave-bench conclave-wal",
    "containerd ip openssl cpack buildah mmdebstrap git curl")
add("helm_listeners", "e2e full packaging", "e2e.compat.kubernetes.listeners", f"{CTL} conclave-backup", "unshare ip", skips=True)
add_variant("zookeeper_store_full", "e2e full load", "zookeeper_store", arguments="", without="zookeeper_store")
for topic in ("faults", "leader_kills"):
    add_variant(f"zookeeper_{topic}_full", "e2e full load", f"zookeeper_{topic}", arguments="")
add("zookeeper_differential", "e2e full load", f"{ZOOKEEPER}.differential.comparison", SERVER, "java mvn", skips=True)
add_variant("zookeeper_differential_debian", "e2e full load", "zookeeper_differential", tools="java", arguments="--reference 3.8")
add("zookeeper_import", "e2e full load", f"{ZOOKEEPER}.importing", f"{CTL} conclave-snapshot", "java", skips=True)
add_variant("zookeeper_import_3_9", "e2e full load", "zookeeper_import", tools="java mvn", arguments="--release 3.9 --seed 2")
add("zookeeper_kerberos", "e2e full load", f"{ZOOKEEPER}.kerberos_test", SERVER,
    "/usr/sbin/krb5kdc /usr/sbin/kadmin.local kinit /usr/share/zookeeper/bin/zkCli.sh", skips=True, io_threads=True)
add("zookeeper_export", "e2e full load", f"{ZOOKEEPER}.round_trip", f"{CTL} conclave-snapshot", "java", arguments="--ensemble", skips=True)
add_variant("zookeeper_export_3_9", "e2e full load", "zookeeper_export", tools="java mvn", arguments="--ensemble --release 3.9 --seed 2")
add_variant("zookeeper_export_million", "e2e slow full load", "zookeeper_export", arguments="--nodes 1000000")
# Other projects' suites and programs, on the ZooKeeper listener.
OUTSIDE = "e2e.compat.zookeeper.programs"
for suite in ("kazoo", "tooz"):
    add(f"zookeeper_{suite}", "e2e full load", f"{OUTSIDE}.python_suites", SERVER, arguments=f"--suite {suite}")
for program, tools in {"curator": "javac mvn", "kafka": "javac mvn", "clickhouse": "/usr/sbin/clickhouse-server", "patroni": "patroni",
                       "shells": "/usr/share/zookeeper/bin/zkCli.sh /usr/lib/zookeeper/bin/cli_mt"}.items():
    add(f"zookeeper_{program}", "e2e full load", f"{OUTSIDE}.{program}", SERVER, tools, skips=True)

# ---- tier 3: latency and throughput, with the documented bounds ----

add_variant("preload_timing", "timing", "preload_test")
for test in ("ctl_doctor", "ctl_usage", "ctl_guard", "ctl_run", "ctl_token", "ctl_terminal", "ctl_migrate", "services", "auth", "differential", "ctl_differential", "chaos"):
    add_variant(f"{test}_timing", "e2e timing", test)
add("chaos_report_browser", "e2e timing", "e2e.tools.chaos.report_browser_test", tools=CHROMIUM, skips=True)
add_variant("bench_smoke_timing", "e2e timing", "bench_smoke", old_kernel=False)
add_variant("differential_check_perf", "e2e slow timing", "differential", arguments="--topic check_perf")
add_variant("forming_load_timing", "e2e timing", "forming_load")
add_variant("large_delete_timing", "e2e timing", "large_delete", arguments="--keys 1000000")
add_variant("ranges_timing", "e2e timing", "ranges", arguments="")
add("failover_timing", "e2e timing", "benchmarks.failover", f"{CTL} conclave-candidate", "cc", arguments="--server {bin}/conclave --ttl-trials 0")
add("container_failover_timing", "e2e slow timing", "benchmarks.container_failover", f"{CTL} conclave-candidate", "cc unshare",
    arguments="--server {bin}/conclave")
for scenario in ("live_values", "saturated_leases"):
    add(scenario, "e2e slow timing", f"benchmarks.scale.{scenario}", BENCH, "protoc", arguments="--server {bin}/conclave --bench {bin}/conclave-bench")
add("disk_remedy", "e2e timing", "e2e.faults.disk.remedy_test", CTL, "protoc")
add("disk", "e2e timing", "e2e.faults.disk.scenario", "conclave conclave-crash-load", "protoc",
    arguments="--seed 1 --load {bin}/conclave-crash-load")
add_scenario("crash_timing", "timing", "crash --exchange {bin}/conclave", "conclave-crash-load")
add_scenario("membership_timing", "timing slow", "membership", "", "etcdctl")
add_scenario("catchup_timing", "timing", "catchup", "conclave-crash-load conclave-bench")

# ---- by name only: these need files that the repository does not have, or write to it ----

add("sanitized_server", "", "e2e.faults.lifetime.sanitized", f"{CHAOS} {LIFETIME}", "protoc cc")  # script_tests.cmake adds it to two builds
add("architectures", "", "e2e.compat.architectures", f"{CTL} conclave-snapshot", "protoc")  # scripts/test-on-arm64 runs it
add("released_record", "", "e2e.compat.released.record", SERVER, "protoc")
add("schema_corpus", "", "e2e.client.schema.corpus", "conclave-schema-judge")

# ---- I/O threads ----

# Servers have I/O threads by default from four cores, which few test machines have. At least half of the real-process tests
# therefore ask for them, and the others keep the default. A variant does not inherit this. ProductionCluster always has I/O threads.
# A `_full` variant that differs from its quick test in this list repeats the quick cases, to run them with the other setting.
WITH_IO_THREADS = """
    services services_following config_formats config_layers dynamic_config config_rollouts config_render console_server config_http crash

    ctl_run ctl_wait ctl_token ctl_mirror ctl_usability ctl_usage ctl_doctor ctl_doctor_backup ctl_doctor_elections certs_dir reset_root tls tls_ports restore
    forming_load forming_first_start forming_resize config_guides election_guide backup_files backup_continuous backup_save auth metrics
    gateway serving ranges differential_random_users zookeeper_copies zookeeper_access zookeeper_store zookeeper_tools cluster_faults replicas
    chaos chaos_service chaos_search chaos_machine chaos_saved_run crash_read_back released_managed backup_revisions zookeeper_leader_kills zookeeper_listener
    ctl_failover ctl_namespace ctl_reconnect ctl_undelete config_apply config_merge config_mistakes config_render_sources containment cluster_pytest
    config_staleness config_python_forks config_python_exits

    lead_python lead_protocol lead_bindings lead_protocol_full lead_guide_full released_bindings released_bindings_old
    lead_rule lead_records lead_supervision lead_rule_full lead_records_full lead_servers

    hostile_lanes differential_lanes ctl_differential differential_random_fresh backup_revisions_100 backup_s3 backup_volume chaos_verdicts_full reset_root_users console
    client_jetcd client_etcd3 forming_replacing forming_recovery forming_adopting forming_changed_settings forming_identity ofrep_provider
    ctl_differential_newest zookeeper_store_full zookeeper_faults_full zookeeper_leader_kills_full zookeeper_differential_debian
    zookeeper_import zookeeper_import_3_9 zookeeper_upgrade zookeeper_kazoo zookeeper_tooz zookeeper_kafka zookeeper_clickhouse zookeeper_patroni
    zookeeper_silent_client restore_sources
    zookeeper_shells restore_fencing_full chaos_security_static forming_stale_files large_delete bit_rot chaos_election chaos_election_wrong_watcher
    lifetime_long lifetime_upgrade lifetime_fresh chaos_gallery chaos_minority chaos_minority_full_disk
    slow_cluster_disks slow_cluster_promotion
"""
for test in WITH_IO_THREADS.split():
    TESTS[test] = dataclasses.replace(TESTS[test], io_threads=True)
