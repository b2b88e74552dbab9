#include "jepsen-style-tests/explore/member.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/hash/hash.h"
#include "jepsen-style-tests/explore/ended_member.h"
#include "jepsen-style-tests/explore/rest.h"
#include "raft/core/follower.h"
#include "raft/core/overloaded.h"
#include "raft/core/testing/trace_text.h"

namespace conclave::explore {
namespace {

using raft::Core;
using raft::CoreState;
using raft::LogIndex;
using raft::Message;
using raft::NodeId;
using raft::Term;

raft::CoreConfig ConfigOf(const World& world, NodeId id) {
  raft::CoreConfig config;
  config.id = id;
  // Else no small world would ever need a snapshot.
  if (world.limit(Act::kCompact) > 0) config.tail_entries_max = 0;
  return config;
}

// A member during one step: events for its core, then one take that is carried out.
class Turn {
 public:
  // Its clock shows `at`, and its disk has not been idle.
  Turn(const World& world, const Member& before, Instant at = kNow)
      : world_(world), at_(at), rest_(before) {
    rest_.core.now = at;
    rest_.core.disk_moved = at;
    core_ = std::make_unique<Core>(rest_.core);
  }
  // It starts with what is on the disk.
  Turn(const World& world, NodeId id, raft::Disk disk, LogIndex kept, bool reset_owed)
      : world_(world),
        rest_{.core = CoreState(ConfigOf(world, id), Recovered(disk, kept, reset_owed), 0, kNow),
              .disk = disk,
              .writes = {},
              .kept = kept,
              .reset_owed = reset_owed,
              .wanted = {}} {
    core_ = std::make_unique<Core>(ConfigOf(world, id), Recovered(disk, kept, reset_owed), 0, kNow);
  }

  // All but its core, which is as it was before the step.
  Member& rest() { return rest_; }

  void Step(raft::Event event) {
    core_->Step(at_, std::move(event));
    if (problem_.empty()) problem_ = core_->CheckInvariants().value_or("");
  }
  void Send(const std::vector<Message>& messages);
  Reaction Take();

 private:
  void StartWrite(const raft::AppendTask& task);
  static raft::RecoveredState Recovered(const raft::Disk& disk, LogIndex kept, bool reset_owed) {
    return {.hard_state = disk.hard_state,
            .snapshot_index = disk.start.index,
            .snapshot_term = disk.start.term,
            .configuration = disk.start.configuration,
            .entries = disk.entries,
            .applied = kept,
            .lost_through = {},
            .reset_log = reset_owed};
  }

  const World& world_;
  const Instant at_ = kNow;
  Member rest_;
  std::unique_ptr<Core> core_;
  std::vector<Mail> sent_;
  std::string problem_;
  bool joined_ = false;  // the write that was handed out last is part of the one before
};

void Turn::Send(const std::vector<Message>& messages) {
  for (Message message : messages) {
    if (world_.limit(Act::kCompact) == 0) ForgetEverywhere(message);
    const bool offer = std::holds_alternative<raft::SnapshotOffer>(message.body);
    const std::optional<raft::LogStart> start = core_->LogStartAt(core_->applied());
    if (offer && start.has_value()) sent_.push_back(StateSent{message.from, message.to, *start});
    sent_.push_back(std::move(message));
  }
}

// A task that has nothing to write only holds messages back until those before it are done. They
// may as well leave with the last of these, and be late on their way: so it is no task of its own,
// and a request that comes again and again adds nothing.
void Turn::StartWrite(const raft::AppendTask& task) {
  joined_ = !task.must_sync;
  if (!joined_) {
    rest_.writes.push_back(task);
    rest_.writes.back().write = raft::WriteId(0);  // they complete in order
    return;
  }
  std::vector<Message>& waiting = rest_.writes.back().after_durable;
  for (const Message& message : task.after_durable) {
    if (std::find(waiting.begin(), waiting.end(), message) == waiting.end()) {
      waiting.push_back(message);
    }
  }
  std::sort(waiting.begin(), waiting.end(),
            [](const Message& a, const Message& b) { return raft::ToText(a) < raft::ToText(b); });
}

Reaction Turn::Take() {
  raft::Output output = core_->TakeOutput();
  Send(std::exchange(output.messages, {}));
  if (output.append.has_value()) StartWrite(*output.append);
  if (output.fetch_snapshot.has_value()) rest_.wanted = output.fetch_snapshot;
  if (output.compacted.has_value()) rest_.disk.Release(*output.compacted);
  // Applying takes no time: how far it has come matters to nobody but a compaction.
  if (!output.apply.empty()) core_->Step(at_, raft::Applied{output.apply.back().index});
  Reaction reaction{.after = {.core = core_->state(),
                              .disk = std::move(rest_.disk),
                              .writes = std::move(rest_.writes),
                              .kept = rest_.kept,
                              .reset_owed = rest_.reset_owed,
                              .wanted = rest_.wanted},
                    .output = std::move(output),
                    .sent = std::move(sent_),
                    .problem = std::move(problem_)};
  if (joined_) JoinLastWrite(reaction.after.core);
  BringToRest(reaction.after.core);
  if (world_.limit(Act::kCompact) == 0) ForgetEverywhere(reaction.after.core);
  return reaction;
}

void Receive(Turn& turn, const Member& member, const Mail& mail) {
  if (const auto* state = std::get_if<StateSent>(&mail)) {
    const std::optional<raft::SnapshotWanted>& wanted = member.wanted;
    const bool fits = wanted.has_value() && wanted->from == state->from;
    if (!fits || state->start.index < wanted->at_least) return;
    turn.rest().wanted.reset();
    return turn.Step(raft::SnapshotFetched{state->start});
  }
  if (MissesLeaderFirst(member, mail)) turn.Step(raft::PeerUnreachable{member.core.LeaderId()});
  turn.Step(raft::Received{std::get<Message>(mail)});
}

// The oldest write is on the disk: what waited for it leaves.
void FinishWrite(Turn& turn) {
  Member& rest = turn.rest();
  const raft::AppendTask task = std::move(rest.writes.front());
  rest.writes.erase(rest.writes.begin());
  rest.disk.Write(task);
  if (task.reset.has_value()) rest.reset_owed = false;
  turn.Send(task.after_durable);
  turn.Step(raft::Appended{raft::WriteId(1)});
}

// The state machine takes the state durably; the log on disk follows later, and what is being
// written to it is of no use any more.
void Install(Turn& turn) {
  Member& rest = turn.rest();
  const raft::LogStart start = *rest.core.installing;
  rest.kept = start.index;
  rest.disk.start = start;
  rest.disk.entries.clear();
  rest.reset_owed = true;
  for (raft::AppendTask& task : rest.writes) task.entries.clear();
  turn.Step(raft::Applied{start.index});
}

void Compact(Turn& turn) {
  turn.rest().kept = turn.rest().core.applied;
  turn.Step(raft::Compacted{turn.rest().kept});
}

// When the member wants to be woken for it.
Instant MomentOf(const CoreState& core, Act act) {
  if (act == Act::kHeartbeat) return core.leader()->heartbeat_at;
  if (act != Act::kTimeOut) return kNow;
  return kNow + core.config.election_timeout;
}

Reaction Run(const World& world, const Member& member, const Step& step, const Mail* mail) {
  if (step.act == Act::kCrash) {
    const NodeId id = member.core.config.id;
    return Turn(world, id, member.disk, member.kept, member.reset_owed).Take();
  }
  Turn turn(world, member, MomentOf(member.core, step.act));
  switch (step.act) {
    case Act::kTimeOut:
    case Act::kHeartbeat:
      turn.Step(raft::Woke{});
      break;
    case Act::kCommand: {
      const Bytes payload = Bytes::Copy(CommandText(step.which));
      turn.Step(raft::Proposed{{{ProposalOf(step.which), payload}}});
      break;
    }
    case Act::kRead:
      turn.Step(raft::ReadRequested{ReadOf(step.which)});
      break;
    case Act::kChange:
      turn.Step(raft::Proposed{{{raft::ProposalId(0), Bytes(), world.changes[step.which]}}});
      break;
    case Act::kTransfer:
      turn.Step(raft::TransferRequested{NodeId(step.which)});
      break;
    case Act::kCompact:
      Compact(turn);
      break;
    case Act::kReceive:
      Receive(turn, member, *mail);
      break;
    case Act::kWrite:
      FinishWrite(turn);
      break;
    case Act::kInstall:
      Install(turn);
      break;
    case Act::kCrash:
    case Act::kRepeat:
      break;
  }
  return turn.Take();
}

size_t HashOfEntries(size_t hash, const raft::Entry& entry) {
  return absl::HashOf(hash, entry.term, entry.index, entry.payload.view());
}

size_t HashOfRole(const raft::Role& role) {
  size_t hash = role.index();
  if (const auto* follower = std::get_if<raft::Follower>(&role)) {
    return absl::HashOf(hash, follower->leader, follower->connection_lost);
  }
  if (const auto* candidate = std::get_if<raft::Candidate>(&role)) {
    hash = absl::HashOf(hash, candidate->pre_vote, candidate->asked);
    for (const auto& [id, granted] : candidate->votes) hash = absl::HashOf(hash, id, granted);
    return hash;
  }
  const auto& leader = std::get<raft::Leader>(role);
  for (const auto& [id, peer] : leader.peers) {
    const raft::Progress& progress = peer.progress;
    hash = absl::HashOf(hash, progress.state(), progress.match(), progress.next(),
                        progress.window().appends(), progress.commit_sent(), peer.round_echoed);
  }
  return absl::HashOf(hash, leader.term_start, leader.rounds.round, leader.transferee);
}

}  // namespace

// Part of what makes a difference is enough.
size_t MemberHash::operator()(const Member& member) const {
  const CoreState& core = member.core;
  size_t hash = absl::HashOf(core.config.id, core.term, core.vote, core.commit, core.durable,
                             core.last_pre_vote, HashOfRole(core.role));
  for (LogIndex i = core.log.first_index(); i <= core.log.last_index(); ++i) {
    hash = HashOfEntries(hash, core.log.At(i));
  }
  const raft::Disk& disk = member.disk;
  hash = absl::HashOf(hash, disk.hard_state.term, disk.hard_state.vote, disk.start.index);
  for (const raft::Entry& entry : disk.entries) hash = HashOfEntries(hash, entry);
  for (const raft::AppendTask& task : member.writes) {
    hash = absl::HashOf(hash, task.entries.size(), task.after_durable.size());
  }
  return absl::HashOf(hash, member.kept, member.reset_owed);
}

size_t MailHash::operator()(const Mail& mail) const {
  const auto* message = std::get_if<Message>(&mail);
  if (message == nullptr) return absl::HashOf(std::get<StateSent>(mail).start.index);
  const size_t hash =
      absl::HashOf(message->from, message->to, message->term, message->body.index());
  return std::visit(raft::Overloaded{
                        [&](const raft::AppendRequest& m) {
                          return absl::HashOf(hash, m.prev_index, m.prev_term, m.commit, m.round,
                                              m.entries.size());
                        },
                        [&](const raft::AppendResponse& m) {
                          return absl::HashOf(hash, m.accepted, m.index, m.hint_index, m.round);
                        },
                        [&](const auto&) { return hash; },
                    },
                    message->body);
}

NodeId AddresseeOf(const Mail& mail) {
  return std::visit([](const auto& m) { return m.to; }, mail);
}

std::string CommandText(uint32_t which) { return std::string(1, static_cast<char>('a' + which)); }

Member NewMember(const World& world, NodeId id) {
  raft::Disk disk;
  for (uint64_t voter = 1; voter <= world.voters; ++voter) {
    disk.start.configuration.voters.push_back(NodeId(voter));
  }
  for (uint64_t learner = 1; learner <= world.learners; ++learner) {
    disk.start.configuration.learners.push_back(NodeId(world.voters + learner));
  }
  return Turn(world, id, std::move(disk), LogIndex(0), /*reset_owed=*/false).Take().after;
}

bool CanStep(const World& world, const Member& member, const Step& step) {
  const CoreState& core = member.core;
  const raft::Leader* leader = core.leader();
  const bool knows_leader = core.LeaderId() != raft::kNoNode;
  switch (step.act) {
    case Act::kTimeOut:
      if (world.narrowed && core.term > Term(0) && core.config.id != NodeId(2)) return false;
      // Nobody has later terms to find out by it.
      return core.term < Term(world.terms) && (leader == nullptr || !leader->peers.empty());
    case Act::kHeartbeat:
      return leader != nullptr && !leader->peers.empty();
    case Act::kCommand:
      return leader != nullptr || (world.passed_on && knows_leader);
    case Act::kRead:
      return knows_leader && (world.reader == raft::kNoNode || world.reader == core.config.id);
    case Act::kChange:
      return leader != nullptr;
    case Act::kTransfer:
      return leader != nullptr && core.term < Term(world.terms) &&
             leader->peers.contains(NodeId(step.which));
    case Act::kCompact:
      return core.applied > member.kept;
    case Act::kCrash:
      return true;
    case Act::kReceive:
    case Act::kRepeat:
      return true;
    case Act::kWrite:
      return !member.writes.empty();
    case Act::kInstall:
      return core.installing.has_value();
  }
  return false;
}

Reaction TakeStep(const World& world, const Member& member, const Step& step, const Mail* mail) {
  try {
    return Run(world, member, step, mail);
  } catch (const EndedMember& ended) {
    return {.after = member, .output = {}, .sent = {}, .problem = "it ends itself: " + ended.why};
  }
}

bool MissesLeaderFirst(const Member& member, const Mail& mail) {
  const auto* message = std::get_if<Message>(&mail);
  const auto* request =
      message != nullptr ? std::get_if<raft::VoteRequest>(&message->body) : nullptr;
  if (request == nullptr || request->transfer || message->term <= member.core.term) return false;
  return member.core.follower() != nullptr && raft::HearsLeader(member.core);
}

}  // namespace conclave::explore
