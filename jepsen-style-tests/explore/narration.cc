#include "jepsen-style-tests/explore/narration.h"

#include <algorithm>
#include <variant>

#include "fmt/format.h"
#include "jepsen-style-tests/explore/ended_member.h"
#include "raft/core/testing/trace_commands.h"
#include "raft/core/testing/trace_text.h"

namespace conclave::explore {
namespace {

using raft::Message;

class Narrator {
 public:
  explicit Narrator(const StateSpace& space) : world_(space.world()), moves_(space.moves()) {}

  std::vector<std::string> Tell(const std::vector<Way>& ways);

 private:
  bool Run(const std::string& command);
  void Begin();
  void TellStep(const Way& way);
  void TellArrival(const Member& member, const Mail& mail, bool repeat);
  size_t PlaceOnItsWay(const Message& message);

  const World& world_;
  const Moves& moves_;
  raft::TraceCommands commands_;
  std::vector<std::string> lines_;
  bool problem_ = false;
};

// False once something is wrong.
bool Narrator::Run(const std::string& command) {
  if (problem_) return false;
  lines_.push_back("> " + command);
  std::vector<std::string> outcome;
  try {
    outcome = commands_.Run(command);
  } catch (const EndedMember& ended) {
    outcome = {"PROBLEM: a member ends itself: " + ended.why};
  }
  for (const std::string& line : outcome) {
    lines_.push_back("    " + line);
    problem_ |= line.starts_with("PROBLEM");
  }
  return !problem_;
}

void Narrator::Begin() {
  const bool compacts = world_.limit(Act::kCompact) > 0;
  const std::string learners =
      world_.learners == 0 ? "" : fmt::format(" learners {}", world_.learners);
  Run(fmt::format("cluster {}{}{}", world_.voters, learners, compacts ? " tail 0" : ""));
  for (size_t joins = world_.voters + world_.learners + 1; joins <= world_.members; ++joins) {
    Run(fmt::format("join {} 1", joins));
  }
  if (world_.led) Run("elect 1");
}

// Where it is among what is on its way between the two, from 1 on; 0 if it is not.
size_t Narrator::PlaceOnItsWay(const Message& message) {
  const std::vector<std::string> lines =
      commands_.Run(fmt::format("underway {}->{}", message.from.value(), message.to.value()));
  const auto found = std::find(lines.begin(), lines.end(), "on its way: " + ToText(message));
  return found == lines.end() ? 0 : static_cast<size_t>(found - lines.begin()) + 1;
}

void Narrator::TellArrival(const Member& member, const Mail& mail, bool repeat) {
  const uint64_t to = member.core.config.id.value();
  const auto* message = std::get_if<Message>(&mail);
  if (message == nullptr) {
    Run(fmt::format("fetch {}", to));
    return;
  }
  if (MissesLeaderFirst(member, mail)) {
    Run(fmt::format("lost {} {}", to, member.core.LeaderId().value()));
  }
  if (problem_) return;
  const uint64_t from = message->from.value();
  // A write that only holds messages back is one of its own there.
  for (int writes = 0; writes < 3 && PlaceOnItsWay(*message) == 0; ++writes) {
    if (!Run(fmt::format("write {}", from))) return;
  }
  const size_t place = PlaceOnItsWay(*message);
  if (repeat) Run(fmt::format("repeat {}->{} {}", from, to, place));
  Run(fmt::format("deliver {}->{} {}", from, to, place));
}

void Narrator::TellStep(const Way& way) {
  const Move& move = moves_.move(way.move);
  const Member& member = moves_.member(move.before);
  const uint64_t id = member.core.config.id.value();
  switch (move.step.act) {
    case Act::kTimeOut:
      if (member.core.follower() != nullptr && member.core.LeaderId() != raft::kNoNode) {
        Run(fmt::format("lost {} {}", id, member.core.LeaderId().value()));
      }
      Run(fmt::format("timeout {}", id));
      return;
    case Act::kHeartbeat:
      Run(fmt::format("wake {}", id));
      return;
    case Act::kCommand:
      Run(fmt::format("propose {} {}", id, CommandText(move.step.which)));
      return;
    case Act::kRead:
      Run(fmt::format("read {}", id));
      return;
    case Act::kChange: {
      const char* kinds[] = {"", "add", "learner", "remove"};
      std::string command = fmt::format("change {}", id);
      for (const auto& [kind, node] : world_.changes[move.step.which]) {
        command += fmt::format(" {} {}", kinds[static_cast<size_t>(kind)], node.value());
      }
      Run(command);
      return;
    }
    case Act::kTransfer:
      Run(fmt::format("transfer {} {}", id, move.step.which));
      return;
    case Act::kCompact:
      Run(fmt::format("apply {}", id));
      Run(fmt::format("compact {} {}", id, member.core.applied.value()));
      return;
    case Act::kCrash:
      Run(fmt::format("crash {}", id));
      Run(fmt::format("restart {}", id));
      return;
    case Act::kReceive:
    case Act::kRepeat:
      TellArrival(member, moves_.mail(move.step.which), way.repeat);
      return;
    case Act::kWrite:
      Run(fmt::format("write {}", id));
      return;
    case Act::kInstall:
      Run(fmt::format("apply {}", id));
      return;
  }
}

std::vector<std::string> Narrator::Tell(const std::vector<Way>& ways) {
  Begin();
  for (const Way& way : ways) TellStep(way);
  return std::move(lines_);
}

}  // namespace

std::vector<std::string> Narrate(const StateSpace& space, const std::vector<Way>& ways) {
  return Narrator(space).Tell(ways);
}

}  // namespace conclave::explore
