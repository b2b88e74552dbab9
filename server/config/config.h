// Everything that can be set about a server, as one plain struct whose initial values are the
// defaults. Filled by flags.h from command line, environment or file, completed by validate.h; main
// hands its parts to whom they concern. Read-only after start-up, any lane. Names and defaults are
// etcd's (etcd-v3-behaviour.md section 14.2) unless said otherwise.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "base/time.h"
#include "server/config/url.h"

namespace conclave::server {

// One member as --initial-cluster names it.
struct ClusterMember {
  std::string name;
  std::vector<Url> peer_urls;

  friend bool operator==(const ClusterMember&, const ClusterMember&) = default;
};

struct ServerConfig {
  // ---- Member. ----
  std::string name = "default";
  std::string data_dir;  // empty: <name>.etcd, filled in by CompleteConfig
  std::string wal_dir;   // empty: inside the data directory
  int64_t snapshot_count =
      100'000;  // applied entries between flushes of the engine; as etcd before 3.6
  int64_t snapshot_catchup_entries = 5'000;    // of the log, kept for members that are behind
  int64_t snapshot_send_bytes_per_second = 0;  // to all members, to each client; 0 is no limit
  int64_t heartbeat_interval_ms = 100;
  int64_t election_timeout_ms = 1'000;
  int64_t io_lanes = -1;        // threads for clients' connections; -1: by the cores
  int64_t leader_priority = 0;  // leadership goes to healthy members of a higher one
  std::vector<Url> listen_peer_urls = {{"http", "localhost", 2380, ""}};
  std::vector<Url> listen_client_urls = {{"http", "localhost", 2379, ""}};
  std::vector<Url> listen_client_http_urls;  // HTTP routes without gRPC
  bool socket_reuse_port = false;
  bool initial_election_tick_advance = true;
  bool memory_mlock = false;
  int64_t quota_backend_bytes = 0;  // see QuotaBytesOf
  int64_t max_txn_ops = 128;
  int64_t max_request_bytes = 1'572'864;
  int64_t range_memory_bytes = 256 << 20;            // ours; for all responses and events
  int64_t max_concurrent_streams = 4'294'967'295;    // of one connection
  Duration grpc_keepalive_min_time = Seconds(5);     // between two pings of a client
  Duration grpc_keepalive_interval = Seconds(7200);  // between two pings of the server; 0: none
  Duration grpc_keepalive_timeout = Seconds(20);

  // ---- Clustering. ----
  std::vector<Url> initial_advertise_peer_urls = {{"http", "localhost", 2380, ""}};
  std::vector<ClusterMember>
      initial_cluster;             // empty: this member alone, filled in by CompleteConfig
  std::string discovery_srv;       // a domain that says it instead
  std::string discovery_srv_name;  // which of the clusters that it knows; empty: the only one
  std::string initial_cluster_state = "new";  // or existing
  std::string initial_cluster_token = "etcd-cluster";
  std::vector<Url> advertise_client_urls = {{"http", "localhost", 2379, ""}};
  bool strict_reconfig_check = true;  // no membership change that could cost the quorum
  int64_t max_learners = 1;
  bool auto_promote_learners = false;             // ours
  std::string auto_compaction_mode = "periodic";  // or revision
  std::string auto_compaction_retention = "0";    // see AutoCompactionOf

  // ---- Forming and healing, none of it in etcd (join_flags.h). ----
  std::vector<std::string> join;
  int64_t cluster_size = 0;
  std::string advertise_host;
  std::string bootstrap_member;  // empty: the first of `join`
  std::string bootstrap_from;
  std::string bootstrap_time;
  int64_t bootstrap_revision = 0;  // 0: the newest
  std::string bootstrap_wal_dir;
  bool bootstrap_dry_run = false;
  std::string revision_clock = "auto";  // kvstore/revision_clock.h
  bool join_insecure = false;
  bool bootstrap_auth = false;
  std::string zone;
  Duration replace_after = Seconds(600);  // 0: never
  bool replica = false;
  int64_t max_replicas = 8;
  std::string recover;

  // ---- Security: TLS of clients and monitoring, of members, and of both (security.md). ----
  std::string certs_dir;  // ours
  std::string cert_file;
  std::string key_file;
  std::string client_cert_file;
  std::string client_key_file;
  bool client_cert_auth = false;
  std::string client_crl_file;
  std::vector<std::string> client_cert_allowed_cn;  // etcd has it in files only
  std::vector<std::string> client_cert_allowed_hostname;
  std::string trusted_ca_file;
  bool auto_tls = false;
  std::string peer_cert_file;
  std::string peer_key_file;
  std::string peer_client_cert_file;
  std::string peer_client_key_file;
  bool peer_client_cert_auth = false;
  std::string peer_crl_file;
  std::string peer_trusted_ca_file;
  bool peer_auto_tls = false;
  std::vector<std::string> peer_cert_allowed_cn;
  std::vector<std::string> peer_cert_allowed_hostname;
  bool peer_skip_client_san_verification = false;
  int64_t self_signed_cert_validity = 1;  // years of 365 days
  std::vector<std::string> cipher_suites;
  std::string tls_min_version = "TLS1.2";
  std::string tls_max_version;  // empty: the newest
  // Origins whose pages may call by a browser, "*" for all; and names that plain HTTP is served
  // under.
  std::vector<std::string> cors;
  std::vector<std::string> host_whitelist = {"*"};

  // ---- Auth. ----
  std::string auth_token = "simple";  // or jwt,...; empty: only certificates identify
  int64_t auth_token_ttl = 300;       // seconds since the last use of a simple token
  int64_t bcrypt_cost = 10;           // from 4 to 31
  std::string rate_limits_file;       // ours; empty: no limits
  std::string audit_log;              // ours; a path, journal or stderr; empty: none
  bool audit_log_values = false;      // ours; with the values of keys

  // ---- ZooKeeper's clients, none of it in etcd (zookeeper_flags.cc). ----
  std::vector<Url> listen_zookeeper_urls;
  Duration zookeeper_min_session_timeout = Seconds(2);
  Duration zookeeper_max_session_timeout = Seconds(60);
  Duration zookeeper_reap_interval = Seconds(60);
  int64_t zookeeper_max_frame_bytes = 1'048'575;
  int64_t zookeeper_watch_memory_bytes = 256 << 20;
  bool zookeeper_specific_error_codes = false;
  std::string zookeeper_require_auth = "auto";  // or true, false
  std::string zookeeper_sasl_users_file;
  std::string zookeeper_kerberos_keytab;
  std::string zookeeper_kerberos_principal;
  std::string zookeeper_kerberos_auth_to_local = "DEFAULT";
  bool zookeeper_kerberos_remove_host = false;
  bool zookeeper_kerberos_remove_realm = false;
  std::string zookeeper_super_digest;
  std::string zookeeper_super_user;

  // ---- Monitoring and logging. ----
  std::string metrics = "basic";  // extensive adds latency histograms per method
  std::vector<Url> listen_metrics_urls;
  std::string log_level = "info";                      // debug, info, warn, error, panic or fatal
  std::vector<std::string> log_outputs = {"default"};  // default, stderr, stdout or paths
  std::string log_format = "human";                    // ours; or json
  bool enable_log_rotation = false;                    // of the one file among log_outputs
  std::string log_rotation_config_json = R"({"maxsize": 100, "maxage": 0, "maxbackups": 0, )"
                                         R"("localtime": false, "compress": false})";

  Duration warning_apply_duration = Milliseconds(100);          // of a batch of entries
  Duration warning_unary_request_duration = Milliseconds(300);  // 0: no warnings

  // ---- Features. ----
  bool set_member_local_addr = false;         // a gate: members see the address that they are told
  int64_t compaction_batch_limit = 0;         // revisions per slice; 0: 100
  Duration compaction_sleep_interval{};       // between slices; 0: 1 ms
  Duration watch_progress_notify_interval{};  // 0: 10 minutes
  std::string reported_version = "3.6.14";    // ours: the version of etcd that clients are told
  bool enable_grpc_gateway = true;            // the API as JSON over plain HTTP
  std::string console = "on";                 // ours: off or read-only; it needs the gateway
  std::vector<std::string> console_hosts;     // ours: more names that the console is opened under
  bool config_cert_auth = false;              // ours: certificates name users of OFREP and config

  // ---- Unsafe. ----
  bool unsafe_no_fsync = false;
  bool force_new_cluster = false;

  // Which flags were set at all, by the names that flags.h knows them by. Some rules ask for it.
  std::set<std::string> given;

  bool IsGiven(const std::string& flag) const { return given.contains(flag); }
};

}  // namespace conclave::server
