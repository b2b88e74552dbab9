#include "kvstore/engine/table_iterator.h"

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kvstore/engine/cached_only.h"
#include "kvstore/engine/dead_spans.h"
#include "kvstore/engine/engine_steps.h"

namespace conclave::kv {
namespace {

// A jump costs a seek, so a span must save more than this.
constexpr uint64_t kSpanStepsMin = 256;
// A scan that needs more steps for each row, on average, wastes the rest on dead rows.
constexpr uint64_t kStepsPerLiveRow = 24;
// A single long walk stalls a request and recurs after each restart, so it counts this many times.
constexpr uint64_t kStallFactor = 32;

class CountingComparator : public leveldb::Comparator {
 public:
  int Compare(const leveldb::Slice& a, const leveldb::Slice& b) const override {
    ++engine_steps;
    return a.compare(b);
  }
  const char* Name() const override { return leveldb::BytewiseComparator()->Name(); }
  void FindShortestSeparator(std::string* start, const leveldb::Slice& limit) const override {
    leveldb::BytewiseComparator()->FindShortestSeparator(start, limit);
  }
  void FindShortSuccessor(std::string* key) const override {
    leveldb::BytewiseComparator()->FindShortSuccessor(key);
  }
};

// LevelDB compares nothing while it skips the tombstones of a single table. Only the blocks that it
// enters reveal that work.
class CountingCache : public leveldb::Cache {
 public:
  explicit CountingCache(size_t bytes) : cache_(leveldb::NewLRUCache(bytes)) {}

  Handle* Lookup(const leveldb::Slice& key) override {
    engine_steps += kStepsPerBlock;
    return cache_->Lookup(key);
  }
  Handle* Insert(const leveldb::Slice& key, void* value, size_t charge,
                 void (*deleter)(const leveldb::Slice&, void*)) override {
    return cache_->Insert(key, value, charge, deleter);
  }
  void Release(Handle* handle) override { cache_->Release(handle); }
  void* Value(Handle* handle) override { return cache_->Value(handle); }
  void Erase(const leveldb::Slice& key) override { cache_->Erase(key); }
  uint64_t NewId() override { return cache_->NewId(); }
  size_t TotalCharge() const override { return cache_->TotalCharge(); }

 private:
  const std::unique_ptr<leveldb::Cache> cache_;
};

class TableIterator : public Iterator {
 public:
  TableIterator(Database database, TableState* state, const WriteBuffer::Runs& above)
      : database_(database),
        it_(state != nullptr ? state->NewIterator().release() : database.db->NewIterator({})),
        dead_spans_(above.dead_spans),
        flushes_(above.known ? above.known->flushes : 0),
        spans_(above.known ? above.known->tables : std::make_shared<const SpanList>()) {}

  // LevelDB skips a block that it cannot read, or ends there, and only the status shows it.
  ~TableIterator() override {
    if (CachedOnly::HasMissed()) return;
    database_.OrDie(it_->status(), "scan");
    EndScan();
    if (dead_spans_ == nullptr) return;
    if (!it_->status().ok()) dead_spans_->CountFailedScan();
    dead_spans_->Add(nullptr, flushes_, std::move(found_));
  }

  // Only seeks use the bounds. After a step, the merged iterator takes an invalid position for the
  // end of all rows.
  void SetBounds(std::string_view begin, std::string_view end) override {
    if (spans_->spans().empty()) return;
    begin_ = begin;
    end_ = end;
  }

  void Seek(std::string_view target) override {
    EndScan();
    ahead_.reset();
    if (const DeadSpan* const span = spans_->Below(target)) {
      return !end_.empty() && span->before >= end_ ? StandNowhere() : JumpToEnd(*span);
    }
    if (const uint64_t excess = MeasuredSeek(target); excess > 0) {
      // The span must reach back to a live row, or a seek to a lower key would walk through it.
      const std::optional<std::string> found = Position();
      StepBack();
      Remember({Position(), found, excess});
      if (!found) return StandNowhere();
      it_->Seek(*found);
    }
    Load();
  }

  void SeekForPrev(std::string_view target) override {
    EndScan();
    ahead_.reset();
    const DeadSpan* const span = spans_->Above(target);
    if (span == nullptr) return SeekAtOrBelow(target);
    span->after < begin_ ? StandNowhere() : JumpToStart(*span);
  }

  void Next() override {
    const uint64_t start = BeginStep();
    if (const DeadSpan* const span = SpanAhead()) {
      JumpToEnd(*span);
    } else {
      it_->Next();
      const uint64_t steps = engine_steps - start;
      if (steps > kSpanStepsMin) Remember({previous_, Position(), steps});
      Load();
    }
    scan_steps_ += engine_steps - start;
  }

  void Prev() override {
    const uint64_t start = BeginStep();
    ahead_.reset();
    if (const DeadSpan* const span = spans_->Below(previous_)) {
      JumpToStart(*span);
    } else {
      it_->Prev();
      const uint64_t steps = engine_steps - start;
      if (ExceedsSeek(steps)) Remember({Position(), previous_, steps});
      Load();
    }
    scan_steps_ += engine_steps - start;
  }

  std::string_view value() const override { return FromSlice(it_->value()); }

 private:
  void Load() {
    database_.env->Drain();
    it_->Valid() && !CachedOnly::HasMissed() ? StandOn(FromSlice(it_->key())) : StandNowhere();
  }
  std::optional<std::string> Position() const {
    return it_->Valid() ? std::optional(it_->key().ToString()) : std::nullopt;
  }
  void StepBack() { it_->Valid() ? it_->Prev() : it_->SeekToLast(); }

  // Returns the span that follows the current key, or null. Usually takes one comparison.
  const DeadSpan* SpanAhead() {
    if (ahead_ && (*ahead_ == nullptr || (*ahead_)->after > key())) return nullptr;
    ahead_ = spans_->FirstEndingAbove(key());
    return *ahead_ != nullptr && (*ahead_)->after <= key() ? *ahead_ : nullptr;
  }

  // A flush may have deleted the row at either end of a span. The span then grows.
  void JumpToEnd(const DeadSpan& span) {
    if (!span.before) return StandNowhere();
    const uint64_t excess = MeasuredSeek(*span.before);
    if (excess > 0) Remember({span.after, Position(), excess});
    Load();
  }
  void JumpToStart(const DeadSpan& span) {
    span.after ? SeekAtOrBelow(*span.after) : StandNowhere();
  }

  void SeekAtOrBelow(std::string_view target) {
    const uint64_t excess = MeasuredSeek(target);
    if (std::optional<std::string> above = Position(); above != target) {
      const uint64_t start = engine_steps;
      StepBack();
      const uint64_t steps = engine_steps - start;
      if (excess > 0 || ExceedsSeek(steps)) Remember({Position(), std::move(above), steps});
    }
    Load();
  }

  bool ExceedsSeek(uint64_t steps) const {
    return dead_spans_ != nullptr && steps > database_.readers->seek_steps + kSpanStepsMin;
  }

  // Seeks, and returns the steps spent on dead rows if they are worth a span, otherwise 0. The cost
  // of a plain seek depends on the tables, so a second seek to the found row measures it.
  uint64_t MeasuredSeek(std::string_view target) {
    const uint64_t start = engine_steps;
    it_->Seek(ToSlice(target));
    const uint64_t steps = engine_steps - start;
    if (!ExceedsSeek(steps) || CachedOnly::HasMissed()) return 0;
    if (const std::optional<std::string> found = Position()) {
      it_->Seek(*found);
      database_.readers->seek_steps = engine_steps - start - steps;
    }
    return ExceedsSeek(steps) ? steps : 0;
  }

  // Invalidates pointers into spans_.
  void Remember(DeadSpan span) {
    if (dead_spans_ == nullptr || CachedOnly::HasMissed() || !it_->status().ok()) return;
    if (span.steps < DeadSpans::kCostlySteps) {
      if (found_.size() < DeadSpans::kAddedMax) found_.push_back(std::move(span));
      return;
    }
    dead_spans_->Add(nullptr, flushes_, {span});
    dead_spans_->ReportWaste({span.after, span.before, kStallFactor * span.steps});
    // This iterator may come here again.
    auto spans = std::make_shared<SpanList>(*spans_);
    spans->Add(std::move(span));
    spans_ = std::move(spans);
    ahead_.reset();
  }

  uint64_t BeginStep() {
    previous_ = key();
    if (scan_rows_++ == 0) scan_start_ = previous_;
    return ++engine_steps;
  }

  // Reports dead rows that are scattered among live ones, where spans do not help.
  void EndScan() {
    const uint64_t allowed = 4 * kSpanStepsMin + kStepsPerLiveRow * std::exchange(scan_rows_, 0);
    const uint64_t steps = std::exchange(scan_steps_, 0);
    if (steps <= allowed || dead_spans_ == nullptr) return;
    if (previous_ < scan_start_) previous_.swap(scan_start_);
    dead_spans_->ReportWaste({scan_start_, previous_, steps - allowed});
  }

  const Database database_;
  const std::unique_ptr<leveldb::Iterator> it_;
  const std::shared_ptr<DeadSpans> dead_spans_;  // null: nothing is recorded
  const uint64_t flushes_;
  std::shared_ptr<const SpanList> spans_;
  std::optional<const DeadSpan*> ahead_;  // the next span of a forward scan, once looked up
  std::vector<DeadSpan> found_;
  std::string begin_;
  std::string end_;
  std::string previous_;  // the key before the last step
  // Since the last seek.
  std::string scan_start_;
  uint64_t scan_rows_ = 0;
  uint64_t scan_steps_ = 0;
};

}  // namespace

std::unique_ptr<const leveldb::Comparator> NewCountingComparator() {
  return std::make_unique<CountingComparator>();
}

std::unique_ptr<leveldb::Cache> NewCountingCache(size_t bytes) {
  return std::make_unique<CountingCache>(bytes);
}

std::unique_ptr<Iterator> NewTableIterator(Database database, TableState* state,
                                           const WriteBuffer::Runs& above) {
  return std::make_unique<TableIterator>(database, state, above);
}

}  // namespace conclave::kv
