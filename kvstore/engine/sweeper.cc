#include "kvstore/engine/sweeper.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

namespace conclave::kv {
namespace {

// The least cost of a sweep, about 0.4 s of CPU time, and its cost for the bytes of its range.
constexpr uint64_t kSweepSteps = 25'000'000;
constexpr uint64_t kSweptBytesPerStep = 4;
// After a sweep, the next one waits this many times as long as it took.
constexpr int kRestFactor = 10;
// A sweep is optional, so it stays well clear of the NOSPACE alarm.
constexpr uint64_t kSweepSpareBytes = 256 << 20;
constexpr uint64_t kPurgeSpareBytes = 4 << 20;

constexpr Duration kReadersTimeout = Seconds(60);
// Removed files release their space gradually.
constexpr Duration kSpaceTimeout = Seconds(2);

absl::Status ReaderError() {
  return absl::AbortedError(
      "a snapshot, backup or long read still uses the old data; retry when it has finished");
}

}  // namespace

Sweeper::Sweeper(Parts parts)
    : parts_(std::move(parts)),
      tables_(parts_.database, parts_.directory),
      merger_(parts_.database, &tables_, parts_.gate, parts_.table_writes),
      thread_("engine-sweep", Scheduling::kBulk) {
  parts_.dead_spans->SetWasteHandler([this](DeadSpan range) { OnWaste(std::move(range)); });
}

void Sweeper::Stop() {
  const std::lock_guard lock(mutex_);
  stop_ = true;
  stopped_.notify_all();
}

// ---- Sweeps. ----

void Sweeper::OnWaste(DeadSpan range) {
  const std::lock_guard lock(mutex_);
  range = waste_.Extract(std::move(range));
  const bool due = range.steps >= kSweepSteps;
  waste_.Add(std::move(range));
  if (due && !stop_ && !std::exchange(sweeping_, true)) thread_.Post([this] { SweepNext(); });
}

std::optional<DeadSpan> Sweeper::TakeDueRange() {
  std::unique_lock lock(mutex_);
  const SpanList candidates = stop_ ? SpanList() : waste_;
  lock.unlock();
  const DeadSpan* worst = nullptr;
  for (const auto& range : candidates.spans()) {
    if (range->steps < (worst != nullptr ? worst->steps : kSweepSteps)) continue;
    const std::string first = range->after.value_or("");
    const std::string last = range->before.value_or("\xff");
    const leveldb::Range keys(first, last);
    uint64_t bytes = 0;
    parts_.database.db->GetApproximateSizes(&keys, 1, &bytes);
    if (range->steps >= bytes / kSweptBytesPerStep) worst = range.get();
  }
  lock.lock();
  sweeping_ = worst != nullptr;
  return sweeping_ ? std::optional(waste_.Extract(*worst)) : std::nullopt;
}

// A sweep that fails is dropped. Readers report the range again if it still matters.
void Sweeper::SweepNext() {
  const std::optional<DeadSpan> range = TakeDueRange();
  if (!range) return;
  if (CheckSpace(kSweepSpareBytes).ok()) {
    parts_.engine->Flush();
    const std::shared_ptr<const SpanList> swept = parts_.dead_spans->Known()->tables;
    if (AwaitViews().ok() && MergeTables(*range, kSweepSpareBytes).ok()) {
      parts_.dead_spans->Forget(*range, *swept);
    }
  }
  // The executor's time advances only between tasks.
  thread_.Post([this, start = thread_.Now()] {
    thread_.RunAt(thread_.Now() + (thread_.Now() - start) * kRestFactor, [this] { SweepNext(); });
  });
}

// ---- Purges. ----

Engine::PurgeResult Sweeper::Purge() {
  const std::lock_guard lock(mutex_);
  if (next_purge_ == nullptr) {
    next_purge_ = std::make_shared<Request>();
    thread_.Post([this] {
      std::unique_lock relocked(mutex_);
      const std::shared_ptr<Request> request = std::exchange(next_purge_, nullptr);
      relocked.unlock();
      request->status = RunPurge();
      request->done = true;
    });
  }
  return [request = next_purge_] {
    return request->done ? std::optional(request->status) : std::nullopt;
  };
}

absl::Status Sweeper::RunPurge() {
  if (purged_.exchange(true)) return absl::OkStatus();
  absl::Status status = Flush();
  if (status.ok()) status = AwaitViews();
  if (status.ok()) {
    // Each of the two may free the space that the other one needs.
    const bool values_purged = PurgeValueFiles().ok();
    status = MergeTables({}, kPurgeSpareBytes);
    if (status.ok() && !values_purged) status = PurgeValueFiles();
  }
  if (status.ok()) status = AwaitRemoval();
  if (!status.ok()) purged_ = false;
  return status;
}

absl::Status Sweeper::PurgeValueFiles() {
  if (parts_.collector == nullptr) return absl::OkStatus();
  for (const uint64_t file : parts_.collector->FilesWithDeadValues()) {
    absl::Status status = Retry(absl::StatusCode::kResourceExhausted, kSpaceTimeout, [&] {
      absl::Status rewritten = parts_.collector->Rewrite(file);
      if (absl::IsResourceExhausted(rewritten)) {
        parts_.engine->Flush();
        parts_.files->RemoveUnused();
      }
      return rewritten;
    });
    if (!status.ok()) return status;
  }
  absl::Status status = Flush();
  parts_.files->RemoveUnused();
  return status;
}

absl::StatusOr<std::set<std::string>> Sweeper::UnlistedFiles() const {
  const absl::StatusOr<std::vector<std::string>> all = parts_.fs->List(parts_.directory);
  if (!all.ok()) return all.status();
  std::set<std::string> names;
  for (const std::string& name : *all) {
    if (name.ends_with(".ldb") || name.ends_with(kValueFileSuffix)) names.insert(name);
  }
  for (const ListedTable& table : tables_.Names()) names.erase(table.name);
  const std::shared_ptr<const ValueFileList> files = parts_.files->Current();
  for (const auto& file : *files) names.erase(ValueFileName(file->info.number));
  return names;
}

// An unlisted file is either replaced or still being written. It will disappear or become listed.
absl::Status Sweeper::AwaitRemoval() {
  absl::StatusOr<std::set<std::string>> waiting = UnlistedFiles();
  if (!waiting.ok()) return waiting.status();
  return Retry(absl::StatusCode::kAborted, kReadersTimeout, [&] {
    parts_.files->RemoveUnused();
    parts_.gate->CompactRange("",
                              "");  // makes LevelDB remove the tables that readers have released
    const absl::StatusOr<std::set<std::string>> unlisted = UnlistedFiles();
    if (!unlisted.ok()) return unlisted.status();
    std::erase_if(*waiting, [&](const std::string& name) { return !unlisted->contains(name); });
    return waiting->empty() ? parts_.fs->SyncDirectory(parts_.directory) : ReaderError();
  });
}

// ---- Both. ----

absl::Status Sweeper::Flush() {
  parts_.engine->Flush();
  return Retry(absl::StatusCode::kAborted, Duration(), [&] { return parts_.engine->CheckSpace(); });
}

absl::Status Sweeper::AwaitViews() {
  TableReaders::States pinned = parts_.database.readers->Pinned();
  return Retry(absl::StatusCode::kAborted, kReadersTimeout, [&] {
    std::erase_if(pinned, [](const auto& state) { return state.expired(); });
    return pinned.empty() ? absl::OkStatus() : ReaderError();
  });
}

absl::Status Sweeper::MergeTables(const DeadSpan& range, uint64_t spare_bytes) {
  const absl::StatusOr<std::vector<TableMerger::Slice>> slices = merger_.SlicesOf(range);
  if (!slices.ok()) return slices.status();
  for (const TableMerger::Slice& slice : *slices) {
    absl::Status status = Retry(absl::StatusCode::kResourceExhausted, kSpaceTimeout,
                                [&] { return CheckSpace(spare_bytes); });
    if (status.ok()) status = merger_.Merge(slice);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

// A merge cannot be cancelled, and it blocks all flushes while it waits for space.
absl::Status Sweeper::CheckSpace(uint64_t spare_bytes) const {
  const absl::StatusOr<uint64_t> free = parts_.fs->FreeBytes(parts_.directory);
  if (!free.ok()) return free.status();
  const uint64_t reserved = spare_bytes + parts_.engine->BufferedBytes();
  const uint64_t needed = reserved + merger_.SpaceNeeded(*free > reserved ? *free - reserved : 0);
  if (*free >= needed) return absl::OkStatus();
  return absl::ResourceExhaustedError(
      fmt::format("merging the tables needs {} MiB of disk space, but {} MiB are free; delete and "
                  "compact more, or enlarge the volume",
                  (needed >> 20) + 1, *free >> 20));
}

absl::Status Sweeper::Retry(absl::StatusCode code, Duration limit,
                            absl::FunctionRef<absl::Status()> attempt) {
  // The pause grows with the time waited, up to a second.
  for (int64_t waited = 0, pause = 0;; waited += pause) {
    std::unique_lock lock(mutex_);
    if (stopped_.wait_for(lock, std::chrono::milliseconds(pause), [this] { return stop_; })) {
      return absl::AbortedError("the store was closed or replaced by a snapshot; retry");
    }
    lock.unlock();
    absl::Status status = attempt();
    if (status.code() != code || Milliseconds(waited) >= limit) return status;
    pause = std::clamp<int64_t>(waited, 20, 1000);
  }
}

}  // namespace conclave::kv
