#include "server/api/leases/lease_limit.h"

#include <fmt/format.h>

#include <string>

#include "base/text.h"
#include "kvstore/errors.h"
#include "kvstore/tree/tree.h"
#include "server/stages/delete_size.h"

namespace conclave::server {
namespace {

// Returns the memory for the keys that `request` puts on `lease` and that are not on it yet.
uint64_t MemoryOfNewKeys(const kv::Lessor& lessor, const kv::RequestKeys& request, int64_t lease) {
  kv::LeaseSize added;
  for (const kv::UsedKeys& used : request.uses) {
    if (used.lease != lease) continue;
    const std::vector<std::string> next = lessor.Keys(lease, used.span.begin, 1);
    if (next.empty() || next.front() != used.span.begin)
      added += kv::LeaseSize::Of(used.span.begin);
  }
  return RevokeMemory(added);
}

}  // namespace

std::vector<LeaseLimit::LargeLease> LeaseLimit::LargeLeases(Node& node) {
  const uint64_t limit = node.options().space.delete_memory_bytes;
  const auto is_large = [limit](const kv::LeaseSize& size) {
    return RevokeMemory(size) >= limit - limit / 5;
  };
  const kv::tree::Tree& tree = node.store().tree();
  std::vector<LargeLease> leases;
  for (const auto& [id, size] : node.store().lessor().SizesIf(is_large)) {
    // A ZooKeeper session ends in small steps.
    if (tree.enabled() && tree.NewSource(/*may_wait=*/true).Session(id)) continue;
    const uint64_t percent = (100 * RevokeMemory(size) - 1) / limit + 1;
    leases.push_back({id, size.keys, static_cast<int64_t>(percent)});
  }
  return leases;
}

absl::Status LeaseLimit::Admit(const CallRef& call, const kv::RequestKeys& request) {
  std::map<int64_t, uint64_t> added;
  for (const kv::UsedKeys& used : request.uses) {
    if (used.lease != 0) added[used.lease] += RevokeMemory(kv::LeaseSize::Of(used.span.begin));
  }
  ForgetFinished();
  const kv::Lessor& lessor = node_->store().lessor();
  const uint64_t limit = node_->options().space.delete_memory_bytes;
  const raft::Configuration& members = node_->core().configuration();
  for (auto [lease, memory] : added) {
    const kv::LeaseSize size = lessor.SizeOf(lease);
    const uint64_t used = RevokeMemory(size);
    // Each of the other members may have admitted as much.
    const auto found = unfinished_memory_.find(lease);
    const uint64_t unfinished = (found == unfinished_memory_.end() ? 0 : found->second) *
                                (members.voters.size() + members.learners.size());
    if (used + unfinished + memory > limit) memory = MemoryOfNewKeys(lessor, request, lease);
    if (memory == 0) continue;
    if (used + memory > limit) {
      return absl::InvalidArgumentError(fmt::format(
          "{}: lease {:016x} has {} keys, and revoking more would take over half of this member's "
          "memory; attach further keys to another lease",
          MessageOf(kv::ErrRequestTooLarge()), lease, size.keys));
    }
    if (used + unfinished + memory > limit) return kv::ErrTooManyRequests();
    unfinished_.push_back({call, lease, memory});
    unfinished_memory_[lease] += memory;
  }
  return absl::OkStatus();
}

// Writes finish in about the order of their admission, and all within the request timeout.
void LeaseLimit::ForgetFinished() {
  for (; !unfinished_.empty(); unfinished_.pop_front()) {
    const Unfinished& oldest = unfinished_.front();
    if (const CallRef call = oldest.call.lock(); call != nullptr && call->open()) return;
    unfinished_memory_[oldest.lease] -= oldest.memory;
    if (unfinished_memory_[oldest.lease] == 0) {
      unfinished_memory_.erase(oldest.lease);
    }
  }
}

}  // namespace conclave::server
