#include "kvstore/auth/key_set.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace conclave::kv {
namespace {

// The smallest key after this one.
std::string After(std::string_view key) {
  std::string next(key);
  next.push_back('\0');
  return next;
}

}  // namespace

void KeySet::Add(std::string_view key, std::string_view range_end) {
  const KeySpan span = KeySpan::Of(key, range_end);
  Interval added{.begin = std::string(key),
                 .end = span.single ? After(key) : std::string(span.end),
                 .unbounded = span.unbounded};
  if (!added.unbounded && added.end <= added.begin) return;
  // Those that it touches become part of it.
  auto first = std::find_if(intervals_.begin(), intervals_.end(),
                            [&](const Interval& each) { return each.Reaches(added.begin); });
  auto last = first;
  for (; last != intervals_.end() && added.Reaches(last->begin); ++last) {
    added.begin = std::min(added.begin, last->begin);
    added.unbounded |= last->unbounded;
    added.end = std::max(added.end, last->end);
  }
  intervals_.insert(intervals_.erase(first, last), std::move(added));
}

bool KeySet::Covers(const KeySpan& span) const {
  const bool single = span.single || (!span.unbounded && span.end <= span.begin);
  const std::optional<std::string_view> missing = FirstMissingFrom(span.begin);
  if (!missing) return true;
  if (span.unbounded) return false;
  return single ? *missing > span.begin : *missing >= span.end;
}

std::optional<std::string_view> KeySet::FirstMissingFrom(std::string_view key) const {
  const auto after = std::ranges::upper_bound(intervals_, key, std::less<>(), &Interval::begin);
  if (after == intervals_.begin()) return key;
  const Interval& interval = *std::prev(after);
  if (interval.unbounded) return std::nullopt;
  return std::max<std::string_view>(key, interval.end);
}

}  // namespace conclave::kv
