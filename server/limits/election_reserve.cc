#include "server/limits/election_reserve.h"

#include <algorithm>
#include <utility>

#include "kvstore/mvcc/span_totals.h"

namespace conclave::server {
namespace {

// Bounds the lookups for one write, because a client may send rejected writes without end.
constexpr size_t kReserveLookupsMax = 2 * CandidateKey::kWriteKeysMax;

// An ordinary key stays the same when it moves to another lease.
bool IsSameKey(const CandidateKey& a, const CandidateKey& b) {
  return a.key == b.key && a.is_sequential == b.is_sequential &&
         (!a.is_sequential || a.lease == b.lease);
}

// Returns true if the store has more than `count` keys that `key` stands for.
bool StoresMoreThan(const CandidateKey& key, size_t count, kv::Store& store) {
  if (!key.is_sequential) {
    return count == 0 && store.spans().latest().Get(key.key, kv::Values::kMayOmit).has_value();
  }
  const std::vector<std::string> keys = store.lessor().Keys(key.lease, key.key, count + 1);
  return keys.size() > count && keys.back().starts_with(key.key);
}

}  // namespace

bool ElectionReserve::MakeSpace(const std::vector<CandidateKey>& keys, kv::Store& store) {
  if (keys.empty()) return false;
  const int64_t lease = keys.front().lease;
  const bool is_queued = std::ranges::any_of(
      keys, [](const CandidateKey& key) { return key.is_sequential || key.is_named_by_lease; });
  const size_t keys_max = is_queued ? kKeysMax : kOtherKeysMax;
  const auto has_lease = [lease](const Entry& entry) { return entry.key.lease == lease; };
  const auto has_expired = [&store](const Entry& entry) {
    return entry.key.lease != 0 && !store.lessor().Exists(entry.key.lease);
  };
  for (size_t lookups = 0;; ++lookups) {
    const auto of_lease = static_cast<size_t>(std::ranges::count_if(entries_, has_lease));
    const bool is_lease_full = of_lease + keys.size() > kKeysOfLeaseMax;
    if (!is_lease_full && entries_.size() + keys.size() <= keys_max) return true;
    if (lookups == kReserveLookupsMax) return false;
    const auto likely = is_lease_full ? std::ranges::find_if(entries_, has_lease)
                                      : std::ranges::find_if(entries_, has_expired);
    ForgetIfUnused(likely != entries_.end() ? likely : entries_.begin(), store);
  }
}

void ElectionReserve::ForgetIfUnused(std::vector<Entry>::iterator position, kv::Store& store) {
  Entry entry = std::move(*position);
  entries_.erase(position);
  // A lock that is taken again and again has an entry for each time, but only one key.
  const auto others = std::ranges::count_if(entries_, [&entry](const Entry& other) {
    return IsSameKey(other.key, entry.key) && other.write.expired();
  });
  if (entry.write.expired()) {
    if (!StoresMoreThan(entry.key, static_cast<size_t>(others), store)) return;
    if (!store.lessor().Exists(entry.key.lease)) entry.key.lease = 0;
  }
  entries_.push_back(std::move(entry));
}

void ElectionReserve::Add(const std::vector<CandidateKey>& keys,
                          const std::weak_ptr<const void>& write) {
  for (const CandidateKey& key : keys) entries_.push_back({key, write});
}

}  // namespace conclave::server
