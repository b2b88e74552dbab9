#include "kvstore/engine/span_search.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kvstore/engine/table_iterator.h"

namespace conclave::kv {
namespace {

// Consecutive deletes are sampled at this distance. Readers find shorter spans cheaply.
constexpr size_t kSampledDeletes = 256;
// The sweeper therefore merges a span away after about 100,000 deletes. That bounds the first walk
// after a restart.
constexpr uint64_t kWastePerTombstone = 256;

std::vector<size_t> SampleDeletes(const SortedRun& run) {
  std::vector<size_t> rows;
  for (const SortedRun::Streak& streak : run.delete_streaks()) {
    for (size_t row = streak.begin; row + kSampledDeletes <= streak.end; row += kSampledDeletes) {
      rows.push_back(row);
    }
  }
  return rows;
}

// Returns true if `run` deletes the key. Tries `row` first, and sets it to the key's place.
bool Deletes(const SortedRun& run, std::string_view key, size_t& row) {
  if (row < run.size() && run.key(row) == key) return run.is_delete(row);
  row = run.LowerBound(key);
  return row < run.size() && run.key(row) == key && run.is_delete(row);
}

// Returns the span between the nearest rows around a delete that survive the flush.
DeadSpan SpanAround(Iterator& tables, const SortedRun& sealed, size_t deleted) {
  DeadSpan span;
  tables.SeekForPrev(sealed.key(deleted));
  for (size_t row = deleted; tables.Valid() && Deletes(sealed, tables.key(), row); --row) {
    tables.Prev();
  }
  if (tables.Valid()) span.after = tables.key();
  tables.Seek(sealed.key(deleted));
  for (size_t row = deleted; tables.Valid() && Deletes(sealed, tables.key(), row); ++row) {
    tables.Next();
  }
  if (tables.Valid()) span.before = tables.key();
  return span;
}

std::shared_ptr<const KnownSpans> WalkDeletes(Database database, const WriteBuffer& buffer,
                                              const std::shared_ptr<const SortedRun>& run) {
  WriteBuffer::Runs runs = buffer.View();
  const auto found = std::make_shared<DeadSpans>(runs.known->flushes);
  runs.dead_spans = found;
  runs.insert(runs.begin(), run);
  const LevelDbView view(std::move(runs), database);
  std::unique_ptr<Iterator> it = view.NewIterator();
  for (const size_t row : SampleDeletes(*run)) {
    if (it->Valid() && run->key(row) < it->key()) continue;
    it->Seek(run->key(row));
    if (!it->Valid()) break;
  }
  it.reset();  // adds its spans to `found`
  return found->Known();
}

}  // namespace

void FindSpansBeforeFlush(Database database, const WriteBuffer& buffer, const SortedRun& sealed,
                          std::string_view history_from) {
  const WriteBuffer::Runs runs = buffer.View();
  const SpanList& known = *runs.known->tables;
  std::vector<size_t> starts = SampleDeletes(sealed);
  // A span that loses the row at one of its ends must grow to the next row.
  for (const auto& span : known.spans()) {
    size_t row = 0;
    if (span->after && Deletes(sealed, *span->after, row)) starts.push_back(row);
    if (span->before && Deletes(sealed, *span->before, row)) starts.push_back(row);
  }
  if (starts.empty()) return;
  std::ranges::sort(starts);

  std::vector<DeadSpan> found;
  std::unique_ptr<Iterator> tables = NewTableIterator(database, nullptr, runs);
  size_t end = 0;  // of the last span
  for (const size_t start : starts) {
    if (start < end) continue;
    DeadSpan span = SpanAround(*tables, sealed, start);
    end = span.before ? sealed.LowerBound(*span.before) : sealed.size();
    uint64_t waste = 0;
    for (size_t row = span.after ? sealed.UpperBound(*span.after) : 0; row < end; ++row) {
      if (!sealed.is_delete(row)) continue;
      ++span.steps;
      if (history_from.empty() || sealed.key(row) < history_from) waste += kWastePerTombstone;
    }
    const std::string_view key = sealed.key(start);
    const bool extends = known.Above(key) != nullptr || known.Below(key) != nullptr;
    if (!extends && span.steps < kSampledDeletes / 4) continue;
    if (waste > 0) runs.dead_spans->ReportWaste({span.after, span.before, waste});
    found.push_back(std::move(span));
  }
  tables.reset();  // ends the process if the tables were corrupt
  runs.dead_spans->Add(nullptr, runs.known->flushes, std::move(found));
}

std::shared_ptr<const KnownSpans> FindSpansBeforeWrite(
    Database database, const WriteBuffer& buffer, const std::shared_ptr<const SortedRun>& run) {
  // A flush that ends during the walk invalidates the spans of the tables.
  constexpr int kAttempts = 3;
  for (int attempt = 1;; ++attempt) {
    std::shared_ptr<const KnownSpans> spans = WalkDeletes(database, buffer, run);
    if (attempt == kAttempts || spans->flushes == buffer.View().known->flushes) return spans;
  }
}

}  // namespace conclave::kv
