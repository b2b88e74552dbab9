#include "jepsen-style-tests/explore/world.h"

#include <utility>

namespace conclave::explore {
namespace {

using raft::MemberChangeKind;
using raft::NodeId;

World MakeWorld(std::string_view name, std::string_view about,
                const std::vector<std::pair<Act, uint8_t>>& limits) {
  World world{.name = name, .about = about};
  for (const auto& [act, limit] : limits) world.limit(act) = limit;
  return world;
}

// Three voters and a learner, which reads during a change of leaders and perhaps of the members.
World WithReadingLearner(std::string_view name, std::string_view about,
                         std::vector<std::vector<raft::MemberChange>> changes) {
  World world = MakeWorld(name, about, {{Act::kTimeOut, 1}, {Act::kRead, 1}});
  world.limit(Act::kChange) = changes.empty() ? 0 : 1;
  world.members = 4;
  world.learners = 1;
  world.reader = NodeId(4);
  world.led = true;
  world.narrowed = !changes.empty();
  world.changes = std::move(changes);
  return world;
}

void AddReadWorlds(std::vector<World>& worlds) {
  worlds.push_back(MakeWorld("rounds", "two reads and a change of leaders",
                             {{Act::kTimeOut, 1}, {Act::kRead, 2}}));
  worlds.back().led = true;
  worlds.push_back(MakeWorld("read-write", "a command, a read and a change of leaders",
                             {{Act::kTimeOut, 1}, {Act::kCommand, 1}, {Act::kRead, 1}}));
  worlds.back().led = true;
  const raft::MemberChange promote{MemberChangeKind::kAddVoter, NodeId(4)};
  worlds.push_back(WithReadingLearner("learner", "a learner reads during a change of leaders", {}));
  worlds.push_back(WithReadingLearner("promotion", "it becomes a fourth voter too", {{promote}}));
  worlds.push_back(WithReadingLearner(
      "joint", "it replaces two voters too",
      {{promote, {MemberChangeKind::kRemove, NodeId(2)}, {MemberChangeKind::kRemove, NodeId(3)}}}));
}

std::vector<World> MakeWorlds() {
  std::vector<World> worlds;
  worlds.push_back(MakeWorld("small", "an election and a command, with a crash",
                             {{Act::kTimeOut, 1}, {Act::kCommand, 1}, {Act::kCrash, 1}}));
  worlds.push_back(
      MakeWorld("basic", "two terms, three entries, a crash and a repeated message",
                {{Act::kTimeOut, 1}, {Act::kCommand, 1}, {Act::kCrash, 1}, {Act::kRepeat, 1}}));
  worlds.back().led = true;
  worlds.push_back(MakeWorld("elections", "two campaigns from the beginning, with a crash",
                             {{Act::kTimeOut, 2}, {Act::kCrash, 1}}));
  worlds.push_back(MakeWorld("reads", "a read and a change of leaders, with a crash",
                             {{Act::kTimeOut, 1}, {Act::kRead, 1}, {Act::kCrash, 1}}));
  worlds.back().led = true;
  worlds.push_back(MakeWorld("membership", "one voter becomes three, with a crash",
                             {{Act::kTimeOut, 1}, {Act::kChange, 2}, {Act::kCrash, 1}}));
  worlds.back().led = true;
  worlds.back().voters = 1;
  worlds.back().changes = {{{MemberChangeKind::kAddVoter, NodeId(2)}},
                           {{MemberChangeKind::kAddVoter, NodeId(3)}}};
  worlds.push_back(MakeWorld("snapshot", "a member that is behind gets the leader's state",
                             {{Act::kTimeOut, 1}, {Act::kCommand, 1}, {Act::kCompact, 1}}));
  worlds.back().led = true;
  AddReadWorlds(worlds);
  return worlds;
}

}  // namespace

std::span<const World> Worlds() {
  static const std::vector<World> worlds = MakeWorlds();
  return worlds;
}

const World* FindWorld(std::string_view name) {
  for (const World& world : Worlds()) {
    if (world.name == name) return &world;
  }
  return nullptr;
}

}  // namespace conclave::explore
