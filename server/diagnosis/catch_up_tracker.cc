#include "server/diagnosis/catch_up_tracker.h"

#include <algorithm>

namespace conclave::server::diagnosis {
namespace {

using conclavepb::CatchUpProgress;

CatchUpProgress CatchUpMessage(raft::NodeId member, CatchUpProgress::Kind kind,
                               const ProgressEstimate& estimate) {
  CatchUpProgress message;
  message.set_member(member.value());
  message.set_kind(kind);
  message.set_done(estimate.done);
  message.set_total(estimate.total);
  message.set_per_second(estimate.per_second);
  message.set_seconds_left(estimate.seconds_left);
  message.set_percent(estimate.percent());
  return message;
}

}  // namespace

CatchUpTracker::CatchUpTracker(Duration election_timeout)
    : behind_after_(5 * std::max(election_timeout, Seconds(1))) {}

raft::LogIndex CatchUpTracker::EarlierCommit(Instant now, raft::LogIndex commit) {
  if (commits_.empty() || now - commits_.back().first >= kUpdateEvery / 2) {
    commits_.emplace_back(now, commit);
  }
  while (commits_.size() > 1 && now - commits_[1].first >= behind_after_) commits_.pop_front();
  const auto& [at, earlier] = commits_.front();
  return now - at >= behind_after_ ? earlier : raft::LogIndex(0);
}

std::vector<CatchUpProgress> CatchUpTracker::Update(Instant now, const raft::CoreStatus& raft,
                                                    const SnapshotFetcherStats& fetcher,
                                                    bool is_corrupt) {
  std::vector<CatchUpProgress> found;
  if (!fetcher.under_way) {
    snapshot_ = {};
  } else {
    const ProgressEstimate fetched = snapshot_.Update(now, fetcher.bytes_now, fetcher.bytes_total);
    found.push_back(CatchUpMessage(
        raft.id, is_corrupt ? CatchUpProgress::REPAIR : CatchUpProgress::SNAPSHOT, fetched));
  }
  const raft::LogIndex earlier_commit = EarlierCommit(now, raft.commit);
  std::map<raft::NodeId, Follower> were_behind = std::exchange(behind_, {});
  for (const raft::PeerStatus& peer : raft.peers) {
    // A member of an earlier release does not report its snapshot.
    if (peer.needs_snapshot)
      found.push_back(CatchUpMessage(peer.id, CatchUpProgress::SNAPSHOT, {}));
    // The match is 0 until a follower has answered this leader.
    if (peer.needs_snapshot || peer.match.value() == 0 || peer.match >= earlier_commit) continue;
    behind_.insert(were_behind.extract(peer.id));
    Follower& follower = behind_.try_emplace(peer.id, Follower{peer.match}).first->second;
    follower.from = std::min(follower.from, peer.match);  // it may have lost entries
    const ProgressEstimate estimate =
        follower.estimator.Update(now, peer.match.value() - follower.from.value(),
                                  raft.commit.value() - follower.from.value());
    if (std::exchange(follower.match, peer.match) < peer.match) follower.advanced_at = now;
    if (estimate.per_second > 0 && now - follower.advanced_at < behind_after_ / 2) {
      found.push_back(CatchUpMessage(peer.id, CatchUpProgress::LOG, estimate));
    }
  }
  return found;
}

}  // namespace conclave::server::diagnosis
