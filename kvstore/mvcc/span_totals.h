// Running totals of the live keys in a few spans, which may overlap. A span is counted from
// KeyTotals when it is first needed, and then follows each change. Nothing is stored or replicated,
// so each member can have other spans. Part of the store, on the main event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/mvcc/key_totals.h"
#include "kvstore/mvcc/latest.h"

namespace conclave::kv {

struct KeySpace;

class SpanTotals {
 public:
  struct Span {
    std::string begin;
    std::string end;  // exclusive; empty if there is no upper bound
  };

  // Continues with `keys`, which must outlive the next call, and counts all spans again. Call it
  // whenever keys have changed without a call of Change.
  void Attach(KeySpace* keys);
  // Replaces the spans. They are numbered in this order.
  void SetSpans(std::vector<Span> spans);

  // Returns the numbers of the spans that contain `key`.
  std::span<const uint32_t> Containing(std::string_view key) const;
  // Returns the totals of a span. The first call reads the two buckets at its edges, and may block.
  Totals Of(size_t span);
  // Returns the present keys.
  const Latest& latest() const;

  // Adds the change of one key to its spans.
  void Change(std::string_view key, const Totals& by);

 private:
  KeySpace* keys_ = nullptr;
  std::vector<Span> spans_;
  std::vector<std::optional<Totals>> totals_;
  // All begins and ends, sorted. containing_[i] has the spans of the keys just below bounds_[i].
  std::vector<std::string> bounds_;
  std::vector<std::vector<uint32_t>> containing_ = {{}};
};

}  // namespace conclave::kv
