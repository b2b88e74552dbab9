#include "server/metrics/server_metrics.h"

#include <limits>
#include <utility>

#include "fmt/format.h"

namespace conclave::server {
namespace {

// "3.6" of "3.6.14", as etcd labels the cluster's version.
std::string MajorMinor(const std::string& version) {
  return version.substr(0, version.find('.', version.find('.') + 1));
}

}  // namespace

ServerMetrics::ServerMetrics(MetricRegistry& registry, const Constants& constants, Read read)
    : registry_(registry), member_(fmt::format("{:x}", constants.member.value())) {
  registry_
      .AddGauge("etcd_server_id", "Always 1. The label is the ID of this member.",
                {{"server_id", member_}})
      ->Set(1);
  registry_
      .AddGauge("etcd_server_version",
                "Always 1. The label is the etcd version that is reported to clients.",
                {{"server_version", constants.reported_version}})
      ->Set(1);
  registry_
      .AddGauge("etcd_cluster_version",
                "Always 1. The label is the etcd version that the cluster emulates.",
                {{"cluster_version", MajorMinor(constants.reported_version)}})
      ->Set(1);
  registry_
      .AddGauge("conclave_version", "Always 1. The label is the Conclave version.",
                {{"version", constants.conclave_version}})
      ->Set(1);
  registry_
      .AddGauge("conclave_build_info", "Always 1. The label is the commit of this build.",
                {{"commit", constants.commit}})
      ->Set(1);
  registry_
      .AddGauge("etcd_server_go_version",
                "Always 1. The label is the C++ compiler of this build, in place of a Go version.",
                {{"server_go_version", "GCC " __VERSION__}})
      ->Set(1);
  health_success_ = registry_.AddCounter("etcd_server_health_success", "Successful health checks.");
  health_failures_ = registry_.AddCounter("etcd_server_health_failures", "Failed health checks.");
  AddRaftSeries();
  AddClusterSeries();
  AddWriteFailureSeries();
  AddSnapshotSeries();
  AddStoreSeries();
  AddOperationSeries();
  AddWatchSeries();
  registry_.BeforeRender([this, read = std::move(read)] { Refresh(read); });
}

void ServerMetrics::AddCounterOf(const char* name, const char* help,
                                 uint64_t ServerReading::*field) {
  Counter* counter = registry_.AddCounter(name, help);
  setters_.push_back([counter, field](const ServerReading& reading) {
    counter->SetTotal(static_cast<double>(reading.*field));
  });
}

template <typename T>
void ServerMetrics::AddGaugeOf(const char* name, const char* help, T ServerReading::*field) {
  Gauge* gauge = registry_.AddGauge(name, help);
  setters_.push_back([gauge, field](const ServerReading& reading) {
    gauge->Set(static_cast<double>(reading.*field));
  });
}

// Some of etcd's totals are gauges by type; a name keeps its type here.
void ServerMetrics::AddRaftSeries() {
  using R = ServerReading;
  AddGaugeOf("etcd_server_has_leader", "1 if this member has a leader.", &R::has_leader);
  AddGaugeOf("etcd_server_is_leader", "1 if this member is the leader.", &R::is_leader);
  AddGaugeOf("etcd_server_is_learner", "1 if this member is a learner.", &R::is_learner);
  AddGaugeOf("conclave_server_is_replica", "1 if this member is a read replica.", &R::is_replica);
  AddCounterOf("etcd_server_leader_changes_seen_total", "Leader changes that this member has seen.",
               &R::leader_changes);
  AddGaugeOf("etcd_server_proposals_committed_total", "Index of the last committed log entry.",
             &R::commit_index);
  AddGaugeOf("etcd_server_proposals_applied_total", "Index of the last applied log entry.",
             &R::applied_index);
  AddGaugeOf("etcd_server_proposals_pending",
             "Proposals that are waiting to be committed and applied.", &R::proposals_pending);
  AddCounterOf("etcd_server_proposals_failed_total", "Failed proposals.", &R::proposals_failed);
  AddCounterOf("etcd_server_heartbeat_send_failures_total",
               "Heartbeats that this member, as leader, sent more than one interval late.",
               &R::heartbeats_late);
  AddCounterOf("etcd_server_slow_apply_total",
               "Batches of log entries that took longer to apply than --warning-apply-duration.",
               &R::applies_slow);
  AddCounterOf(
      "etcd_server_slow_read_indexes_total",
      "Read index requests that were retried because the leader did not confirm them in 500 ms.",
      &R::read_indexes_slow);
  AddGaugeOf("conclave_raft_term", "Current Raft term.", &R::term);
  AddGaugeOf("conclave_fenced",
             "1 while this member is quarantined because its state has diverged or is missing.",
             &R::fenced);
  AddCounterOf("conclave_divergences_found_total",
               "Diverged members that this member has detected as leader.", &R::divergences_found);
  AddGaugeOf("conclave_store_corruptions",
             "Corrupt values, tables and keys that are not repaired yet.", &R::corruptions);
  AddCounterOf("conclave_store_repairs_total", "Corrupt values and files that were repaired.",
               &R::corruptions_repaired);
  AddCounterOf("conclave_scrub_passes_total", "Completed checks of all files of the store.",
               &R::scrub_passes);
  AddCounterOf("conclave_key_scrub_passes_total",
               "Completed checks in which the stored keys agreed with their totals and history.",
               &R::key_scrub_passes);
  AddCounterOf("conclave_disk_lookups_total",
               "Key lookups that missed the cache and read from disk.", &R::disk_lookups);

  wal_sync_seconds_ = registry_.AddHistogram("etcd_disk_wal_fsync_duration_seconds",
                                             "Latency of one WAL write and fsync.",
                                             ExponentialBounds(0.001, 2, 14));
  entries_per_sync_ = registry_.AddHistogram(
      "conclave_wal_entries_per_sync", "Log entries made durable by one fsync (group commit).",
      ExponentialBounds(1, 2, 13));
  AddGaugeOf("etcd_disk_wal_write_bytes_total", "Bytes written to the WAL.", &R::wal_bytes);
  AddGaugeOf("conclave_wal_segments", "Number of WAL segment files.", &R::wal_segments);
}

void ServerMetrics::AddClusterSeries() {
  using R = ServerReading;
  AddGaugeOf("conclave_cluster_target_size",
             "Number of voters that the cluster maintains, or 0 without --join.", &R::target_size);
  AddGaugeOf("conclave_cluster_voters", "Members that vote, including those that are down.",
             &R::voters);
  AddGaugeOf("conclave_cluster_voters_connected",
             "Voters that this member is connected to, including itself if it votes.",
             &R::voters_connected);
  AddGaugeOf("conclave_cluster_spares",
             "Nodes that are ready to replace a voter. Use the leader's value.", &R::spares);
  AddGaugeOf("conclave_cluster_blocked_nodes",
             "Nodes that cannot join until an operator acts. Use the leader's value.",
             &R::blocked_nodes);
  AddGaugeOf("conclave_cluster_occupied_addresses",
             "Addresses of members or of --join at which another cluster runs. Use the maximum.",
             &R::occupied_addresses);
  AddGaugeOf("conclave_cluster_contradicted_members",
             "Members with committed entries that a rolled-back majority lacks. Use the maximum.",
             &R::contradicted_members);
}

void ServerMetrics::AddWriteFailureSeries() {
  using R = ServerReading;
  AddGaugeOf("conclave_cluster_forming", "1 until the cluster has had all its voters.",
             &R::forming);
  AddGaugeOf("conclave_alarm_nospace", "1 while a NOSPACE alarm rejects puts and lease grants.",
             &R::nospace_alarm);
  AddGaugeOf("conclave_alarm_corrupt", "1 while a CORRUPT alarm rejects all writes.",
             &R::corrupt_alarm);
  AddGaugeOf("conclave_disk_free_bytes",
             "Free space on the disk of the store or of the WAL, whichever is less.",
             &R::disk_free_bytes);
  AddGaugeOf("conclave_disk_short", "1 while this member is short of disk space.", &R::disk_short);
  AddGaugeOf(
      "conclave_disk_stalled",
      "1 while this member stores no writes and serves no clients, because its disk is full.",
      &R::disk_stalled);
  AddGaugeOf(
      "conclave_wal_hung_seconds",
      "For how long the disk has completed no WAL write, once that is over 2 s. Otherwise 0.",
      &R::wal_hung_seconds);
  AddGaugeOf("conclave_large_leases",
             "Leases with at least 80% of the keys that fit the memory limit.", &R::large_leases);
}

void ServerMetrics::AddSnapshotSeries() {
  using R = ServerReading;
  AddGaugeOf("etcd_server_snapshot_apply_in_progress_total",
             "1 while this member is fetching or installing a snapshot.", &R::snapshot_receiving);
  AddCounterOf("conclave_snapshots_installed_total",
               "Snapshots from other members that this member has installed.",
               &R::snapshots_installed);
  AddCounterOf("conclave_snapshots_receive_failed_total",
               "Snapshot transfers to this member that were aborted.",
               &R::snapshots_receive_failed);
  AddCounterOf("conclave_snapshot_received_bytes_total", "Bytes of snapshots received.",
               &R::snapshot_bytes_received);
  AddGaugeOf("conclave_snapshot_progress_bytes",
             "Bytes received of the current or most recent snapshot.", &R::snapshot_progress_bytes);
  AddGaugeOf("conclave_snapshot_expected_bytes",
             "Estimated size of the current or most recent snapshot.", &R::snapshot_expected_bytes);
  AddGaugeOf("conclave_snapshots_sending",
             "Members that are fetching a snapshot from this member, or catching up after one.",
             &R::snapshots_sending);
  AddCounterOf("conclave_snapshots_sent_total", "Snapshots sent successfully to other members.",
               &R::snapshots_sent);
  AddCounterOf("conclave_snapshots_send_failed_total",
               "Snapshot transfers to other members that were aborted.", &R::snapshots_send_failed);
  AddCounterOf("conclave_snapshot_sent_bytes_total", "Bytes of snapshots sent.",
               &R::snapshot_bytes_sent);
}

void ServerMetrics::AddStoreSeries() {
  using R = ServerReading;
  // A negative number, as in etcd, would be less than any forecast of growth: etcd's alert on that
  // would never end.
  Gauge* quota = registry_.AddGauge("etcd_server_quota_backend_bytes",
                                    "Storage quota in bytes, or +Inf if there is no quota.");
  setters_.push_back([quota](const ServerReading& reading) {
    quota->Set(reading.quota_bytes < 0 ? std::numeric_limits<double>::infinity()
                                       : static_cast<double>(reading.quota_bytes));
  });
  // etcd's alerts hold this against the quota, and the next one against this to tell who should
  // defragment. Files are of no use for either: they are larger, and give space back by themselves.
  AddGaugeOf("etcd_mvcc_db_total_size_in_bytes",
             "Equal to etcd_mvcc_db_total_size_in_use_in_bytes, because the store needs no "
             "defragmentation.",
             &R::kept_bytes);
  AddGaugeOf("conclave_store_disk_bytes", "Size of the store's files.", &R::store_bytes);
  AddGaugeOf("etcd_mvcc_db_total_size_in_use_in_bytes",
             "Size of all retained revisions. The quota applies to this value.", &R::kept_bytes);
  AddGaugeOf("etcd_debugging_mvcc_current_revision", "Current revision.", &R::revision);
  AddGaugeOf("etcd_debugging_mvcc_compact_revision", "Last compacted revision.",
             &R::compact_revision);
  AddGaugeOf("etcd_debugging_mvcc_keys_total", "Number of keys.", &R::keys);
  store_commit_seconds_ =
      registry_.AddHistogram("etcd_disk_backend_commit_duration_seconds",
                             "Latency of writing a batch of applied changes to the store, "
                             "including disk waits. The changes are already durable in the WAL.",
                             ExponentialBounds(0.001, 2, 14));
  defragment_seconds_ =
      registry_.AddHistogram("etcd_disk_backend_defrag_duration_seconds",
                             "Duration of Defragment calls.", ExponentialBounds(0.1, 2, 13));
  snapshot_seconds_ = registry_.AddHistogram(
      "etcd_disk_backend_snapshot_duration_seconds",
      "Duration of a snapshot transfer to another member, from its first request to completion.",
      ExponentialBounds(0.01, 2, 17));
  AddGaugeOf(
      "conclave_range_memory_bytes",
      "Part of the response memory that large ranges, transactions and snapshots have reserved.",
      &R::range_bytes);
  AddGaugeOf("conclave_ranges_waiting",
             "Requests and streams that are waiting for response memory.", &R::ranges_waiting);
  AddCounterOf("conclave_ranges_refused_total", "Requests rejected for lack of response memory.",
               &R::ranges_refused);
  AddCounterOf("conclave_log_lines_dropped_total",
               "Log lines dropped because a log output was too slow.", &R::log_lines_dropped);
}

void ServerMetrics::AddOperationSeries() {
  using R = ServerReading;
  AddGaugeOf("conclave_response_memory_bytes",
             "Memory for responses and events that are being built or that clients have not read.",
             &R::response_bytes);
  AddGaugeOf("conclave_response_memory_limit_bytes",
             "The value of --range-memory-bytes that is in effect.", &R::response_bytes_max);
  AddCounterOf("conclave_response_memory_evictions_total",
               "Calls and connections closed because their clients did not read while response "
               "memory was short.",
               &R::response_evictions);
  AddGaugeOf("conclave_request_memory_bytes",
             "Memory held for unfinished requests of all client connections.", &R::request_bytes);
  AddCounterOf("conclave_request_memory_evictions_total",
               "Connections closed to free the memory of their unfinished requests.",
               &R::request_evictions);
  AddGaugeOf("conclave_request_memory_waiting_connections",
             "Connections that are paused because a large request is waiting for memory.",
             &R::request_connections_waiting);
  AddCounterOf("etcd_mvcc_range_total",
               "Range reads served by this member, including those in transactions.", &R::ranges);
  AddCounterOf("etcd_mvcc_put_total",
               "Puts applied by this member, including those in transactions.", &R::puts);
  AddCounterOf("etcd_mvcc_delete_total",
               "Deletes applied by this member, including those in transactions.", &R::deletes);
  AddCounterOf("etcd_mvcc_txn_total",
               "Transactions with several operations that this member has executed.", &R::txns);
}

void ServerMetrics::AddWatchSeries() {
  using R = ServerReading;
  AddGaugeOf("etcd_debugging_mvcc_watch_stream_total", "Open watch streams.", &R::watch_streams);
  AddGaugeOf("etcd_debugging_mvcc_watcher_total", "Watchers.", &R::watchers);
  AddGaugeOf("etcd_debugging_mvcc_slow_watcher_total",
             "Watchers that are behind the current revision.", &R::watchers_unsynced);
  AddGaugeOf("etcd_debugging_mvcc_pending_events_total",
             "Total number of revisions by which watchers are behind.", &R::watch_revisions_behind);
  AddGaugeOf("etcd_debugging_store_watchers",
             "Equal to etcd_debugging_mvcc_watcher_total. In etcd, it counts the watchers of the "
             "v2 store.",
             &R::watchers);
  Counter* events =
      registry_.AddCounter("etcd_debugging_mvcc_events_total", "Events sent to watchers.");
  setters_.push_back([events](const ServerReading& reading) {
    events->SetTotal(static_cast<double>(reading.watch_events_sent));
  });
  AddCounterOf("etcd_debugging_server_lease_expired_total", "Expired leases.", &R::leases_expired);
  AddGaugeOf("conclave_leases", "Number of leases.", &R::leases);
}

ServerMetrics::OfPeer& ServerMetrics::Of(raft::NodeId peer) {
  const auto [it, fresh] = peers_.try_emplace(peer);
  OfPeer& of = it->second;
  if (!fresh) return of;
  const std::string id = fmt::format("{:x}", peer.value());
  const MetricLabels to = {{"To", id}};
  const MetricLabels pair = {{"Local", member_}, {"Remote", id}};
  of.sent_bytes =
      registry_.AddCounter("etcd_network_peer_sent_bytes_total", "Bytes sent to a peer.", to);
  of.received_bytes = registry_.AddCounter("etcd_network_peer_received_bytes_total",
                                           "Bytes received from a peer.", {{"From", id}});
  of.sent_failures = registry_.AddCounter("etcd_network_peer_sent_failures_total",
                                          "Messages to a peer that were dropped.", to);
  of.disconnected = registry_.AddCounter("etcd_network_disconnected_peers_total",
                                         "Connections to a peer that were lost.", pair);
  of.active = registry_.AddGauge("etcd_network_active_peers", "1 if a peer is connected.", pair);
  of.round_trip_seconds = registry_.AddHistogram("etcd_network_peer_round_trip_time_seconds",
                                                 "Round-trip time of pings to a peer.",
                                                 ExponentialBounds(0.0001, 2, 16), to);
  return of;
}

void ServerMetrics::Refresh(const Read& read) {
  const ServerReading reading = read();
  for (const auto& set : setters_) set(reading);
  for (const PeerReading& peer : reading.peers) {
    OfPeer& of = Of(peer.peer);
    of.sent_bytes->SetTotal(static_cast<double>(peer.bytes_sent));
    of.received_bytes->SetTotal(static_cast<double>(peer.bytes_received));
    of.sent_failures->SetTotal(static_cast<double>(peer.messages_dropped));
    of.disconnected->SetTotal(static_cast<double>(peer.disconnects));
    of.active->Set(peer.connected ? 1 : 0);
  }
}

void ServerMetrics::OnWalSync(Duration elapsed, uint64_t entries) {
  wal_sync_seconds_->Observe(ToSeconds(elapsed));
  entries_per_sync_->Observe(static_cast<double>(entries));
}

void ServerMetrics::OnPeerRoundTrip(raft::NodeId peer, Duration elapsed) {
  Of(peer).round_trip_seconds->Observe(ToSeconds(elapsed));
}

void ServerMetrics::OnHealthCheck(bool healthy) {
  (healthy ? health_success_ : health_failures_)->Add();
}

}  // namespace conclave::server
