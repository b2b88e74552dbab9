#include "server/membership/startup/new_cluster.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "kvstore/command.h"
#include "kvstore/proto/rpc.pb.h"
#include "raft/core/configuration.h"

namespace conclave::server {

namespace {

// The members as they will be once the log is applied.
struct MembersToBe {
  raft::Configuration configuration;
  std::set<uint64_t> listed;
  bool self_is_learner = false;
};

template <typename Message>
Message Parse(std::string_view bytes) {
  Message message;
  kv::ParseNested(bytes, kv::kNestedMax, message);  // judged when it was added
  return message;
}

absl::Status Take(const raft::Entry& entry, bool applied, raft::NodeId self, MembersToBe& members) {
  const absl::StatusOr<raft::ConfigurationEntry> change =
      raft::DecodeConfigurationEntry(entry.payload.view());
  if (!change.ok()) return change.status();
  members.configuration = change->configuration;
  if (applied || change->context.empty()) return absl::OkStatus();
  const absl::StatusOr<kv::Command> command = kv::DecodeCommand(change->context);
  if (!command.ok()) return command.status();
  if (command->header.kind == kv::CommandKind::kMemberAdd) {
    members.listed.insert(Parse<etcdserverpb::Member>(command->request).id());
  } else if (command->header.kind == kv::CommandKind::kMemberRemove) {
    members.listed.erase(Parse<etcdserverpb::MemberRemoveRequest>(command->request).id());
  } else if (command->header.kind == kv::CommandKind::kMemberPromote &&
             Parse<etcdserverpb::MemberPromoteRequest>(command->request).id() == self.value()) {
    members.self_is_learner = false;
  }
  return absl::OkStatus();
}

absl::StatusOr<MembersToBe> MembersAtEnd(const raft::RecoveredState& log, const kv::Store& store,
                                         raft::NodeId self) {
  MembersToBe members{.configuration = log.configuration, .listed = {}};
  for (const etcdserverpb::Member& member : store.Members()) {
    members.listed.insert(member.id());
    if (member.id() == self.value()) members.self_is_learner = member.islearner();
  }
  for (const raft::Entry& entry : log.entries) {
    if (entry.kind != raft::EntryKind::kConfiguration) continue;
    absl::Status status = Take(entry, entry.index <= log.applied, self, members);
    if (!status.ok()) return status;
  }
  return members;
}

// Entries at the end of a log, which all leave it to `self` alone.
class Changes {
 public:
  Changes(raft::Term term, raft::LogIndex last, raft::NodeId self)
      : term_(term), last_(last), self_(self) {}

  template <typename Request>
  void Add(kv::CommandKind kind, uint64_t id) {
    Request request;
    request.set_id(id);
    const Bytes command = kv::EncodeCommand({kind, self_.value(), 0}, request.SerializeAsString());
    AddEntry(command.view());
  }
  void AddEntry(std::string_view context) {
    raft::Configuration alone;
    alone.voters = {self_};
    last_ = last_.Next();
    entries_.push_back({.term = term_,
                        .index = last_,
                        .kind = raft::EntryKind::kConfiguration,
                        .payload = Bytes::Copy(raft::EncodeConfigurationEntry(alone, context))});
  }
  std::vector<raft::Entry> Take() { return std::move(entries_); }

 private:
  const raft::Term term_;
  raft::LogIndex last_;
  const raft::NodeId self_;
  std::vector<raft::Entry> entries_;
};

}  // namespace

absl::StatusOr<std::optional<raft::AppendTask>> TaskOfNewCluster(const Recovered& recovered,
                                                                 const kv::Store& store,
                                                                 raft::NodeId self) {
  const raft::RecoveredState& log = recovered.core;
  const raft::LogIndex last = log.snapshot_index + log.entries.size();
  if (recovered.state_lost || log.lost_through > last) {
    return absl::FailedPreconditionError(
        "this member has lost data to corruption: expected an intact member; use the data of "
        "another member, or restore a backup or the file from `conclavectl snapshot salvage`");
  }
  absl::StatusOr<MembersToBe> members = MembersAtEnd(log, store, self);
  if (!members.ok()) return members.status();
  raft::Configuration alone;
  alone.voters = {self};
  members->listed.erase(self.value());
  const bool is_alone = members->configuration == alone && members->listed.empty();
  if (is_alone && !members->self_is_learner) return std::nullopt;

  // A term that nobody else has led: what others have in theirs is never taken for these entries.
  const raft::Term last_term = log.entries.empty() ? log.snapshot_term : log.entries.back().term;
  const raft::Term term = std::max(log.hard_state.term, last_term).Next();
  Changes changes(term, last, self);
  for (const uint64_t other : members->listed) {
    changes.Add<etcdserverpb::MemberRemoveRequest>(kv::CommandKind::kMemberRemove, other);
  }
  if (members->self_is_learner) {
    changes.Add<etcdserverpb::MemberPromoteRequest>(kv::CommandKind::kMemberPromote, self.value());
  }
  changes.AddEntry({});
  raft::AppendTask task;
  task.hard_state = {.term = term, .vote = self};
  if (log.reset_log) {
    task.reset = {
        .index = log.snapshot_index, .term = log.snapshot_term, .configuration = log.configuration};
  }
  task.entries = changes.Take();
  return task;
}

MembershipHistory HistoryOf(const Recovered& recovered, const kv::Store& store, raft::NodeId self) {
  const absl::StatusOr<MembersToBe> members = MembersAtEnd(recovered.core, store, self);
  MembershipHistory history{.alone = members.ok() && members->listed == std::set{self.value()},
                            .reconfigured = !store.position().configuration.empty(),
                            .has_roster = store.roster().size != 0};
  for (const raft::Entry& entry : recovered.core.entries) {
    history.reconfigured |= entry.kind == raft::EntryKind::kConfiguration;
    history.has_roster |= entry.kind == raft::EntryKind::kCommand && entry.payload.size() != 0 &&
                          kv::KindOf(entry.payload.view()) == kv::CommandKind::kRoster;
  }
  return history;
}

}  // namespace conclave::server
