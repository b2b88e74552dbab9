#include "kvstore/mvcc/space_survey.h"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "base/coding.h"
#include "kvstore/mvcc/kept_bytes.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/mvcc/past.h"
#include "kvstore/mvcc/record.h"

namespace conclave::kv {
namespace {

struct SurveyedBucket {
  std::string_view start;
  uint64_t keys = 0;
  uint64_t bytes = 0;
};

void SurveyBuckets(const EngineReader& view, absl::FunctionRef<void(const SurveyedBucket&)> visit) {
  const std::string_view prefix(&kCountPrefix, 1);
  const std::unique_ptr<Iterator> it = view.NewIterator();
  for (it->Seek(prefix); it->Valid() && it->key().starts_with(prefix); it->Next()) {
    ByteReader in(it->value());
    const SurveyedBucket bucket{it->key().substr(1), in.Varint(), in.Varint()};
    if (bucket.keys > 0) visit(bucket);
  }
}

// Returns the bytes that a key takes in a table. Most short keys omit the prefix that they share
// with the previous key. Long keys fill a block each, and the block index repeats them.
uint64_t BytesInTable(uint64_t size, uint64_t shared) {
  constexpr uint64_t kBlockBytes = 4096;
  if (size <= kBlockBytes / 16) return size - shared + shared / 4;
  return size + size * std::min(size, kBlockBytes) / kBlockBytes;
}

// The constants are each row's revisions and the table's overhead for a row.
uint64_t CleanupBytesOfKey(std::string_view key, std::string_view previous, bool leased) {
  const uint64_t shared = std::ranges::mismatch(key, previous).in1 - key.begin();
  const uint64_t tombstone = BytesInTable(key.size(), shared) + 14;
  const uint64_t pointer = BytesInTable(key.size() + std::ranges::count(key, '\0'), shared) + 34;
  const uint64_t event = key.size() + 30;
  const uint64_t attachment = leased ? BytesInTable(key.size(), 0) + 22 : 0;
  // One flush writes the rows of the delete, and the next merge copies them. The compaction then
  // adds tombstones for the pointer and two events.
  return 2 * (tombstone + pointer + event + attachment) + pointer + 30;
}

uint64_t CleanupBytesOfBucket(const SurveyedBucket& bucket, Iterator& rows) {
  constexpr uint64_t kKeyBytesReadMax = 1 << 20;
  uint64_t cleanup = 0;
  uint64_t keys = 0;
  uint64_t key_bytes = 0;
  uint64_t value_bytes = 0;
  std::string previous;
  rows.Seek(LatestKey(bucket.start));
  for (; rows.Valid() && rows.key().starts_with(kLatestPrefix); rows.Next()) {
    const std::string_view key = rows.key().substr(1);
    const RecordView record = ReadRecord(rows.value_or_pointer(), key);
    cleanup += CleanupBytesOfKey(key, previous, record.lease != 0);
    if (++keys == bucket.keys) break;
    key_bytes += key.size();
    value_bytes += record.value_bytes();
    // Assumes that the rest of the bucket is similar.
    if (key_bytes > kKeyBytesReadMax) return cleanup * bucket.bytes / (key_bytes + value_bytes);
    previous = key;
  }
  return cleanup;
}

// Visits each later revision with the bytes that its compaction frees, until `visit` returns false.
// A delete event counts at once, although only the next compaction removes it.
void ScanFreedBytes(const EngineReader& view, int64_t compact_revision,
                    absl::FunctionRef<bool(int64_t revision, uint64_t freed)> visit) {
  int64_t revision = 0;
  uint64_t freed = 0;
  bool more = true;
  Past(&view).ScanEvents({compact_revision + 1, 0}, Values::kMayOmit, [&](const EventView& event) {
    const int64_t before = std::exchange(revision, event.record.mod.main);
    if (before != 0 && before != revision) more = visit(before, freed);
    if (event.previous.main != 0) freed += BytesOfEvent(event.key, event.previous_value_bytes);
    if (event.is_delete) freed += BytesOfEvent(event.key, 0);
    return more;
  });
  if (more && revision != 0) visit(revision, freed);
}

}  // namespace

// A systematic sample. A bucket's weight is its share of the keys plus its share of the bytes, so
// that the sample misses neither many small keys nor a few huge ones.
uint64_t EstimateCleanupBytes(const EngineReader& view) {
  constexpr uint64_t kWhole = 1 << 26;
  constexpr uint64_t kStride = 2 * kWhole / 64;
  uint64_t keys = 0;
  uint64_t bytes = 1;
  SurveyBuckets(view, [&](const SurveyedBucket& bucket) {
    keys += bucket.keys;
    bytes += bucket.bytes;
  });
  const std::unique_ptr<Iterator> rows = view.NewIterator();
  uint64_t cleanup = 0;
  uint64_t passed = kStride / 2;
  SurveyBuckets(view, [&](const SurveyedBucket& bucket) {
    const uint64_t share = kWhole * bucket.keys / keys + kWhole * bucket.bytes / bytes;
    const uint64_t weight = std::clamp<uint64_t>(share, 1, kStride);
    passed += weight;
    if (passed < kStride) return;
    passed -= kStride;
    cleanup += CleanupBytesOfBucket(bucket, *rows) * kStride / weight;
  });
  return cleanup;
}

uint64_t BytesOfDeletesAt(const EngineReader& view, int64_t revision) {
  uint64_t bytes = 0;
  Past(&view).ScanEvents({revision, 0}, Values::kMayOmit, [&](const EventView& event) {
    if (event.record.mod.main != revision) return false;
    if (event.is_delete) bytes += BytesOfEvent(event.key, 0);
    return true;
  });
  return bytes;
}

std::vector<LargeDelete> FindLargeDeletes(const EngineReader& view, int64_t after,
                                          uint64_t bytes_min) {
  std::vector<LargeDelete> found;
  LargeDelete run;
  uint64_t deleted = 0;
  Past(&view).ScanEvents({after + 1, 0}, Values::kMayOmit, [&](const EventView& event) {
    const int64_t revision = event.record.mod.main;
    if (!event.is_delete) {
      // Puts count twice, so that the turnover of a queue ends a run.
      deleted -= std::min(deleted, 2 * BytesOfEvent(event.key, event.record.value_bytes()));
    } else if (!found.empty() && found.back().last == revision) {
      found.back().event_bytes += BytesOfEvent(event.key, 0);
    } else {
      if (deleted == 0) run = {.first = revision};
      run.last = revision;
      run.event_bytes += BytesOfEvent(event.key, 0);
      deleted += BytesOfEvent(event.key, event.previous_value_bytes);
      if (deleted < bytes_min) return true;
      found.push_back(run);
      deleted = 0;
    }
    return true;
  });
  return found;
}

CompactionChoice ChooseCompaction(const EngineReader& view, int64_t compact_revision,
                                  const CompactionGoal& goal) {
  int64_t chosen = 0;
  uint64_t chosen_bytes = 0;
  uint64_t seen = 0;
  const auto choose_up_to = [&](uint64_t bytes_max) {
    chosen = 0;
    chosen_bytes = 0;
    ScanFreedBytes(view, compact_revision, [&](int64_t revision, uint64_t freed) {
      seen = freed;
      if (freed > bytes_max) return false;
      if (chosen_bytes < goal.wanted && freed > chosen_bytes && revision < goal.before) {
        chosen = revision;
        chosen_bytes = freed;
      }
      return chosen_bytes < goal.wanted || freed < chosen_bytes + goal.spared;
    });
  };
  choose_up_to(UINT64_MAX);
  if (seen <= goal.spared) return {};
  if (seen < chosen_bytes + goal.spared) choose_up_to(seen - goal.spared);
  return chosen_bytes >= goal.useful_min ? CompactionChoice{chosen, chosen_bytes}
                                         : CompactionChoice();
}

}  // namespace conclave::kv
