#include "server/stages/unapplied_revokes.h"

#include <optional>
#include <string_view>

#include "kvstore/command.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/tree/tree_command.h"
#include "raft/replica/backlog.h"

namespace conclave::server {

namespace {

std::optional<int64_t> SessionClosedBy(std::string_view request) {
  if (kv::tree::ActionOf(request) != kv::tree::Action::kClose) return std::nullopt;
  const std::optional<kv::tree::Command> close = kv::tree::DecodeTreeCommand(request);
  return close ? std::optional(close->session) : std::nullopt;
}

std::optional<int64_t> LeaseRevokedBy(const raft::Entry& entry) {
  if (entry.kind != raft::EntryKind::kCommand || entry.payload.empty()) return std::nullopt;
  const kv::CommandKind kind = kv::KindOf(entry.payload.view());
  if (kind != kv::CommandKind::kLeaseRevoke && kind != kv::CommandKind::kTree) return std::nullopt;
  // The apply stage reports a command that cannot be read.
  const absl::StatusOr<kv::Command> command = kv::DecodeCommand(entry.payload.view());
  if (!command.ok()) return std::nullopt;
  if (kind == kv::CommandKind::kTree) return SessionClosedBy(command->request);
  etcdserverpb::LeaseRevokeRequest request;
  if (!kv::ParseNested(command->request, kv::kNestedMax, request)) return std::nullopt;
  return request.id();
}

}  // namespace

UnappliedRevokes::UnappliedRevokes(const raft::RecoveredState& recovered)
    : applied_(recovered.applied) {
  Add(recovered.entries);
}

void UnappliedRevokes::OnAppend(const raft::AppendTask& task) {
  for (; !revokes_.empty() && Replaces(task, revokes_.back().index); revokes_.pop_back()) {
    leases_.erase(leases_.find(revokes_.back().lease));
  }
  Add(task.entries);
}

void UnappliedRevokes::OnApplied(raft::LogIndex index) {
  applied_ = index;
  for (; !revokes_.empty() && revokes_.front().index <= index; revokes_.pop_front()) {
    leases_.erase(leases_.find(revokes_.front().lease));
  }
}

void UnappliedRevokes::Add(const std::vector<raft::Entry>& entries) {
  for (const raft::Entry& entry : entries) {
    if (entry.index <= applied_) continue;
    if (const std::optional<int64_t> lease = LeaseRevokedBy(entry)) {
      leases_.insert(*lease);
      revokes_.push_back({entry.index, *lease});
    }
  }
}

}  // namespace conclave::server
