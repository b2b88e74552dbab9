#include "jepsen-style-tests/explore/rest.h"

#include "base/check.h"

namespace conclave::explore {
namespace {

using raft::LogIndex;
using raft::Term;
using raft::WriteId;

// As if what is under way were the first writes of this run.
void RenumberWrites(raft::CoreState& core) {
  const WriteId done = core.writes.empty() ? core.last_write : core.writes.front().write.Prev();
  const auto renumber = [&](WriteId& write) {
    write = write > done ? WriteId(write - done) : WriteId(0);
  };
  for (raft::WriteUnderWay& write : core.writes) renumber(write.write);
  renumber(core.last_write);
  // A vote whose write is done has been counted, and counting it again changes nothing.
  if (raft::Candidate* candidate = core.candidate()) renumber(candidate->own_vote);
}

void StopClocks(raft::CoreState& core) {
  const raft::CoreConfig& config = core.config;
  core.disk_moved = kNow;
  core.asked_to_wake = kNever;
  // Only after it has refused what a leader said of its log.
  const bool doubts = core.doubted_until > core.now;
  core.doubted_until = doubts ? kNow + (core.doubted_until - core.now) : Instant{};
  core.now = kNow;
  core.election_at = kNow + config.election_timeout;
  if (raft::Follower* follower = core.follower()) {
    follower->heard = kNow;
    for (raft::ForwardedRead& read : follower->reads) read.asked = kNow;
  }
  raft::Leader* leader = core.leader();
  if (leader == nullptr) return;
  core.election_at = kNever;
  leader->heartbeat_at = kNow + config.heartbeat_interval;
  leader->prefer_from = kNow;
  if (leader->transfer_deadline != kNever) {
    leader->transfer_deadline = kNow + config.election_timeout;
  }
  for (auto& [id, peer] : leader->peers) peer.heard = kNow;
}

}  // namespace

void BringToRest(raft::CoreState& core) {
  CHECK(core.messages.empty() && core.reads_ready.empty());
  RenumberWrites(core);
  StopClocks(core);
  core.random = Random(0);
  if (core.last_pre_vote <= core.term) core.last_pre_vote = Term(0);
}

void JoinLastWrite(raft::CoreState& core) {
  CHECK(core.writes.size() > 1 && core.writes.back().write == core.last_write);
  core.writes.pop_back();
  core.last_write = core.last_write.Prev();
}

void ForgetEverywhere(raft::CoreState& core) { core.everywhere = core.log.start(); }

void ForgetEverywhere(raft::Message& message) {
  if (auto* request = std::get_if<raft::AppendRequest>(&message.body)) {
    request->everywhere = LogIndex(0);
  }
  if (auto* heartbeat = std::get_if<raft::Heartbeat>(&message.body)) {
    heartbeat->everywhere = LogIndex(0);
  }
}

}  // namespace conclave::explore
