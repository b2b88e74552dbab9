#include "raft/core/leader.h"

#include <algorithm>

#include "base/check.h"
#include "base/probe.h"
#include "base/seeded_bug.h"
#include "raft/core/durability.h"
#include "raft/core/follower.h"
#include "raft/core/proposals.h"
#include "raft/core/quorum.h"
#include "raft/core/transfer.h"

namespace conclave::raft {

Instant QuorumDeadline(const CoreState& state) {
  if (SEEDED_BUG(kNoCheckQuorum)) return kNever;
  const Leader& leader = *state.leader();
  const uint64_t contact = MajorityValue(state.configuration(), [&](NodeId voter) {
    const Instant heard = voter == state.config.id ? kNever : leader.At(voter).heard;
    CHECK(heard == kNever || heard <= state.now);
    return static_cast<uint64_t>(heard.time_since_epoch().count());
  });
  const Instant heard{Duration(static_cast<int64_t>(contact))};
  return heard == kNever ? kNever : heard + state.config.election_timeout;
}

void BecomeLeader(CoreState& state) {
  CHECK(state.candidate() != nullptr && !state.candidate()->pre_vote);
  CHECK(state.vote == state.config.id);
  const LogIndex last = state.log.last_index();
  Leader leader;
  for (NodeId member : state.configuration().Members()) {
    if (member == state.config.id) continue;
    leader.peers.emplace(member, Peer{.progress = Progress(last.Next()), .heard = state.now});
  }
  leader.uncommitted_bytes = state.log.BytesBetween(state.commit, last);
  leader.heartbeat_at = state.now + state.config.heartbeat_interval;
  leader.prefer_from = NextPreference(state);
  leader.term_start = last.Next();
  AppendAsLeader(state, leader, EntryKind::kNoop, {});
  CHECK(state.log.TermAt(leader.term_start) == state.term);
  state.role = std::move(leader);
  state.election_at = kNever;
}

namespace {

// Returns true once the other voters have quickly committed an entry that was appended during this
// stall, and this leader's disk has had some more time. Appends that entry if necessary.
bool OthersCommitWithoutDisk(CoreState& state, Leader& leader) {
  CHECK(DiskStalls(state));
  if (leader.disk_probe.has_value()) {
    if (state.now < leader.disk_probe->decide_at) return false;
    if (leader.disk_probe->was_fast) return true;
  }
  // A new entry would make the log of a campaigning transferee too short.
  const Configuration& configuration = state.configuration();
  const bool alone = configuration.voters == std::vector{state.config.id} && !configuration.joint();
  if (leader.transferee != kNoNode || alone) return false;
  SIM_REACHED("raft.leader.disk_probed");
  AppendAsLeader(state, leader, EntryKind::kNoop, {});
  leader.disk_probe = DiskProbe{.index = state.log.last_index(), .appended = state.now};
  return false;
}

// A leader whose disk stalls delays its clients, but its heartbeats prevent an election. If the
// other disks work, it hands over, which needs no write of its own, and failing that steps down.
void LeaveForStalledDisk(CoreState& state, Leader& leader) {
  CHECK(DiskStalls(state));
  if (leader.must_go) return;
  if (!SEEDED_BUG(kStallOfAllDisksDeposes) && !OthersCommitWithoutDisk(state, leader)) return;
  if (leader.transferee == kNoNode) OnTransferRequested(state, kNoNode);
  if (leader.transferee == kNoNode) return;
  SIM_REACHED("raft.leader.left_for_stalled_disk");
  leader.must_go = true;
  CHECK(leader.transfer_deadline != kNever);
}

// A probe that is not committed yet also serves the next stall. Otherwise disks that need over an
// election timeout for each write would write probes without end.
void DropFinishedProbe(const CoreState& state, Leader& leader) {
  if (!leader.disk_probe.has_value() || leader.disk_probe->decide_at == kNever) return;
  CHECK(leader.disk_probe->index <= state.commit);
  if (!DiskStalls(state)) leader.disk_probe.reset();
}

}  // namespace

void OnCommitAdvanced(const CoreState& state, Leader& leader) {
  if (!leader.disk_probe.has_value()) return;
  DiskProbe& probe = *leader.disk_probe;
  if (probe.decide_at != kNever || state.commit < probe.index) return;
  CHECK(probe.appended <= state.now);
  const Duration timeout = state.config.election_timeout;
  const Duration took = state.now - probe.appended;
  // An election needs two syncs and two round trips. If those are slow, it may take several
  // attempts, which is worthwhile only if this disk is much slower than the others.
  const bool is_much_slower = state.now - state.disk_moved >= 3 * took;
  probe.was_fast = took <= timeout * 3 / 4 || (took < timeout * 5 / 4 && is_much_slower);
  // If the probe took long, the other disks have stalled too, and this one may recover soon.
  probe.decide_at = state.now + std::clamp(took, state.config.heartbeat_interval, timeout);
}

void OnLeaderWoke(CoreState& state) {
  Leader* leader = state.leader();
  CHECK(leader != nullptr);
  // A leader that hears from no quorum steps down, so that its clients look elsewhere (thesis 6.2).
  if (state.now >= QuorumDeadline(state)) {
    SIM_REACHED("raft.leader.stepped_down_without_quorum");
    return BecomeFollower(state, state.term, kNoNode);
  }
  DropFinishedProbe(state, *leader);
  if (DiskStalls(state)) LeaveForStalledDisk(state, *leader);
  if (state.now >= leader->transfer_deadline) {
    SIM_REACHED("raft.transfer.timed_out");
    if (leader->must_go) return BecomeFollower(state, state.term, kNoNode);
    AbortTransfer(*leader);
  }
  CHECK(leader->heartbeat_at <= state.now + state.config.heartbeat_interval);
  if (state.now < leader->heartbeat_at) return;
  leader->heartbeat_at = state.now + state.config.heartbeat_interval;
  leader->heartbeat_due = true;
}

Instant LeaderDeadline(const CoreState& state) {
  const Leader* leader = state.leader();
  CHECK(leader != nullptr);
  if (leader->peers.empty()) return kNever;  // nobody to keep in touch with
  Instant stall = leader->must_go ? kNever : StallDeadline(state);
  if (leader->disk_probe.has_value()) stall = std::max(stall, leader->disk_probe->decide_at);
  // Once it has come the heartbeats are soon enough to look again.
  return std::min({leader->heartbeat_at, leader->transfer_deadline, QuorumDeadline(state),
                   stall > state.now ? stall : kNever});
}

void HearPeer(CoreState& state, NodeId from) {
  CHECK(from != state.config.id);
  Leader* leader = state.leader();
  if (leader == nullptr) return;
  if (Peer* peer = leader->Find(from)) peer->heard = state.now;
}

}  // namespace conclave::raft
