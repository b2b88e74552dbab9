#include "server/stages/backlog.h"

#include "kvstore/command.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/tree/tree_command.h"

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

Backlog::Backlog(const raft::RecoveredState& recovered) : applied_(recovered.applied) {
  Add(recovered.entries);
}

void Backlog::OnAppend(const raft::AppendTask& task) {
  const auto is_replaced = [&task](const Item& item) {
    return task.reset || (!task.entries.empty() && item.index >= task.entries.front().index);
  };
  for (; !items_.empty() && is_replaced(items_.back()); items_.pop_back()) Subtract(items_.back());
  Add(task.entries);
}

void Backlog::OnApplied(raft::LogIndex index) {
  applied_ = index;
  for (; !items_.empty() && items_.front().index <= index; items_.pop_front()) {
    Subtract(items_.front());
  }
}

void Backlog::Add(const std::vector<raft::Entry>& entries) {
  for (const raft::Entry& entry : entries) {
    if (entry.index <= applied_) continue;
    const Item item{entry.index, raft::EntryBytes(entry), LeaseRevokedBy(entry)};
    bytes_ += item.bytes;
    if (item.revokes) revoked_.insert(*item.revokes);
    items_.push_back(item);
  }
}

void Backlog::Subtract(const Item& item) {
  bytes_ -= item.bytes;
  if (item.revokes) revoked_.erase(revoked_.find(*item.revokes));
}

}  // namespace conclave::server
