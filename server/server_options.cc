#include "server/server_options.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/net/container_limits.h"
#include "raft/transport/network_wait.h"
#include "server/audit/audit_output.h"
#include "server/auth/simple_tokens.h"
#include "server/auth/token_options.h"
#include "server/config/check_tls.h"
#include "server/config/join_flags.h"
#include "server/config/validate.h"
#include "server/limits/limits_file.h"
#include "server/logging/log.h"
#include "server/zookeeper/port.h"

namespace conclave::server {
namespace {

raft::CoreConfig CoreConfigOf(const ServerConfig& config, raft::NodeId id) {
  raft::CoreConfig core;
  core.id = id;
  core.heartbeat_interval = Milliseconds(config.heartbeat_interval_ms);
  core.election_timeout = Milliseconds(config.election_timeout_ms);
  core.tail_entries_max = static_cast<uint64_t>(config.snapshot_catchup_entries);
  core.leader_priority = static_cast<uint32_t>(config.leader_priority);
  core.campaigns_early = config.initial_election_tick_advance;
  return core;
}

// Returns the value of a flag whose default depends on the memory limit.
uint64_t MemoryFlagOf(const ServerConfig& config, const std::string& flag, int64_t value) {
  const auto usual = static_cast<uint64_t>(value);
  if (config.IsGiven(flag)) return usual;
  const std::optional<uint64_t> limit = ReadMemoryLimit();
  const uint64_t bytes = BufferBytesWithin(limit, usual);
  if (bytes < usual) {
    Log(LogLevel::kInfo, "lowered a default to fit the memory limit",
        {{"flag", flag}, {"value", bytes}, {"limit", *limit}});
  }
  return bytes;
}

ApiOptions ApiOptionsOf(const ServerConfig& config) {
  ApiOptions options;
  options.max_txn_ops = static_cast<size_t>(config.max_txn_ops);
  options.max_request_bytes = static_cast<size_t>(config.max_request_bytes);
  options.reported_version = config.reported_version;
  options.quota_bytes = QuotaBytesOf(config);
  options.ranges.budget.bytes =
      MemoryFlagOf(config, "range-memory-bytes", config.range_memory_bytes);
  options.snapshots.bytes_per_second = static_cast<uint64_t>(config.snapshot_send_bytes_per_second);
  return options;
}

NodeOptions NodeOptionsOf(const ServerConfig& config, const DataDir& data_dir, uint64_t seed) {
  const Identity& identity = data_dir.identity();
  NodeOptions options;
  options.seed = seed;
  options.cluster_id = identity.cluster_id;
  options.managed = identity.managed;
  options.core = CoreConfigOf(config, identity.member_id);
  options.name = config.name;
  options.zone = config.zone;
  options.client_urls = ToStrings(config.advertise_client_urls);
  options.log_watchdog.directory = data_dir.wal();
  for (Duration* wait : {&options.log_watchdog.stall_max, &options.flow.leader_stall_max,
                         &options.snapshot_fetcher.call_timeout}) {
    *wait = NetworkWait(*wait, options.core.election_timeout);
  }
  options.space.directories = {data_dir.wal(), data_dir.db()};
  options.space.quota_bytes = static_cast<uint64_t>(std::max<int64_t>(QuotaBytesOf(config), 0));
  const uint64_t memory = UsableMemory(ReadMemoryLimit());
  options.space.delete_memory_bytes = memory / 2;
  SnapshotSourceOptions& source = options.snapshot_source;
  source.held_back_bytes_max = std::min<uint64_t>(source.held_back_bytes_max, memory / 4);
  source.held_back_bytes_floor = 16 << 20;
  source.hurried_chunk_bytes_max = 8 << 20;
  options.rebuild.held_bytes_max = source.held_back_bytes_max;
  source.held_back_bytes_ceiling = options.rebuild.held_bytes_ceiling = memory / 4;
  source.bytes_per_second = static_cast<uint64_t>(config.snapshot_send_bytes_per_second);
  options.log_keeper.entries_max = static_cast<uint64_t>(config.snapshot_count);
  options.apply.slow_after = config.warning_apply_duration;
  if (config.compaction_sleep_interval > Duration::zero()) {
    options.apply.compaction_pause = config.compaction_sleep_interval;
  }
  if (const absl::StatusOr<AutoCompaction> kept = AutoCompactionOf(config); kept.ok()) {
    options.auto_compaction = {.period = kept->period, .revisions = kept->revisions};
    const bool is_zero = kept->period == Duration::zero() && kept->revisions == 0;
    if (!is_zero || !config.IsGiven("auto-compaction-retention")) {
      options.auto_compaction.under_pressure =
          config.join.empty() ? UnderPressure::kWithTree : UnderPressure::kAlways;
    }
  }
  return options;
}

MemberKeeperOptions MemberKeeperOptionsOf(const ServerConfig& config, const Identity& identity) {
  MemberKeeperOptions options;
  options.strict_reconfig_check = config.strict_reconfig_check;
  options.learners_max = static_cast<size_t>(config.max_learners);
  options.promote_learners = config.auto_promote_learners;
  options.initial_members = InitialMembers(identity);
  return options;
}

AutopilotOptions AutopilotOptionsOf(const ServerConfig& config) {
  return {.enabled = !config.join.empty(),
          .cluster_size = static_cast<uint32_t>(config.cluster_size),
          .token = config.initial_cluster_token,
          .join_urls = ToStrings(JoinUrlsOf(config).value_or(std::vector<Url>())),
          .peer_urls = ToStrings(config.initial_advertise_peer_urls),
          .peer_urls_explicit = config.IsGiven("advertise-host"),
          .enable_auth = config.bootstrap_auth || !config.certs_dir.empty(),
          .replace_after = config.replace_after,
          .replicas_max = static_cast<size_t>(config.max_replicas),
          .log = [](std::string_view line) { Log(LogLevel::kInfo, line); },
          .warn = [](std::string_view line) { Log(LogLevel::kWarn, line); }};
}

absl::StatusOr<AuthenticationParts> AuthenticationPartsOf(const ServerConfig& config,
                                                          Executor* background, const Clock* clock,
                                                          FileSystem& files) {
  std::vector<std::string> warnings;
  absl::StatusOr<std::unique_ptr<Tokens>> tokens =
      MakeTokens(config.auth_token, Seconds(config.auth_token_ttl), files, clock, warnings);
  if (!tokens.ok()) return tokens.status();
  for (const std::string& warning : warnings) Log(LogLevel::kWarn, warning);
  return AuthenticationParts{
      .tokens = *std::move(tokens),
      .password_hash = NewBcrypt(static_cast<int>(config.bcrypt_cost)),
      .background = background,
      .draw_token_prefix = [] { return NewTokenPrefix(); },
      .certificates_name_users = config.client_cert_auth || !config.certs_dir.empty(),
      .certificates_optional = ClientCertificatesAreOptional(config)};
}

}  // namespace

absl::StatusOr<MemberOptions> MemberOptionsOf(const ServerConfig& config, const Storage& storage,
                                              Executor* passwords, const Clock* clock,
                                              uint64_t seed) {
  FileSystem& files = *storage.member.file_system;
  absl::StatusOr<AuthenticationParts> authentication =
      AuthenticationPartsOf(config, passwords, clock, files);
  if (!authentication.ok()) return authentication.status();
  absl::StatusOr<zookeeper::Options> zookeeper = zookeeper::OptionsOf(config, files);
  if (!zookeeper.ok()) return zookeeper.status();
  if (zookeeper->listening) {
    zookeeper->watch_bytes_max =
        MemoryFlagOf(config, "zookeeper-watch-memory-bytes", config.zookeeper_watch_memory_bytes);
  }
  return MemberOptions{.node = NodeOptionsOf(config, *storage.data_dir, seed),
                       .api = ApiOptionsOf(config),
                       .membership = MemberKeeperOptionsOf(config, storage.data_dir->identity()),
                       .autopilot = AutopilotOptionsOf(config),
                       .authentication = *std::move(authentication),
                       .zookeeper = *std::move(zookeeper)};
}

absl::Status CheckMemberFiles(const ServerConfig& config, FileSystem& files, const Clock* clock) {
  std::vector<std::string> warnings;  // the member logs them
  absl::Status status =
      MakeTokens(config.auth_token, Seconds(config.auth_token_ttl), files, clock, warnings)
          .status();
  status.Update(zookeeper::OptionsOf(config, files).status());
  if (!config.rate_limits_file.empty())
    status.Update(LimitsFile::Check(config.rate_limits_file, &files));
  // Opening and closing a pipe would make its reader exit.
  std::error_code ignored;
  if (!config.audit_log.empty() && !std::filesystem::is_fifo(config.audit_log, ignored)) {
    status.Update(OpenAuditOutput(config.audit_log).status());
  }
  return status;
}

}  // namespace conclave::server
