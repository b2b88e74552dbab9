#include "server/telemetry.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "base/version.h"
#include "server/api/configuration/staged_rollouts.h"
#include "server/api/leases/lease_limit.h"
#include "server/config/validate.h"
#include "server/logging/log.h"
#include "server/logging/log_session.h"
#include "server/membership/leader/autopilot.h"
#include "server/metrics/process_metrics.h"

namespace conclave::server {

namespace {

void WarnOfSlowRequest(std::string_view method, Duration elapsed, uint64_t others) {
  Log(LogLevel::kWarn, "slow request",
      {{"method", method}, {"ms", elapsed / Milliseconds(1)}, {"others since", others}});
}

void ReadPeers(PeerNetwork& peers, ServerReading& reading) {
  for (const PeerStats& peer : peers.stats()) {
    reading.peers.push_back({.peer = peer.peer,
                             .connected = peer.connected,
                             .bytes_sent = peer.bytes_sent,
                             .bytes_received = peer.bytes_received,
                             .messages_dropped = peer.messages_dropped,
                             .disconnects = peer.disconnects});
  }
}

// Needs the peers of `reading`.
void ReadRoster(const conclavepb::RosterResponse& roster, raft::NodeId self,
                ServerReading& reading) {
  reading.target_size = roster.size();
  for (const uint64_t voter : roster.voters()) {
    const auto is_connected = [voter](const PeerReading& peer) {
      return peer.peer.value() == voter && peer.connected;
    };
    ++reading.voters;
    if (voter == self.value() || std::ranges::any_of(reading.peers, is_connected)) {
      ++reading.voters_connected;
    }
  }
  for (const conclavepb::WaitingNode& node : roster.waiting()) {
    if (node.spare()) ++reading.spares;
    if (node.blocked()) ++reading.blocked_nodes;
  }
}

void ReadWriteFailures(Node& node, ServerReading& reading) {
  reading.forming = node.members().IsForming();
  reading.nospace_alarm = IsOutOfSpace(node.store());
  reading.corrupt_alarm = node.store().IsCorrupt();
  reading.disk_free_bytes = node.space().free_bytes();
  reading.disk_short = node.space().low();
  reading.disk_stalled = node.stalled();
  reading.large_leases = LeaseLimit::LargeLeases(node).size();
}

void ReadSnapshots(const NodeStats& stats, ServerReading& reading) {
  const SnapshotSourceStats& sent = stats.snapshots_sent;
  reading.snapshots_sending = sent.sessions;
  reading.snapshots_sent = sent.sent;
  reading.snapshots_send_failed = sent.failed;
  reading.snapshot_bytes_sent = sent.bytes;
  const SnapshotFetcherStats& fetched = stats.snapshots_fetched;
  reading.snapshot_receiving = fetched.under_way;
  reading.snapshots_installed = fetched.installed;
  reading.snapshots_receive_failed = fetched.failed;
  reading.snapshot_bytes_received = fetched.bytes;
  reading.snapshot_progress_bytes = fetched.bytes_now;
  reading.snapshot_expected_bytes = fetched.bytes_total;
}

void ReadBudget(const ReplyBudget& budget, ServerReading& reading) {
  const ReplyBudgetStats ranges = budget.stats();
  reading.range_bytes = ranges.bytes;
  reading.ranges_waiting = ranges.waiting;
  reading.ranges_refused = ranges.refused;
  reading.response_bytes = ranges.bytes + ranges.output_bytes;
  reading.response_bytes_max = budget.bytes();
  reading.response_evictions = ranges.evicted;
}

}  // namespace

Telemetry::Telemetry(const ServerConfig& config, const DispatchTable& methods, const Executor* lane,
                     Node* node, PeerNetwork* peers, Storage* storage,
                     const ReplyBudget* reply_budget, const RequestMemory* request_memory,
                     const Autopilot* autopilot, const MemberLocator* locator)
    : node_(node),
      peers_(peers),
      storage_(storage),
      reply_budget_(reply_budget),
      request_memory_(request_memory),
      autopilot_(autopilot),
      locator_(locator),
      quota_bytes_(QuotaBytesOf(config)),
      grpc_(registry_, methods.All(), config.metrics == "extensive"),
      server_(registry_,
              {.member = node->id(),
               .reported_version = config.reported_version,
               .conclave_version = std::string(ConclaveVersion()),
               .commit = std::string(ConclaveCommit())},
              [this] { return Read(); }),
      slow_requests_(lane, config.warning_unary_request_duration, WarnOfSlowRequest) {
  grpc_.WarnOfSlow(&slow_requests_);
  AddProcessMetrics(registry_);
  AddRolloutMetrics(registry_, KeepCountingRollouts(*node));
  grpc_.Observe("/etcdserverpb.Maintenance/Defragment", server_.defragment_seconds());
  storage_->member.wal->SetSyncObserver([this](Duration elapsed, uint64_t entries) {
    server_.OnWalSync(elapsed, entries);
    latest_syncs_[syncs_++ % latest_syncs_.size()] = elapsed;
  });
  TrackCatchUps();
}

Telemetry::~Telemetry() {
  node_->lane()->CancelTimer(catch_up_timer_);
  storage_->member.wal->SetSyncObserver([](Duration, uint64_t) {});
}

HttpRoute Telemetry::MetricsRoute() {
  return {.method = "GET",
          .path = "/metrics",
          .handler = [this](const HttpRequest&, HttpRespond respond) {
            respond({.content_type = std::string(kMetricsContentType),
                     .body = registry_.Render(),
                     .headers = {}});
          }};
}

void Telemetry::AddVitals(conclavepb::MemberVitals& vitals) {
  vitals.set_version(std::string(ConclaveVersion()));
  vitals.set_commit(std::string(ConclaveCommit()));
  auto sorted = latest_syncs_;
  std::ranges::sort(sorted);
  vitals.set_median_sync_microseconds(sorted[sorted.size() / 2] / std::chrono::microseconds(1));
  for (const conclavepb::CatchUpProgress& each : UpdateCatchUps()) *vitals.add_catch_ups() = each;
}

std::vector<conclavepb::CatchUpProgress> Telemetry::UpdateCatchUps() {
  const NodeStats stats = node_->stats();
  return catch_ups_.Update(node_->lane()->Now(), node_->core().Status(), stats.snapshots_fetched,
                           node_->fenced() || !stats.corruptions.empty());
}

void Telemetry::TrackCatchUps() {
  UpdateCatchUps();
  Executor* const lane = node_->lane();
  catch_up_timer_ = lane->RunAt(lane->Now() + diagnosis::CatchUpTracker::kUpdateEvery,
                                [this] { TrackCatchUps(); });
}

ServerReading Telemetry::Read() const {
  const raft::CoreStatus raft = node_->core().Status();
  const NodeStats stats = node_->stats();
  kv::Store& store = node_->store();
  const raft::WalStats wal = storage_->member.wal->Stats();
  const kv::WatchStats watches = store.watches().Stats();
  ServerReading reading;
  reading.has_leader = node_->role().leader != raft::kNoNode;
  reading.is_leader = node_->leading();
  reading.is_learner = node_->members().IsLearner();
  reading.is_replica = node_->members().IsReplica();
  reading.leader_changes = stats.leader_changes;
  reading.wal_hung_seconds = ToMilliseconds(stats.wal_hung_for) / 1000;
  reading.term = raft.term.value();
  reading.commit_index = raft.commit.value();
  reading.applied_index = raft.applied.value();
  reading.proposals_pending = stats.proposals_pending;
  reading.proposals_failed = stats.proposals_failed;
  reading.fenced = node_->fenced();
  reading.divergences_found = stats.divergences_found;
  reading.corruptions = stats.corruptions.size();
  reading.corruptions_repaired = stats.corruptions_repaired;
  reading.scrub_passes = stats.scrub_passes;
  reading.key_scrub_passes = stats.key_scrub_passes;
  reading.disk_lookups = stats.disk_lookups;
  reading.heartbeats_late = stats.late_heartbeats;
  reading.applies_slow = stats.slow_applies;
  reading.read_indexes_slow = stats.slow_read_indexes;
  reading.wal_bytes = wal.bytes;
  reading.wal_segments = wal.segments;
  ReadSnapshots(stats, reading);
  reading.quota_bytes = quota_bytes_;
  reading.store_bytes = store.SizeBytes();
  reading.kept_bytes = store.KeptBytes();
  reading.revision = store.revision();
  reading.compact_revision = store.compact_revision();
  const kv::StoreStats stored = store.Stats();
  reading.keys = stored.keys;
  reading.ranges = stored.counts.ranges;
  reading.puts = stored.counts.puts;
  reading.deletes = stored.counts.deletes;
  reading.txns = stored.counts.txns;
  reading.watch_streams = watches.streams;
  reading.watchers = watches.watchers;
  reading.watchers_unsynced = watches.unsynced;
  reading.watch_events_sent = watches.events_sent;
  reading.watch_revisions_behind = watches.revisions_behind;
  reading.leases = store.lessor().size();
  reading.leases_expired = stats.leases_expired;
  ReadBudget(*reply_budget_, reading);
  const RequestMemoryStats requests = request_memory_->stats();
  reading.request_bytes = requests.bytes;
  reading.request_connections_waiting = requests.waiting;
  reading.request_evictions = requests.evictions;
  reading.log_lines_dropped = DroppedLogLines();
  ReadWriteFailures(*node_, reading);
  ReadPeers(*peers_, reading);
  ReadRoster(autopilot_->Describe(), node_->id(), reading);
  reading.occupied_addresses = locator_->OccupiedUrls().size();
  reading.contradicted_members = locator_->ContradictedMembers().size();
  return reading;
}

}  // namespace conclave::server
