// Remembers stretches of deleted rows, so that iterators jump over them instead of stepping.
//
// A span belongs to one source of rows: the tables, or one run of the write buffer. It states that
// each row of that source between two keys is deleted or is hidden by a newer run. A later write
// cannot make this false, so writes do no bookkeeping. Only a flush adds rows to a source, and it
// splits the spans of the tables. Spans are a bounded cache in memory: losing one costs one walk.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvstore/engine/sorted_run.h"

namespace conclave::kv {

// The keys between `after` and `before`, both excluded. A missing key means no bound. In the
// tables both keys are rows that LevelDB still returns, because its iterator stops at no others.
struct DeadSpan {
  std::optional<std::string> after;
  std::optional<std::string> before;
  uint64_t steps = 0;  // the cost of walking through it (engine_steps.h)
};

// Disjoint spans in ascending order. Copies share the spans.
class SpanList {
 public:
  static constexpr size_t kSpansMax = 2048;
  static constexpr size_t kKeyBytesMax = 1 << 20;

  // Adds the span, joined with the spans that overlap it. When the list exceeds a limit, the
  // cheaper half of the spans is dropped.
  void Add(DeadSpan span);
  // Removes the spans that overlap `span`. Returns their union with it, with the sum of the steps.
  DeadSpan Extract(DeadSpan span);

  // Returns the first span that ends above `key`, or null.
  const DeadSpan* FirstEndingAbove(std::string_view key) const;
  // Returns the span that covers the keys just above `key`, or null.
  const DeadSpan* Above(std::string_view key) const;
  // Returns the span that covers the keys just below `key`, or null.
  const DeadSpan* Below(std::string_view key) const;

  // Returns the spans that remain true after the puts of `flushed` are added to their source.
  SpanList SplitBy(const SortedRun& flushed) const;

  const std::vector<std::shared_ptr<const DeadSpan>>& spans() const { return spans_; }

 private:
  size_t IndexEndingAbove(std::string_view key) const;
  void AddParts(const DeadSpan& span, const SortedRun& flushed);
  void DropCheaperHalf();

  std::vector<std::shared_ptr<const DeadSpan>> spans_;
  size_t key_bytes_ = 0;
};

// The spans of all sources at one moment. They hold for a reader that takes its runs then.
struct KnownSpans {
  struct OfRun {
    std::weak_ptr<const SortedRun> run;
    std::shared_ptr<const SpanList> spans;
  };
  // Returns the spans of the run, or null.
  const SpanList* Of(const std::shared_ptr<const SortedRun>& run) const;

  uint64_t flushes = 0;  // identifies the content of the tables
  std::shared_ptr<const SpanList> tables = std::make_shared<const SpanList>();
  std::vector<OfRun> runs = {};
};

// The current spans of one engine. Any thread.
class DeadSpans {
 public:
  // An iterator adds at most this many cheap spans to a source, which bounds the work of Add.
  static constexpr size_t kAddedMax = 256;
  // A span of this many steps is not cheap.
  static constexpr uint64_t kCostlySteps = 8192;

  // Starts without spans, after so many flushes.
  explicit DeadSpans(uint64_t flushes = 0);
  // For a view, which cannot use the spans that later readers add to `parent`. Starts with `known`,
  // and passes the spans and the waste that the view's iterators find on to `parent`.
  DeadSpans(std::shared_ptr<const KnownSpans> known, std::shared_ptr<DeadSpans> parent)
      : parent_(std::move(parent)), known_(std::move(known)) {}

  std::shared_ptr<const KnownSpans> Known() const;
  // Adds spans of `run`, or of the tables if it is null. `flushes` is that of the reader's
  // KnownSpans. Spans of the tables are ignored if a flush has ended since.
  void Add(const std::shared_ptr<const SortedRun>& run, uint64_t flushes,
           std::vector<DeadSpan> spans);
  // Adds all spans of `found`, as Add does.
  void AddAll(const KnownSpans& found);
  // Replaces the spans of the tables at the end of a flush.
  void OnFlushed(SpanList tables);
  // Forgets the spans of the tables that overlap `range` and have not changed since `old`.
  void Forget(const DeadSpan& range, const SpanList& old);

  // Counts an iterator over the tables that ended after skipping unreadable rows. Those rows are
  // not dead, so its user must add no spans.
  void CountFailedScan() { ++failed_scans_; }
  uint64_t failed_scans() const { return failed_scans_; }

  // Sets the receiver of ReportWaste. Call it before the first read.
  void SetWasteHandler(std::function<void(DeadSpan)> handler) { on_waste_ = std::move(handler); }
  // Reports that deleted rows in `range`, which may also have live rows, cost `range.steps`.
  void ReportWaste(DeadSpan range) const {
    if (parent_ != nullptr) return parent_->ReportWaste(std::move(range));
    if (on_waste_) on_waste_(std::move(range));
  }

 private:
  const std::shared_ptr<DeadSpans> parent_;
  std::function<void(DeadSpan)> on_waste_;
  std::atomic<uint64_t> failed_scans_ = 0;
  mutable std::mutex mutex_;
  std::shared_ptr<const KnownSpans> known_;
};

}  // namespace conclave::kv
