// Measures the progress of members that catch up, for a member's vitals. A member measures the
// snapshot that it fetches. The leader measures its followers' logs, because only the leader knows
// how much they lack. The caller supplies the time.
#pragma once

#include <deque>
#include <map>
#include <utility>
#include <vector>

#include "base/progress.h"
#include "kvstore/proto/diagnosis.pb.h"
#include "raft/core/core.h"
#include "raft/replica/snapshot_fetcher.h"

namespace conclave::server::diagnosis {

class CatchUpTracker {
 public:
  static constexpr Duration kUpdateEvery = Milliseconds(500);

  // A follower is behind if it lacks an entry that was committed five election timeouts ago, and
  // at least five seconds ago.
  explicit CatchUpTracker(Duration election_timeout);

  // Returns the members that catch up. A follower that is behind but receives nothing is not among
  // them. Call it at least every kUpdateEvery.
  std::vector<conclavepb::CatchUpProgress> Update(Instant now, const raft::CoreStatus& raft,
                                                  const SnapshotFetcherStats& fetcher,
                                                  bool is_corrupt);

 private:
  struct Follower {
    raft::LogIndex from;  // the end of its log when it was first found behind
    raft::LogIndex match = from;
    Instant advanced_at = {};
    ProgressEstimator estimator = {};
  };

  // Records the commit index, and returns that of `behind_after_` ago, or 0.
  raft::LogIndex EarlierCommit(Instant now, raft::LogIndex commit);

  const Duration behind_after_;
  std::deque<std::pair<Instant, raft::LogIndex>> commits_;
  std::map<raft::NodeId, Follower> behind_;
  ProgressEstimator snapshot_;
};

}  // namespace conclave::server::diagnosis
