// The statistics of a node at one moment, as Node::stats returns them. Counters start at zero when
// the member starts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "raft/replica/snapshot_fetcher.h"
#include "raft/replica/snapshot_source.h"

namespace conclave::server {

struct NodeStats {
  uint64_t leader_changes = 0;
  size_t proposals_pending = 0;
  uint64_t proposals_failed = 0;
  uint64_t leases_expired = 0;
  uint64_t divergences_found = 0;  // in any member, while this member was the leader
  uint64_t disk_lookups = 0;
  uint64_t late_heartbeats = 0;  // sent more than one heartbeat interval late
  uint64_t slow_applies = 0;
  uint64_t slow_read_indexes = 0;
  bool wal_busy = false;    // a write to the WAL is in progress
  Duration wal_hung_for{};  // see LogWatchdog::hung_for
  SnapshotSourceStats snapshots_sent = {};
  SnapshotFetcherStats snapshots_fetched = {};
  // The log after this index is kept for members that catch up from this member's snapshots.
  std::optional<raft::LogIndex> log_held_for_snapshots = std::nullopt;
  std::vector<std::string> corruptions = {};  // of the store's files, not repaired yet
  uint64_t corruptions_repaired = 0;
  std::string last_repair = {};  // describes the latest of those
  uint64_t scrub_passes = 0;
  uint64_t key_scrub_passes = 0;
};

}  // namespace conclave::server
