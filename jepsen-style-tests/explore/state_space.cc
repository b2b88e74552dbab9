#include "jepsen-style-tests/explore/state_space.h"

#include <optional>

#include "base/check.h"

namespace conclave::explore {
namespace {

constexpr uint32_t kBitsPerAct = 3;
constexpr uint32_t kMovedShift = kBitsPerAct * kBoundedActs;

uint32_t ShiftOf(Act act) { return static_cast<uint32_t>(act) * kBitsPerAct; }

uint32_t Spent(const WorldState& state, Act act) { return state.spent >> ShiftOf(act) & kActsMax; }

uint32_t Moved(const WorldState& state) { return state.spent >> kMovedShift; }

// The first command is called "a", the second "b", and reads likewise.
bool IsNamed(Act act) { return act == Act::kCommand || act == Act::kRead; }

// What the way counts as; nothing if it may happen at any time.
std::optional<Act> BoundedAct(const Way& way, const Move& move) {
  if (way.repeat) return Act::kRepeat;
  const bool bounded = static_cast<size_t>(move.step.act) < kBoundedActs;
  return bounded ? std::optional(move.step.act) : std::nullopt;
}

}  // namespace

StateSpace::StateSpace(const World& world) : world_(world) {
  CHECK(world.voters > 0 && world.voters <= world.members && world.members <= kMembersMax);
  for (uint8_t limit : world.limits) CHECK(limit <= kActsMax);
}

WorldState StateSpace::Start() {
  WorldState state;
  for (size_t i = 0; i < world_.members; ++i) {
    state.places[i] = moves_.StartOf(raft::NodeId(i + 1));
  }
  state.history = judge_.Start();
  return world_.led ? Settled(state) : state;
}

// Member 1 campaigns, and everything that comes of it arrives and is written.
WorldState StateSpace::Settled(WorldState state) {
  const auto step_of_any = [&](bool campaign) {
    for (size_t i = 0; i < world_.members; ++i) {
      for (const Way& way : moves_.From(state.places[i])) {
        const Act act = moves_.move(way.move).step.act;
        const bool settles = act == Act::kReceive || act == Act::kWrite;
        if (way.repeat || (campaign ? act != Act::kTimeOut : !settles)) continue;
        std::vector<std::string> problems;
        state = After(state, i, way, &problems);
        return true;
      }
    }
    return false;
  };
  step_of_any(/*campaign=*/true);
  while (step_of_any(/*campaign=*/false)) {
  }
  CHECK(moves_.MemberAt(state.places[0]).core.leader() != nullptr);
  for (size_t i = 0; i < world_.members; ++i) {
    state.places[i] = moves_.WithoutMail(state.places[i]);
  }
  state.spent = 0;
  return state;
}

// Voters that have never moved are alike: they began alike, and whatever the others did, they did
// to each of them, for the core uses ids for nothing but to tell members apart (a leader that may
// choose its successor takes the lowest, so worlds name one). So what would follow if one of them
// moved first follows, under other names, if the lowest does.
bool StateSpace::IsTwinOfLower(const WorldState& state, size_t member) const {
  return !world_.led && member < world_.voters && member > Moved(state);
}

bool StateSpace::MayHappen(const WorldState& state, const Way& way) const {
  const Move& move = moves_.move(way.move);
  const std::optional<Act> act = BoundedAct(way, move);
  if (!act.has_value()) return true;
  const uint32_t spent = Spent(state, *act);
  return spent < world_.limit(*act) && (!IsNamed(*act) || move.step.which == spent);
}

WorldState StateSpace::After(const WorldState& state, size_t member, const Way& way,
                             std::vector<std::string>* problems) {
  const Move& move = moves_.move(way.move);
  WorldState next = state;
  next.places[member] = way.to;
  for (uint32_t mail : move.sent) {
    const size_t to = AddresseeOf(moves_.mail(mail)).value() - 1;
    if (to < world_.members) next.places[to] = moves_.WithMail(next.places[to], mail);
  }
  const std::optional<Act> act = BoundedAct(way, move);
  if (act.has_value()) next.spent += 1u << ShiftOf(*act);
  if (!world_.led && member == Moved(state) && member < world_.voters) {
    next.spent += 1u << kMovedShift;
  }
  if (move.broken) {
    problems->push_back(moves_.Again(move).problem);
    return next;
  }
  const bool new_commit = judge_.IsNewCommit(state.history, move);
  const MemberBits holders = new_commit ? HoldersOf(next, move.commit, move.commit_term) : 0;
  next.history = judge_.After(state.history, way.move, holders, problems);
  return next;
}

MemberBits StateSpace::HoldersOf(const WorldState& state, raft::LogIndex index,
                                 raft::Term term) const {
  MemberBits holders = 0;
  for (size_t i = 0; i < world_.members; ++i) {
    const bool holds = moves_.MemberAt(state.places[i]).disk.TermAt(index) == term;
    if (holds) holders |= static_cast<MemberBits>(1u << i);
  }
  return holders;
}

void StateSpace::ForEachStep(const WorldState& state, Visit visit) {
  std::vector<std::string> problems;
  for (size_t i = 0; i < world_.members; ++i) {
    if (IsTwinOfLower(state, i)) continue;
    for (const Way& way : moves_.From(state.places[i])) {
      if (!MayHappen(state, way)) continue;
      const WorldState next = After(state, i, way, &problems);
      visit(way, next, problems);
      problems.clear();
    }
  }
}

bool StateSpace::IsCovered(const WorldState& state,
                           absl::FunctionRef<bool(const WorldState&)> known) const {
  // Counts down as an odometer does: every combination of smaller numbers.
  WorldState less = state;
  for (size_t i = 0; i < kBoundedActs;) {
    const Act act = static_cast<Act>(i);
    const uint32_t one = 1u << ShiftOf(act);
    if (IsNamed(act) || Spent(less, act) == 0) {
      less.spent += (Spent(state, act) - Spent(less, act)) * one;
      ++i;
      continue;
    }
    less.spent -= one;
    if (known(less)) return true;
    i = 0;
  }
  return false;
}

}  // namespace conclave::explore
