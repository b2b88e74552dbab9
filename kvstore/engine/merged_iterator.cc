#include "kvstore/engine/merged_iterator.h"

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

constexpr size_t kNone = static_cast<size_t>(-1);
// So many deleted rows in a row become a span. A jump costs more in the tables than in a run.
constexpr uint64_t kRunStreakMin = 4;
constexpr uint64_t kTableStreakMin = 16;
constexpr uint64_t kStepsPerDeadRow = 16;
// A reader that must not wait leaves a longer walk to a thread that may. This takes about 3 ms.
constexpr uint64_t kDeadRowsWithoutWaiting = 32 << 10;

// Whether `a` comes before `b` in the direction of the iteration.
template <bool kForward>
bool Precedes(std::string_view a, std::string_view b) {
  ++engine_steps;
  return kForward ? a < b : b < a;
}

// A position in a run or in what lies below. It stops only at puts, so a delete costs nothing
// unless it hides a row. Before the first row is the largest number, and so past the last one too.
class Source {
 public:
  explicit Source(std::shared_ptr<const SortedRun> run) : run_(std::move(run)) {}
  explicit Source(std::unique_ptr<Iterator> below) : below_(std::move(below)) {}

  Iterator& below() { return *below_; }
  bool valid() const { return valid_; }
  std::string_view key() const { return key_; }  // if valid
  std::string_view value() const { return run_ != nullptr ? run_->value(row_) : below_->value(); }

  template <bool kForward>
  void Seek(std::string_view target) {
    if (run_ == nullptr) {
      kForward ? below_->Seek(target) : below_->SeekForPrev(target);
      LoadBelow();
    } else {
      skipped_ = RowFrom<kForward>(target);
      MoveTo<kForward>(skipped_);
    }
  }
  template <bool kForward>
  [[gnu::always_inline]] void Advance() {
    if (run_ == nullptr) {
      kForward ? below_->Next() : below_->Prev();
      LoadBelow();
    } else {
      const size_t next = kForward ? row_ + 1 : row_ - 1;
      if (skipped_ == row_) skipped_ = next;
      MoveTo<kForward>(next);
    }
  }

  // Returns the nearest key from `key` on that this run has skipped as deleted or hidden.
  // `key` must not be past the position, nor before the key of an earlier call.
  template <bool kForward>
  std::optional<std::string_view> SkippedFrom(std::string_view key) {
    const auto lags = [&] {
      return skipped_ != row_ && Precedes<kForward>(run_->key(skipped_), key);
    };
    if (lags()) {
      kForward ? ++skipped_ : --skipped_;
      if (lags()) skipped_ = RowFrom<kForward>(key);
    }
    return skipped_ == row_ ? std::nullopt : std::optional(run_->key(skipped_));
  }

  // Leaves a row that a newer run deletes. The tables jump over their spans by themselves.
  template <bool kForward>
  void SkipDeleted(const KnownSpans* known) {
    if (streak_++ == 0) streak_start_ = key_;
    const SpanList* const spans = run_ != nullptr && known != nullptr ? known->Of(run_) : nullptr;
    if (spans == nullptr) return Advance<kForward>();
    const DeadSpan* const span = kForward ? spans->Above(key_) : spans->Below(key_);
    if (span == nullptr) return Advance<kForward>();
    const std::optional<std::string>& end = kForward ? span->before : span->after;
    const size_t past_all = kForward ? run_->size() : kNone;
    MoveTo<kForward>(end ? RowFrom<kForward>(*end) : past_all);
  }

  // Records the hidden rows that lead up to the position as a span.
  void EndStreak(bool forward) {
    const uint64_t rows = std::exchange(streak_, 0);
    if (rows < (run_ != nullptr ? kRunStreakMin : kTableStreakMin)) return;
    DeadSpan span = {streak_start_, std::nullopt, rows * kStepsPerDeadRow};
    const bool wanted =
        found_.size() < DeadSpans::kAddedMax || span.steps >= DeadSpans::kCostlySteps;
    if (!wanted || !reliable_) return;
    if (valid_) span.before = key_;
    if (!forward) span.after.swap(span.before);
    found_.push_back(std::move(span));
  }

  // Ends the use of this source.
  void Publish(DeadSpans& spans, uint64_t flushes) {
    const uint64_t failed = spans.failed_scans();
    below_.reset();
    if (spans.failed_scans() == failed) spans.Add(run_, flushes, std::move(found_));
  }

 private:
  void LoadBelow() {
    valid_ = below_->Valid();
    if (valid_) {
      key_ = below_->key();
    } else if (CachedOnly::HasMissed()) {
      reliable_ = false;
    }
  }
  template <bool kForward>
  size_t RowFrom(std::string_view key) const {
    return kForward ? run_->LowerBound(key) : run_->UpperBound(key) - 1;
  }
  template <bool kForward>
  void MoveTo(size_t row) {
    row_ = kForward ? run_->NextPut(row) : run_->PreviousPut(row);
    valid_ = row_ < run_->size();
    if (valid_) key_ = run_->key(row_);
  }

  std::shared_ptr<const SortedRun> run_;
  std::unique_ptr<Iterator> below_;  // if there is no run_
  size_t row_ = 0;
  size_t skipped_ = 0;  // the rows from here up to row_ may hide rows of older sources
  bool valid_ = false;
  bool reliable_ = true;  // false after a miss, which looks like the end of the rows
  std::string_view key_;
  uint64_t streak_ = 0;  // deleted rows since the last live one
  std::string streak_start_;
  std::vector<DeadSpan> found_;
};

class MergedIterator : public Iterator {
 public:
  MergedIterator(WriteBuffer::Runs runs, std::unique_ptr<Iterator> below)
      : known_(std::move(runs.known)), dead_spans_(runs.dead_spans) {
    sources_.reserve(runs.size() + 1);
    for (std::shared_ptr<const SortedRun>& run : runs) sources_.emplace_back(std::move(run));
    sources_.emplace_back(std::move(below));
  }
  ~MergedIterator() override {
    if (dead_rows_ == 0 || dead_spans_ == nullptr) return;
    ReportScatteredRows();
    for (Source& source : sources_) {
      source.EndStreak(forward_);
      if (!CachedOnly::HasMissed()) source.Publish(*dead_spans_, known_->flushes);
    }
  }

  void SetBounds(std::string_view begin, std::string_view end) override {
    begin_ = begin;
    end_ = end;
    sources_.back().below().SetBounds(begin, end);
  }
  void Seek(std::string_view target) override { SeekAll<true>(target); }
  void SeekForPrev(std::string_view target) override { SeekAll<false>(target); }
  void Next() override {
    if (!forward_) Seek(std::string(key()));
    if (Valid()) Step<true>();
  }
  void Prev() override {
    if (forward_) SeekForPrev(std::string(key()));
    if (Valid()) Step<false>();
  }
  std::string_view value() const override { return sources_[current_].value(); }

 private:
  template <bool kForward>
  void SeekAll(std::string_view target) {
    for (Source& source : sources_) {
      source.EndStreak(forward_);
      source.Seek<kForward>(target);
    }
    forward_ = kForward;
    Settle<kForward>();
  }

  // Most steps stay within one source, and see that by one comparison.
  template <bool kForward>
  void Step() {
    ++live_rows_;
    Source& source = sources_[current_];
    source.Advance<kForward>();
    const bool leads = source.valid() && (!limit_ || Precedes<kForward>(source.key(), *limit_));
    leads ? StandOn(source.key()) : Settle<kForward>();
  }

  // Finds the nearest put that no newer run deletes.
  template <bool kForward>
  void Settle() {
    for (Pick<kForward>(); current_ != kNone; Pick<kForward>()) {
      Source& source = sources_[current_];
      if (!IsDeleted<kForward>(source.key())) {
        source.EndStreak(kForward);
        return StandOn(source.key());
      }
      const bool outside = kForward ? !end_.empty() && source.key() >= end_ : source.key() < begin_;
      if (outside || !CountDeadRow(source.key())) break;
      source.SkipDeleted<kForward>(known_.get());
    }
    StandNowhere();
  }

  // Finds the source with the nearest put. Older ones with the same key move past it.
  template <bool kForward>
  void Pick() {
    current_ = kNone;
    limit_.reset();
    for (size_t i = 0; i < sources_.size(); ++i) {  // newest first
      if (current_ != kNone && sources_[i].valid() &&
          sources_[i].key() == sources_[current_].key()) {
        sources_[i].Advance<kForward>();
      }
      if (!sources_[i].valid()) continue;
      if (current_ == kNone) {
        current_ = i;
      } else if (Precedes<kForward>(sources_[i].key(), sources_[current_].key())) {
        limit_ = sources_[std::exchange(current_, i)].key();
      } else {
        LimitTo<kForward>(sources_[i].key());
      }
    }
  }

  template <bool kForward>
  bool IsDeleted(std::string_view key) {
    for (size_t i = current_; i-- > 0;) {
      const std::optional<std::string_view> skipped = sources_[i].SkippedFrom<kForward>(key);
      if (skipped == key) return true;
      if (skipped) LimitTo<kForward>(*skipped);
    }
    return false;
  }

  template <bool kForward>
  void LimitTo(std::string_view key) {
    if (!limit_ || Precedes<kForward>(key, *limit_)) limit_ = key;
  }

  // Returns false, and records a miss, if this thread must not walk any further.
  bool CountDeadRow(std::string_view key) {
    if (++dead_rows_ % kSampleEvery != 0) return true;
    if (!sampled_.after || sampled_.after > key) sampled_.after = key;
    if (sampled_.before < key) sampled_.before = key;
    if (dead_rows_ < kDeadRowsWithoutWaiting || CachedOnly::Current() == nullptr) return true;
    CachedOnly::Current()->Miss();
    return false;
  }

  // Spans do not help against deleted rows that are scattered among live ones.
  void ReportScatteredRows() {
    if (dead_rows_ < 2 * kSampleEvery || dead_rows_ <= live_rows_) return;
    sampled_.steps = (dead_rows_ - live_rows_) * kStepsPerDeadRow;
    dead_spans_->ReportWaste(std::move(sampled_));
  }

  static constexpr uint64_t kSampleEvery = 128;

  const std::shared_ptr<const KnownSpans> known_;
  const std::shared_ptr<DeadSpans> dead_spans_;
  std::vector<Source> sources_;  // newest first
  bool forward_ = true;
  size_t current_ = kNone;
  std::optional<std::string_view> limit_;  // the nearest key at which another source matters
  std::string begin_;
  std::string end_;
  uint64_t live_rows_ = 0;
  uint64_t dead_rows_ = 0;
  DeadSpan sampled_;  // the approximate range of the dead rows
};

}  // namespace

std::unique_ptr<Iterator> MergeOver(WriteBuffer::Runs runs, std::unique_ptr<Iterator> below) {
  if (runs.empty()) return below;
  return std::make_unique<MergedIterator>(std::move(runs), std::move(below));
}

}  // namespace conclave::kv
