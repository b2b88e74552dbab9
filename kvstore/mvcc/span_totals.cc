#include "kvstore/mvcc/span_totals.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/check.h"
#include "kvstore/engine/cached_only.h"
#include "kvstore/kv_encoding.h"
#include "kvstore/mvcc/key_space.h"

namespace conclave::kv {
namespace {

KeySpan ViewOfSpan(const SpanTotals::Span& span) {
  return {.begin = span.begin, .end = span.end, .unbounded = span.end.empty()};
}

}  // namespace

void SpanTotals::Attach(KeySpace* keys) {
  keys_ = keys;
  keys_->spans = spans_.empty() ? nullptr : this;
  totals_.assign(spans_.size(), std::nullopt);
}

void SpanTotals::SetSpans(std::vector<Span> spans) {
  spans_ = std::move(spans);
  bounds_.clear();
  for (const Span& span : spans_) {
    bounds_.push_back(span.begin);
    if (!span.end.empty()) bounds_.push_back(span.end);
  }
  std::ranges::sort(bounds_);
  bounds_.erase(std::ranges::unique(bounds_).begin(), bounds_.end());
  containing_.assign(bounds_.size() + 1, {});
  for (uint32_t number = 0; number < spans_.size(); ++number) {
    const KeySpan span = ViewOfSpan(spans_[number]);
    auto bound = std::ranges::lower_bound(bounds_, spans_[number].begin);
    for (; bound != bounds_.end() && !span.IsPast(*bound); ++bound) {
      containing_[static_cast<size_t>(bound - bounds_.begin()) + 1].push_back(number);
    }
  }
  Attach(keys_);
}

std::span<const uint32_t> SpanTotals::Containing(std::string_view key) const {
  const auto above = std::upper_bound(bounds_.begin(), bounds_.end(), key, std::less<>());
  return containing_[static_cast<size_t>(above - bounds_.begin())];
}

Totals SpanTotals::Of(size_t span) {
  std::optional<Totals>& totals = totals_[span];
  if (totals) return *totals;
  CHECK_MSG(CachedOnly::Current() == nullptr, "a count that may miss keys");
  const KeyTotals::Parts parts = keys_->totals.PartsOf(ViewOfSpan(spans_[span]));
  Totals counted = parts.known;
  for (const KeyTotals::Parts::Edge& edge : parts.edges) {
    latest().Scan(edge.span(), Values::kMayOmit,
                  [&counted](std::string_view key, const RecordView& record) {
                    counted += {1, static_cast<int64_t>(ListedBytes(key, record))};
                    return true;
                  });
  }
  totals = counted;
  return counted;
}

const Latest& SpanTotals::latest() const { return keys_->latest; }

void SpanTotals::Change(std::string_view key, const Totals& by) {
  for (const uint32_t span : Containing(key)) {
    if (std::optional<Totals>& totals = totals_[span]) *totals += by;
  }
}

}  // namespace conclave::kv
