#include "raft/replica/takeover.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <tuple>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"

namespace conclave::server {
namespace {

// Late pings among the last kLinkWindowPings. Followers do not see the same pings late, so fewer
// confirm a bad link than start a trial.
constexpr int kBadLinkPings = 10;
constexpr int kConfirmingPings = 5;
constexpr int kGoodLinkPingsMax = 2;

// The smaller size fits into TCP's initial window, so it needs only one round trip.
constexpr uint64_t kTrialBytesMin = 12 << 10;
constexpr uint64_t kTrialBytesMax = 1 << 20;
// By this factor the trial must be faster than all links of the leader together.
constexpr uint64_t kSpeedUpMin = 3;

// In election timeouts.
constexpr int kRestMin = 2;
constexpr int kRestMax = 64;
constexpr int kPriorityIgnoredFor = 600;

}  // namespace

void Takeover::OnLinks(const LinkReport& report) {
  report_ = report;
  const Instant now = parts_.executor->Now();
  std::erase_if(replaced_until_, [&](const auto& entry) {
    const auto link = report.links.find(entry.first);
    return link == report.links.end() ||
           (now >= entry.second && link->second.late_pings <= kGoodLinkPingsMax);
  });
  const LinkQuality* const link = LeaderLink();
  if (link == nullptr || link->late_pings < kBadLinkPings || !LeaderIsLate()) return;
  if (now < rest_until_ || SEEDED_BUG(kBadLinksEndured)) return;
  const std::set<raft::NodeId> peers = BetterConnected(*link);
  std::set<raft::NodeId> quorum = peers;
  quorum.insert(parts_.member);
  if (!parts_.health->IsQuorum(quorum) || !parts_.health->OwnReport().can_lead) return;
  SIM_REACHED("stages.takeover.trial");
  Rest();
  const Trial trial = PlanTrial(*link);
  parts_.health->Ask(
      {.peers = peers, .timeout = parts_.election_timeout, .padding_bytes = trial.bytes},
      [this, trial](const HealthAnswers& answers) { FinishTrial(trial, answers); });
}

const LinkQuality* Takeover::LeaderLink() const {
  const auto link = report_.links.find(parts_.role->leader);
  return link == report_.links.end() ? nullptr : &link->second;
}

bool Takeover::LeaderIsLate() const {
  const LinkQuality* const link = LeaderLink();
  return link != nullptr && !report_.is_busy && link->recently_late &&
         link->late_pings >= kConfirmingPings;
}

std::set<raft::NodeId> Takeover::BetterConnected(const LinkQuality& leader_link) const {
  std::set<raft::NodeId> better;
  for (const raft::NodeId voter : parts_.health->OtherVoters()) {
    const auto found = report_.links.find(voter);
    if (found == report_.links.end()) continue;
    const LinkQuality& link = found->second;
    const bool is_good = link.pings == kLinkWindowPings && link.late_pings <= kGoodLinkPingsMax;
    if (is_good && link.mean * 3 / 2 < leader_link.mean) better.insert(voter);
  }
  return better;
}

Takeover::Trial Takeover::PlanTrial(const LinkQuality& leader_link) const {
  // If a queue delays the pings, the link is full while they are late. This is then its capacity.
  const uint64_t bytes_per_timeout =
      std::max<uint64_t>(1, leader_link.bytes * kLinkTicksPerElectionTimeout /
                                static_cast<uint64_t>(leader_link.late_pings));
  const uint64_t bytes = std::clamp(bytes_per_timeout / 2, kTrialBytesMin, kTrialBytesMax);
  // All peers of the leader may share its bandwidth, so one idle link can be that much faster.
  const uint64_t peers = std::max<size_t>(1, parts_.core->configuration().Members().size() - 1);
  const uint64_t permille =
      std::min<uint64_t>(100, 1000 * bytes / (bytes_per_timeout * peers * kSpeedUpMin));
  return {.role = *parts_.role,
          .leader_link = leader_link,
          .bytes = bytes,
          .limit = parts_.election_timeout * static_cast<int64_t>(permille) / 1000};
}

void Takeover::Rest() {
  const Instant now = parts_.executor->Now();
  const Duration rest_max = kRestMax * parts_.election_timeout;
  if (now - rest_until_ > rest_max) rest_ = {};
  rest_ = std::clamp(2 * rest_, kRestMin * parts_.election_timeout, rest_max);
  rest_until_ = now + rest_;
}

void Takeover::FinishTrial(const Trial& trial, const HealthAnswers& answers) {
  if (*parts_.role != trial.role) return;
  std::set<raft::NodeId> supporters = {parts_.member};
  bool has_best_log = true;
  for (const auto& [peer, answer] : answers) {
    const auto link = report_.links.find(peer);
    if (!answer.report.has_value() || link == report_.links.end()) continue;
    const HealthReport& report = *answer.report;
    const bool is_fast =
        answer.took <= link->second.fastest + trial.limit || SEEDED_BUG(kTakeoverWithoutTrial);
    if (is_fast && report.leader_is_late && report.term == trial.role.term) supporters.insert(peer);
    const bool is_ahead =
        std::tuple(report.last_index, peer) > std::tuple(parts_.core->last_index(), parts_.member);
    if (is_ahead && report.can_lead) has_best_log = false;
  }
  if (!parts_.health->IsQuorum(supporters)) {
    SIM_REACHED("stages.takeover.trial_failed");
    return;
  }
  const raft::NodeId leader = trial.role.leader;
  parts_.warn(fmt::format(
      "{} of the last {} pings to leader {} were late, and the links between the other members are "
      "faster: asking for the leadership; check the network of that member",
      trial.leader_link.late_pings, trial.leader_link.pings, HexId(leader)));
  replaced_until_[leader] = parts_.executor->Now() + kPriorityIgnoredFor * parts_.election_timeout;
  if (trial.leader_link.current < parts_.election_timeout) {
    SIM_REACHED("stages.takeover.requested");
    parts_.health->AskForLeadership(leader, trial.role.term, parts_.election_timeout);
  } else if (has_best_log) {
    // A transfer would time out behind the leader's queue.
    SIM_REACHED("stages.takeover.forced");
    parts_.raft_stage->TakeOver(leader, trial.role.term);
  }
}

void Takeover::OnRequest(raft::NodeId to, raft::Term term) {
  const raft::CoreStatus status = parts_.core->Status();
  const bool is_busy = report_.is_busy && !SEEDED_BUG(kBusyLeaderReplaced);
  if (is_busy || status.term != term || status.transferee != raft::kNoNode) return;
  parts_.raft_stage->Transfer(to);
}

bool Takeover::HasReplaced(raft::NodeId peer) const { return replaced_until_.contains(peer); }

}  // namespace conclave::server
