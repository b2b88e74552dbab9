#include "kvstore/mvcc/record_cache.h"

#include <array>
#include <utility>

#include "absl/hash/hash.h"
#include "base/check.h"
#include "base/probe.h"

namespace conclave::kv {
namespace {

constexpr size_t kEntryBytes = 96;  // slot, place in the table, what malloc adds
constexpr size_t kShareMax = 8;     // no entry takes more than one in so many of all bytes

}  // namespace

size_t RecordCache::BytesOf(const Entry& entry) { return kEntryBytes + entry.bytes.capacity(); }

// In place where it fits, as a record of another version of the key does most of the time.
void RecordCache::Set(Entry& entry, std::string_view key, std::optional<std::string_view> record) {
  const size_t size = key.size() + (record ? record->size() : 0);
  if (size > entry.bytes.capacity() || size < entry.bytes.capacity() / 2) {
    entry.bytes = std::string();
    entry.bytes.reserve(size);
  }
  entry.bytes.assign(key);
  if (record) entry.bytes.append(*record);
  entry.key_size = static_cast<uint32_t>(key.size());
  entry.has_record = record.has_value();
}

uint64_t RecordCache::HashOf(std::string_view key) const { return absl::HashOf(key) & hash_mask_; }

bool RecordCache::Find(std::string_view key, std::optional<std::string_view>& record) {
  const auto it = slots_.find(HashOf(key));
  if (it == slots_.end()) return false;
  Entry& entry = entries_[it->second];
  if (entry.key() != key) return false;
  entry.used = true;
  record = entry.has_record ? std::optional(entry.record()) : std::nullopt;
  return true;
}

void RecordCache::Prefetch(std::span<const std::string_view> keys) const {
  CHECK(keys.size() <= kPrefetchMax);
  std::array<uint64_t, kPrefetchMax> hashes;
  for (size_t i = 0; i < keys.size(); ++i) {
    hashes[i] = HashOf(keys[i]);
    slots_.prefetch(hashes[i]);
  }
  std::array<const Entry*, kPrefetchMax> found;
  size_t count = 0;
  for (size_t i = 0; i < keys.size(); ++i) {
    const auto it = slots_.find(hashes[i]);
    if (it == slots_.end()) continue;
    found[count] = &entries_[it->second];
    __builtin_prefetch(found[count++]);
  }
  for (size_t i = 0; i < count; ++i) __builtin_prefetch(found[i]->bytes.data());
}

void RecordCache::Put(std::string_view key, std::optional<std::string_view> record) {
  const size_t bytes = kEntryBytes + key.size() + (record ? record->size() : 0);
  const bool too_large = bytes > bytes_max_ / kShareMax;
  const uint64_t hash = HashOf(key);
  if (const auto it = slots_.find(hash); it != slots_.end()) {
    if (too_large) return Forget(it->second);
    Entry& entry = entries_[it->second];
    bytes_ -= BytesOf(entry);
    Set(entry, key, record);
    bytes_ += BytesOf(entry);
    return MakeRoom(0);
  }
  if (too_large) return;
  MakeRoom(bytes);
  const uint32_t slot = FreeSlot();
  Entry& entry = entries_[slot];
  Set(entry, key, record);
  entry.hash = hash;
  entry.live = true;
  entry.used = false;
  bytes_ += BytesOf(entry);
  slots_.emplace(hash, slot);
  MakeRoom(0);  // a string may take more than it was asked to
}

void RecordCache::Clear() {
  entries_.clear();
  slots_.clear();
  free_.clear();
  bytes_ = 0;
  hand_ = 0;
}

void RecordCache::MakeRoom(size_t bytes) {
  // Ends: whatever is live is passed over once at most.
  while (bytes_ + bytes > bytes_max_) {
    Entry& entry = entries_[hand_];
    if (entry.live && !std::exchange(entry.used, false)) {
      SIM_REACHED("kv.record_cache.evicted");
      Forget(hand_);
    }
    hand_ = (hand_ + 1) % static_cast<uint32_t>(entries_.size());
  }
}

void RecordCache::Forget(uint32_t slot) {
  Entry& entry = entries_[slot];
  slots_.erase(entry.hash);
  bytes_ -= BytesOf(entry);
  entry = Entry();
  free_.push_back(slot);
}

uint32_t RecordCache::FreeSlot() {
  if (free_.empty()) {
    entries_.emplace_back();
    return static_cast<uint32_t>(entries_.size() - 1);
  }
  const uint32_t slot = free_.back();
  free_.pop_back();
  return slot;
}

}  // namespace conclave::kv
