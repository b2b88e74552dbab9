#include "jepsen-style-tests/simulator/runner/repetition.h"

#include <fmt/format.h>

#include <string_view>

#include "jepsen-style-tests/simulator/world/member.h"

namespace conclave::sim {

namespace {

// Leader priorities and a full disk move leadership every ten election timeouts. A corrupt store is
// replaced after three attempts, which are a second apart.
constexpr int kRestElectionTimeouts = 12;
constexpr Duration kRestMargin = Seconds(5);

std::string_view NameOf(RepetitionCheck::Action action) {
  using enum RepetitionCheck::Action;
  switch (action) {
    case kElection:
      return "election";
    case kTransfer:
      return "transfer";
    case kSnapshot:
      return "snapshot";
    case kRepair:
      return "repair";
    case kQuarantine:
      return "quarantine";
    case kRestart:
      return "restart";
    case kMembershipChange:
      return "membership change";
  }
  return "";
}

}  // namespace

void RepetitionCheck::Begin(std::set<Action> excused) {
  counting_ = true;
  Sample();
  counts_.clear();
  excused_ = std::move(excused);
}

// Attempts count too, because a transfer or snapshot that fails each time does the same harm.
RepetitionCheck::Marks RepetitionCheck::MarksOf(Member& member) {
  Marks marks{{Action::kRestart, static_cast<uint64_t>(member.started_ns())}};
  if (member.silent()) return marks;
  const server::Node& node = member.node();
  const raft::CoreStatus status = node.core().Status();
  const server::NodeStats stats = node.stats();
  const bool has_voted_for_itself = status.vote == status.id;
  marks[Action::kElection] = has_voted_for_itself ? status.term.value() : 0;
  marks[Action::kTransfer] = status.transferee.value();
  marks[Action::kSnapshot] = stats.snapshots_fetched.begun;
  marks[Action::kRepair] = stats.corruptions_repaired;
  marks[Action::kQuarantine] = node.fenced() ? 1 : 0;
  return marks;
}

void RepetitionCheck::Sample() {
  if (!counting_) return;
  for (size_t position = 0; position < world_->size(); ++position) {
    Member& member = world_->member(position);
    Marks& before = marks_[position];
    for (const auto& [action, mark] : MarksOf(member)) {
      if (std::exchange(before[action], mark) != mark && mark != 0) Count(action, member.name());
    }
  }
  // A member that catches up goes through old configurations, so only the newest counts.
  if (configuration_ != world_->configuration()) {
    configuration_ = world_->configuration();
    Count(Action::kMembershipChange, "the cluster");
  }
}

void RepetitionCheck::Count(Action action, const std::string& actor) {
  last_action_ = world_->scheduler().Now();
  if (excused_.contains(action)) return;
  const int count = ++counts_[{action, actor}];
  if (count != kRepeatsMax + 1) return;
  world_->Report(fmt::format("repetition: {}: {} times in {} without a new fault", NameOf(action),
                             count, actor));
}

bool RepetitionCheck::IsAtRest() const {
  const Duration election_timeout = world_->options().member.node.core.election_timeout;
  return world_->scheduler().Now() - last_action_ >=
         kRestElectionTimeouts * election_timeout + kRestMargin;
}

}  // namespace conclave::sim
