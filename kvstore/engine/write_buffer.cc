#include "kvstore/engine/write_buffer.h"

#include <utility>

#include "base/check.h"

namespace conclave::kv {
namespace {

// A run joins the one before it unless that has more than twice its rows: there are about as many
// runs as their number of rows has binary digits.
constexpr size_t kMergeUpTo = 2;
// Larger ones are left to the flush: the writer is not to stop for the time that a merge of them
// would take.
constexpr size_t kMergedRowsMax = 16 << 10;

bool ShouldMerge(const SortedRun& newer, const SortedRun& older) {
  return older.size() <= kMergeUpTo * newer.size() && older.size() + newer.size() <= kMergedRowsMax;
}

}  // namespace

void WriteBuffer::Add(WriteBatch batch, size_t discount) {
  const size_t bytes = batch.size_bytes();
  Add(std::make_shared<const SortedRun>(std::move(batch)), bytes, discount);
}

void WriteBuffer::Add(std::shared_ptr<const SortedRun> run, size_t bytes, size_t discount) {
  std::lock_guard lock(mutex_);
  open_bytes_ += bytes;
  open_discount_ += discount;
  open_keys_.Add(*run);
  size_t merged = 0;
  for (; merged < open_.size() && ShouldMerge(*run, *open_[merged]); ++merged) {
    run = std::make_shared<const SortedRun>(*run, *open_[merged]);
  }
  open_.erase(open_.begin(), open_.begin() + static_cast<ptrdiff_t>(merged));
  open_.insert(open_.begin(), std::move(run));
}

bool WriteBuffer::Seal() {
  std::lock_guard lock(mutex_);
  CHECK_MSG(sealed_.empty(), "a write buffer sealed before the last one was flushed");
  if (open_.empty()) return false;
  sealed_ = std::exchange(open_, {});
  sealed_keys_ = std::exchange(open_keys_, {});
  sealed_bytes_ = std::exchange(open_bytes_, 0);
  open_discount_ = 0;
  return true;
}

std::shared_ptr<const SortedRun> WriteBuffer::Sealed() {
  std::unique_lock lock(mutex_);
  RunList runs = sealed_;
  lock.unlock();
  CHECK(!runs.empty());
  // The smallest neighbours first, so that a huge run is copied at most twice.
  while (runs.size() > 1) {
    auto best = runs.begin();
    for (auto it = runs.begin(); it + 1 != runs.end(); ++it) {
      if (it[0]->size() + it[1]->size() < best[0]->size() + best[1]->size()) best = it;
    }
    best[0] = std::make_shared<const SortedRun>(*best[0], *best[1]);
    runs.erase(best + 1);
  }
  std::shared_ptr<const SortedRun> all = runs.front();
  lock.lock();
  sealed_.swap(runs);
  lock.unlock();  // before the replaced runs are freed
  return all;
}

void WriteBuffer::DropSealed() {
  const std::shared_ptr<const SortedRun> dropped = Sealed();  // freed without the lock
  SpanList spans = dead_spans_->Known()->tables->SplitBy(*dropped);
  std::lock_guard lock(mutex_);
  // Under the same lock, because the old spans hold only for readers that have the sealed run.
  dead_spans_->OnFlushed(std::move(spans));
  sealed_.clear();
  sealed_keys_ = {};
  sealed_bytes_ = 0;
}

size_t WriteBuffer::open_bytes() const {
  std::lock_guard lock(mutex_);
  return open_bytes_ - open_discount_;
}

size_t WriteBuffer::size_bytes() const {
  std::lock_guard lock(mutex_);
  return open_bytes_ + sealed_bytes_;
}

WriteBuffer::Found WriteBuffer::Get(std::string_view key, std::string* value) const {
  std::lock_guard lock(mutex_);
  std::string_view bytes;
  Found found = open_keys_.MayHave(key) ? FindIn(open_, key, &bytes) : Found::kNothing;
  if (found == Found::kNothing && sealed_keys_.MayHave(key)) found = FindIn(sealed_, key, &bytes);
  if (found == Found::kValue) value->assign(bytes);
  return found;
}

WriteBuffer::Runs WriteBuffer::View() const {
  std::lock_guard lock(mutex_);
  Runs runs = {open_, dead_spans_->Known(), dead_spans_};
  runs.insert(runs.end(), sealed_.begin(), sealed_.end());
  return runs;
}

WriteBuffer::Found FindIn(const WriteBuffer::RunList& runs, std::string_view key,
                          std::string_view* value) {
  for (const std::shared_ptr<const SortedRun>& run : runs) {
    if (!run->MayHave(key)) continue;
    const size_t row = run->LowerBound(key);
    if (row == run->size() || run->key(row) != key) continue;
    if (run->is_delete(row)) return WriteBuffer::Found::kDelete;
    *value = run->value(row);
    return WriteBuffer::Found::kValue;
  }
  return WriteBuffer::Found::kNothing;
}

}  // namespace conclave::kv
