#include "raft/replica/flow_control.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <variant>

#include "base/probe.h"
#include "base/seeded_bug.h"

namespace conclave::server {

namespace {

bool IsAppend(const raft::Message& message) {
  return std::holds_alternative<raft::AppendRequest>(message.body);
}

}  // namespace

FlowControl::FlowControl(const FlowControlOptions& options, const raft::Core* core,
                         const Backlog* backlog, raft::Transport* transport,
                         const StateMachine* machine, std::function<bool()> rebuilding)
    : options_(options),
      core_(core),
      backlog_(backlog),
      transport_(transport),
      machine_(machine),
      rebuilding_(std::move(rebuilding)) {}

// The leader's own writes may use one window more than forwarded ones, so neither kind starves.
bool FlowControl::AdmitsOwnWrites() const {
  return !core_->leading() || backlog_->bytes() < 3 * options_.window_bytes;
}

bool FlowControl::HasStalledTheCluster(Instant now) {
  const bool moved = std::exchange(applied_, core_->applied()) != core_->applied();
  const bool stalled = core_->leading() && !moved && applied_ < core_->commit() && Room() == 0;
  if (stalled && now - stalled_since_ < options_.leader_stall_max) return false;
  stalled_since_ = now;
  return stalled;
}

void FlowControl::WithholdPriority(std::vector<raft::Message>& messages) const {
  if (backlog_->bytes() >= 2 * options_.window_bytes) raft::WithholdPriority(messages);
}

size_t FlowControl::Room() const {
  if (rebuilding_()) return SIZE_MAX;
  if (log_full_) return 0;
  const bool leading = core_->leading();
  const size_t limit = leading ? 2 * options_.window_bytes : options_.follower_bytes_max;
  if (backlog_->bytes() < limit) return limit - backlog_->bytes();
  // A backlog of uncommitted entries may need the next message to be committed or replaced.
  const bool all_applied = core_->applied() >= core_->commit() && !SEEDED_BUG(kUncommittedDefers);
  return !leading && all_applied ? 1 : 0;
}

bool FlowControl::IsStale(const Deferred& deferred) const {
  return deferred.message.term != core_->term() || IsAppend(deferred.message) == core_->leading();
}

bool FlowControl::Admit(raft::Message& message) {
  if (message.term != core_->term() || (deferred_.empty() && Room() > 0)) return true;
  if (!core_->leading()) {
    auto* append = std::get_if<raft::AppendRequest>(&message.body);
    if (append == nullptr) return true;
    // A leader repeats a probe until it is answered. Without its entries it can be answered now.
    if (RepeatsDeferredEntries(*append)) {
      append->entries.clear();
      return true;
    }
    DeferEntries(std::move(message));
    return false;
  }
  const auto* request = std::get_if<raft::ProposeRequest>(&message.body);
  if (request == nullptr) return true;
  DeferWrites(message);
  return !request->proposals.empty();
}

bool FlowControl::RepeatsDeferredEntries(const raft::AppendRequest& request) const {
  if (deferred_.empty() || IsStale(deferred_.front())) return false;
  const auto& first = std::get<raft::AppendRequest>(deferred_.front().message.body);
  return !first.entries.empty() && first.prev_index == request.prev_index;
}

// A request without entries waits too: it would be rejected if it overtook those before it.
void FlowControl::DeferEntries(raft::Message message) {
  size_t bytes = raft::kEntryOverheadBytes;
  for (const raft::Entry& entry : std::get<raft::AppendRequest>(message.body).entries) {
    bytes += raft::EntryBytes(entry);
  }
  if (deferred_bytes_ >= options_.deferred_bytes_max) {
    SIM_REACHED("stages.flow.entries_dropped");
    return;
  }
  SIM_REACHED("stages.flow.entries_deferred");
  deferred_bytes_ += bytes;
  deferred_.push_back({std::move(message), bytes});
}

void FlowControl::DeferWrites(raft::Message& message) {
  std::vector<raft::Proposal>& proposals = std::get<raft::ProposeRequest>(message.body).proposals;
  raft::ProposeRequest writes;
  size_t bytes = 0;
  for (raft::Proposal& proposal : std::exchange(proposals, {})) {
    const bool is_control =
        proposal.payload.empty() || machine_->IsControl(proposal.payload.view());
    if (is_control && !IsOverloaded()) {
      proposals.push_back(std::move(proposal));
    } else {
      bytes += proposal.payload.size() + raft::kEntryOverheadBytes;
      writes.proposals.push_back(std::move(proposal));
    }
  }
  if (writes.proposals.empty()) return;
  if (deferred_bytes_ < options_.deferred_bytes_max && !log_full_) {
    SIM_REACHED("stages.flow.writes_deferred");
    deferred_bytes_ += bytes;
    deferred_.push_back({{message.from, message.to, message.term, std::move(writes)}, bytes});
    return;
  }
  SIM_REACHED("stages.flow.writes_rejected");
  raft::ProposeResponse response{.reason = raft::RejectReason::kTooMany, .rejected = {}};
  for (const raft::Proposal& proposal : writes.proposals) response.rejected.push_back(proposal.id);
  transport_->Send({{message.to, message.from, message.term, std::move(response)}});
}

std::vector<raft::Message> FlowControl::TakeDeferred() {
  std::vector<raft::Message> due;
  // The backlog grows only after these messages were stepped, so their bytes are counted here.
  for (size_t room = Room(); !deferred_.empty(); deferred_.pop_front()) {
    Deferred& next = deferred_.front();
    const bool stale = IsStale(next);
    if (!stale && room == 0) break;
    if (!stale) room -= std::min(room, next.bytes);
    deferred_bytes_ -= next.bytes;
    // The core rejects stale writes, so that their proposer retries them.
    if (!stale || !IsAppend(next.message)) due.push_back(std::move(next.message));
  }
  return due;
}

void FlowControl::OnUnreachable(raft::NodeId peer) {
  std::erase_if(deferred_, [this, peer](const Deferred& deferred) {
    const bool drop = deferred.message.from == peer && IsAppend(deferred.message);
    if (drop) deferred_bytes_ -= deferred.bytes;
    return drop;
  });
}

}  // namespace conclave::server
