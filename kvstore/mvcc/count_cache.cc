#include "kvstore/mvcc/count_cache.h"

#include <cstddef>
#include <string_view>

namespace conclave::kv {
namespace {

constexpr size_t kCachedCountsMax = 512;
constexpr size_t kCachedKeyBytesMax = 4096;

std::string_view EndOrEmpty(const KeySpan& span) { return span.unbounded ? "" : span.end; }

}  // namespace

std::optional<CountCache::Count> CountCache::Nearest(const KeySpan& span, int64_t revision) const {
  const std::lock_guard lock(mutex_);
  const Count* before = nullptr;
  const Count* after = nullptr;
  for (const Entry& entry : entries_) {
    if (entry.revision != revision || entry.end != EndOrEmpty(span)) continue;
    const Count& count = entry.count;
    if (count.begin <= span.begin) {
      if (before == nullptr || count.begin > before->begin) before = &count;
    } else if (after == nullptr || count.begin < after->begin) {
      after = &count;
    }
  }
  if (before != nullptr) return *before;
  if (after != nullptr) return *after;
  return std::nullopt;
}

void CountCache::Add(const KeySpan& span, int64_t revision, int64_t keys) {
  if (span.begin.size() + span.end.size() > kCachedKeyBytesMax) return;
  const std::lock_guard lock(mutex_);
  if (entries_.size() == kCachedCountsMax) entries_.pop_front();
  entries_.push_back({revision, std::string(EndOrEmpty(span)), {std::string(span.begin), keys}});
}

}  // namespace conclave::kv
