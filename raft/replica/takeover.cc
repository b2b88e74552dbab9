#include "raft/replica/takeover.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <utility>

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

// The small calls of a trial. The lower number is enough after an election timeout.
constexpr int kTrialCallsMin = 200;
constexpr int kTrialCallsMax = 1000;
// TCP needs at most this many to send kTrialBytesMax on an idle connection.
constexpr int kSlowStartRoundTrips = 8;

// In election timeouts.
constexpr int kRestMin = 2;
constexpr int kRestMax = 64;
constexpr int kReplacedFor = 600;

// Returns the capacity of a link that has late pings. If a queue delays them, the link is full
// while they are late. Older ones may have had another cause, so the latest rate is a lower bound.
uint64_t BytesPerTimeout(const LinkQuality& link) {
  const uint64_t while_late =
      link.bytes * kLinkTicksPerElectionTimeout / static_cast<uint64_t>(link.late_pings);
  return std::max<uint64_t>({1, while_late, link.recent_bytes});
}

}  // namespace

void Takeover::OnLinks(const LinkReport& report) {
  report_ = report;
  const Instant now = parts_.executor->Now();
  std::erase_if(replaced_until_, [&](const auto& entry) {
    const auto link = report.links.find(entry.first);
    return link == report.links.end() ||
           (now >= entry.second && link->second.unsteady_pings <= kGoodLinkPingsMax);
  });
  const LinkQuality* const link = LeaderLink();
  if (link == nullptr || link->late_pings < kConfirmingPings) has_passed_ = false;
  if (link == nullptr || link->late_pings < kBadLinkPings || !LeaderIsLate()) return;
  if (now < rest_until_ || SEEDED_BUG(kBadLinksEndured)) return;
  const std::set<raft::NodeId> peers = BetterConnected(*link);
  std::set<raft::NodeId> quorum = peers;
  quorum.insert(parts_.member);
  if (!parts_.health->IsQuorum(quorum) || !parts_.health->OwnReport().can_lead) return;
  SIM_REACHED("stages.takeover.trial");
  Rest();
  Trial trial = PlanTrial(*link, LeaderCapacity());
  trial.follows_pass = std::exchange(has_passed_, false);
  Call(trial, peers);
}

void Takeover::Call(const Trial& trial, const std::set<raft::NodeId>& peers) {
  parts_.health->Ask(
      {.peers = peers,
       .timeout = parts_.election_timeout,
       .padding_bytes = trial.calls == 0 ? trial.bytes : 0},
      [this, trial](const HealthAnswers& answers) { ContinueTrial(trial, answers); });
}

const LinkQuality* Takeover::LeaderLink() const {
  const auto link = report_.links.find(parts_.role->leader);
  return link == report_.links.end() ? nullptr : &link->second;
}

bool Takeover::LeaderIsLate() const {
  const LinkQuality* const link = LeaderLink();
  if (link == nullptr || report_.is_busy) return false;
  // Loss on all links does not explain a ping that takes a whole election timeout.
  const bool abstains =
      parts_.executor->Now() < abstains_until_ && link->current < parts_.election_timeout;
  return link->recently_late && link->late_pings >= kConfirmingPings && !abstains;
}

bool Takeover::LeaderIsStalled() const { return LeaderIsLate() && LeaderLink()->recently_stalled; }

uint64_t Takeover::LeaderCapacity() const {
  return LeaderIsLate() ? BytesPerTimeout(*LeaderLink()) : 0;
}

bool Takeover::IsStalledForQuorum(const std::set<raft::NodeId>& supporters,
                                  const HealthAnswers& answers) const {
  if (LeaderLink()->current < parts_.election_timeout) return false;
  std::set<raft::NodeId> stalled = {parts_.member};
  for (const raft::NodeId peer : supporters) {
    if (answers.at(peer).report->leader_is_stalled) stalled.insert(peer);
  }
  return parts_.health->IsQuorum(stalled);
}

std::set<raft::NodeId> Takeover::BetterConnected(const LinkQuality& leader_link) const {
  std::set<raft::NodeId> better;
  for (const raft::NodeId voter : parts_.health->OtherVoters()) {
    const auto found = report_.links.find(voter);
    if (found == report_.links.end() || voter == parts_.role->leader) continue;
    const LinkQuality& link = found->second;
    const bool is_good = link.pings == kLinkWindowPings && link.unsteady_pings <= kGoodLinkPingsMax;
    if (is_good && link.mean * 3 / 2 < leader_link.mean) better.insert(voter);
  }
  return better;
}

Takeover::Trial Takeover::PlanTrial(const LinkQuality& leader_link, uint64_t capacity) const {
  const uint64_t bytes = std::clamp(capacity / 2, kTrialBytesMin, kTrialBytesMax);
  // All peers of the leader may share its bandwidth, so one idle link can be that much faster.
  const uint64_t peers = std::max<size_t>(1, parts_.core->configuration().Members().size() - 1);
  const uint64_t permille = std::min<uint64_t>(100, 1000 * bytes / capacity / peers / kSpeedUpMin);
  return {.role = *parts_.role,
          .leader_link = leader_link,
          .capacity = capacity,
          .bytes = bytes,
          .limit = parts_.election_timeout * static_cast<int64_t>(permille) / 1000,
          .ends = parts_.executor->Now() + parts_.election_timeout};
}

void Takeover::Rest() {
  const Instant now = parts_.executor->Now();
  const Duration rest_max = kRestMax * parts_.election_timeout;
  if (now - rest_until_ > rest_max) rest_ = {};
  rest_ = std::clamp(2 * rest_, kRestMin * parts_.election_timeout, rest_max);
  rest_until_ = now + rest_;
}

void Takeover::ContinueTrial(Trial trial, const HealthAnswers& answers) {
  if (*parts_.role != trial.role) return;
  const Duration limit = trial.calls == 0 ? trial.limit : parts_.election_timeout / 10;
  std::set<raft::NodeId> supporters;
  std::set<raft::NodeId> responders;
  bool in_slow_start = false;
  for (const auto& [peer, answer] : answers) {
    const auto link = report_.links.find(peer);
    if (!answer.report.has_value() || link == report_.links.end()) continue;
    const bool is_fast =
        answer.took <= link->second.fastest + limit || SEEDED_BUG(kTakeoverWithoutTrial);
    responders.insert(peer);
    in_slow_start |= !is_fast && answer.took <= kSlowStartRoundTrips * link->second.fastest;
    const bool confirms = answer.report->leader_is_late || trial.calls > 0;
    if (is_fast && confirms && answer.report->term == trial.role.term) supporters.insert(peer);
  }
  std::set<raft::NodeId> quorum = supporters;
  quorum.insert(parts_.member);
  if (!parts_.health->IsQuorum(quorum)) {
    // On a long link, the first large call mostly opens TCP's window.
    if (trial.calls == 0 && in_slow_start && !std::exchange(trial.is_repeated, true)) {
      return Call(trial, responders);
    }
    SIM_REACHED("stages.takeover.trial_failed");
    return;
  }
  const LinkQuality* const leader_link = LeaderLink();
  if (leader_link == nullptr || leader_link->late_pings < kConfirmingPings) return;
  // A little loss does not delay a ping for a whole election timeout, but one narrow link does.
  const bool is_stalled = IsStalledForQuorum(supporters, answers);
  // The padded call says nothing about an import that has begun since, or that fills the wider link
  // of a supporter.
  uint64_t capacity = BytesPerTimeout(*leader_link);
  for (const raft::NodeId peer : supporters) {
    capacity = std::max(capacity, answers.at(peer).report->leader_capacity);
  }
  const bool carries_more = capacity / 2 > std::max(trial.capacity, kTrialBytesMin);
  if (carries_more || (is_stalled && trial.calls > 0)) {
    SIM_REACHED("stages.takeover.trial_outdated");
    Trial again = PlanTrial(*leader_link, capacity);
    again.follows_pass = trial.follows_pass;
    return Call(again, supporters);
  }
  trial.leader_link.current = leader_link->current;
  const Instant now = parts_.executor->Now();
  if (is_stalled) return AskForLeadership(trial, answers);
  rest_until_ = now + rest_;
  const int calls_needed = now < trial.ends ? kTrialCallsMax : kTrialCallsMin;
  if (++trial.calls <= calls_needed) return Call(trial, supporters);
  // Trouble on all links may just have ended. The next trial starts only if the leader stays late.
  has_passed_ = true;
  if (trial.follows_pass) return AskForLeadership(trial, answers);
  rest_until_ = now + kRestMin * parts_.election_timeout;
}

void Takeover::AskForLeadership(const Trial& trial, const HealthAnswers& answers) {
  const raft::NodeId leader = trial.role.leader;
  parts_.warn(fmt::format(
      "{} of the last {} pings to leader {} were late, and the links between the other members are "
      "faster: asking for the leadership; check the network of that member",
      trial.leader_link.late_pings, trial.leader_link.pings, HexId(leader)));
  NoteReplaced(leader);
  SIM_REACHED("stages.takeover.requested");
  parts_.health->AskForLeadership(leader, trial.role.term, parts_.election_timeout);
  // The request or the transfer would time out behind a long queue. Only the longest log can win.
  if (trial.leader_link.current < parts_.election_timeout) return;
  raft::NodeId candidate = parts_.member;
  raft::LogIndex longest = parts_.core->last_index();
  for (const auto& [peer, answer] : answers) {
    if (answer.report.has_value() && answer.report->can_lead &&
        answer.report->last_index > longest) {
      candidate = peer;
      longest = answer.report->last_index;
    }
  }
  if (candidate == parts_.member) return Campaign();
  SIM_REACHED("stages.takeover.passed_on");
  parts_.health->AskForLeadership(candidate, trial.role.term, parts_.election_timeout);
}

void Takeover::Campaign() {
  SIM_REACHED("stages.takeover.forced");
  // After a split vote, the same leader can win again.
  rest_until_ = parts_.executor->Now() + kRestMin * parts_.election_timeout;
  parts_.raft_stage->TakeOver(parts_.role->leader, parts_.role->term);
}

void Takeover::NoteReplaced(raft::NodeId leader) {
  replaced_until_[leader] = parts_.executor->Now() + kReplacedFor * parts_.election_timeout;
}

void Takeover::OnRequest(raft::NodeId to, raft::Term term) {
  if (parts_.role->leader != parts_.member) {
    if (parts_.role->term != term || !LeaderIsLate()) return;
    parts_.warn(fmt::format(
        "member {} has found the links of leader {} slow, but has a shorter log: campaigning",
        HexId(to), HexId(parts_.role->leader)));
    NoteReplaced(parts_.role->leader);
    return Campaign();
  }
  if (report_.is_busy && !SEEDED_BUG(kBusyLeaderReplaced)) return;
  abstains_until_ = parts_.executor->Now() + kRestMax * parts_.election_timeout;
  const raft::CoreStatus status = parts_.core->Status();
  if (status.term == term && status.transferee == raft::kNoNode) parts_.raft_stage->Transfer(to);
}

bool Takeover::HasReplaced(raft::NodeId peer) const { return replaced_until_.contains(peer); }

}  // namespace conclave::server
