#include "kvstore/engine/value_collector.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/engine/corruption_guard.h"

namespace conclave::kv {
namespace {

// Keeps the files within 1.7 times their live bytes, which leaves room for the tables and the WAL
// within twice that. A lower limit copies more values.
constexpr uint64_t kDeadPerTenLiveMax = 7;
// On a nearly full disk, deletes must free space although that costs more copying.
constexpr uint64_t kDeadPerTenLiveMaxIfShort = 1;
// Space is short if fewer files than this fit: about twice the limit of the NOSPACE alarm.
constexpr uint64_t kShortBelowFiles = 4;
// Each flush makes a file, even for one value.
constexpr size_t kSmallFilesMerged = 8;
constexpr Duration kRetryAfter = Seconds(1);

bool IsWasteful(const FileUsage& usage, uint64_t dead_per_ten_live) {
  return 10 * usage.dead_bytes > dead_per_ten_live * usage.live_bytes;
}

uint64_t DeadPerMille(const FileUsage& usage) {
  return 1000 * usage.dead_bytes / (usage.dead_bytes + usage.live_bytes);
}

FileSpan DeadFiles(std::span<const FileUsage> files) {
  FileSpan span;
  while (span.begin < files.size() && files[span.begin].live_bytes > 0) ++span.begin;
  span.end = span.begin;
  while (span.end < files.size() && files[span.end].live_bytes == 0) ++span.end;
  return span.begin < span.end ? span : FileSpan();
}

// A merge at least doubles the file that a value is in, so each value is copied only a few times.
FileSpan SmallFiles(std::span<const FileUsage> files, uint64_t bytes_max) {
  for (size_t begin = 0; begin + kSmallFilesMerged <= files.size(); ++begin) {
    FileSpan span;
    uint64_t live = 0;
    uint64_t largest = 0;
    for (size_t end = begin + 1; end <= files.size(); ++end) {
      live += files[end - 1].live_bytes;
      largest = std::max(largest, files[end - 1].live_bytes);
      if (live > bytes_max) break;
      if (end - begin >= kSmallFilesMerged && 2 * largest <= live) span = {begin, end};
    }
    if (span != FileSpan()) return span;
  }
  return {};
}

FileSpan WastefulFiles(std::span<const FileUsage> files, uint64_t file_bytes,
                       uint64_t dead_per_ten_live) {
  FileUsage all;
  size_t worst = 0;
  for (size_t i = 0; i < files.size(); ++i) {
    all.live_bytes += files[i].live_bytes;
    all.dead_bytes += files[i].dead_bytes;
    if (DeadPerMille(files[i]) > DeadPerMille(files[worst])) worst = i;
  }
  if (!IsWasteful(all, dead_per_ten_live)) return {};
  FileSpan span = {worst, worst + 1};
  uint64_t live = files[worst].live_bytes;
  const auto take = [&](const FileUsage& neighbour) {
    if (!IsWasteful(neighbour, dead_per_ten_live)) return false;
    if (live + neighbour.live_bytes > file_bytes) return false;
    live += neighbour.live_bytes;
    return true;
  };
  while (span.begin > 0 && take(files[span.begin - 1])) --span.begin;
  while (span.end < files.size() && take(files[span.end])) ++span.end;
  return span;
}

uint64_t DeadBytesOf(const ValueFileList& list) {
  uint64_t bytes = 0;
  for (const std::shared_ptr<ValueFile>& file : list) bytes += file->dead_bytes;
  return bytes;
}

// As on a full disk, the collector retries later. By then the data may be repaired or deleted.
absl::Status Postpone() {
  return absl::ResourceExhaustedError("a file of the store is corrupt; run conclavectl doctor");
}

}  // namespace

FileSpan ChooseFilesToCollect(std::span<const FileUsage> files, uint64_t file_bytes,
                              bool space_is_short) {
  const uint64_t limit = space_is_short ? kDeadPerTenLiveMaxIfShort : kDeadPerTenLiveMax;
  FileSpan span = DeadFiles(files);
  if (span == FileSpan()) span = SmallFiles(files, file_bytes / 2);
  if (span == FileSpan()) span = WastefulFiles(files, file_bytes, limit);
  return span;
}

ValueCollector::ValueCollector(Parts parts, bool own_thread) : parts_(std::move(parts)) {
  if (!own_thread) return;
  executor_ = &thread_.emplace("engine-collect", Scheduling::kBulk);
  Wake();
}

void ValueCollector::Wake() {
  if (executor_ == nullptr) return Run();
  executor_->Post([this] { Run(); });
}

void ValueCollector::Run() {
  bool in_use = false;
  absl::StatusOr<bool> collected = true;
  while (collected.value_or(false) && !stop_) {
    in_use = parts_.files->RemoveUnused();
    collected = CollectOnce();
    if (collected.value_or(false)) parts_.replaced();
  }
  if (stop_) return;
  const bool disk_full = absl::IsResourceExhausted(collected.status());
  if (!disk_full) parts_.database.OrDie(collected.status(), "collection of value files");
  if (!(in_use || disk_full) || executor_ == nullptr || std::exchange(retry_set_, true)) return;
  executor_->RunAt(executor_->Now() + kRetryAfter, [this] {
    retry_set_ = false;
    Run();
  });
}

absl::StatusOr<bool> ValueCollector::CollectOnce() {
  const std::lock_guard copying(copying_);
  ValueFiles& files = *parts_.files;
  std::unique_lock lock = files.LockChanges();
  std::shared_ptr<const ValueFileList> list = files.Current();
  std::vector<FileUsage> usage;
  usage.reserve(list->size());
  for (const std::shared_ptr<ValueFile>& file : *list) {
    usage.push_back({file->info.value_bytes - file->dead_bytes, file->dead_bytes});
  }
  if (usage.empty()) return false;
  const uint64_t free = files.FreeBytes();
  const bool is_short = free < kShortBelowFiles * parts_.file_bytes;
  if (ChooseFilesToCollect(usage, parts_.file_bytes, is_short) == FileSpan()) return false;
  const uint64_t space = SpaceForCopy(free);
  const FileSpan span = ChooseFilesToCollect(usage, std::min(space, parts_.file_bytes), is_short);
  ValueFileList old;
  uint64_t live = 0;
  for (size_t i = span.begin; i < span.end; ++i) {
    old.push_back((*list)[i]);
    live += usage[i].live_bytes;
  }
  if (old.empty() || live > space) return absl::ResourceExhaustedError("no space for a copy");
  list.reset();
  if (absl::Status status = Collect(old, std::move(lock)); !status.ok()) return status;
  return true;
}

std::vector<uint64_t> ValueCollector::FilesWithDeadValues() {
  const std::lock_guard copying(copying_);
  const std::unique_lock lock = parts_.files->LockChanges();
  ValueFileList list = *parts_.files->Current();
  std::ranges::sort(list, {},
                    [](const auto& file) { return file->info.value_bytes - file->dead_bytes; });
  std::vector<uint64_t> numbers;
  for (const std::shared_ptr<ValueFile>& file : list) {
    if (file->dead_bytes > 0) numbers.push_back(file->info.number);
  }
  return numbers;
}

absl::Status ValueCollector::Rewrite(uint64_t number) {
  const std::lock_guard copying(copying_);
  std::unique_lock lock = parts_.files->LockChanges();
  ValueFileList old = *parts_.files->Current();
  std::erase_if(old, [number](const auto& file) { return file->info.number != number; });
  if (old.empty()) return absl::OkStatus();
  if (old.front()->info.value_bytes - DeadBytesOf(old) > SpaceForCopy(parts_.files->FreeBytes())) {
    return absl::ResourceExhaustedError(
        "the disk is too full to copy a value file; delete and compact more, or enlarge the "
        "volume");
  }
  absl::Status status = Collect(old, std::move(lock));
  if (status.ok()) parts_.replaced();
  return status;
}

absl::Status ValueCollector::Collect(const ValueFileList& old, std::unique_lock<std::mutex> lock) {
  ValueFiles& files = *parts_.files;
  const uint64_t dead_before = DeadBytesOf(old);
  const LevelDbView tables({}, parts_.database);
  lock.unlock();

  // Does not wait for space, because this thread also removes the files that would free it.
  ValueFileWriter writer = files.NewWriter([](const auto& operation) { return operation(); });
  // The iterator is gone before the files are replaced: only then is it known to have skipped no
  // corrupt block.
  CorruptionGuard guard;
  absl::Status status = CopyLiveValues(old, tables.NewIterator(), writer);
  if (!guard.status().ok()) status = Postpone();
  if (!status.ok()) {
    files.Discard(writer.info());
    return status;
  }

  lock.lock();
  std::optional<ValueFile> merged;
  if (writer.info().count > 0) {
    SIM_REACHED("kv.values.rewritten");
    const uint64_t dead = std::min(DeadBytesOf(old) - dead_before, writer.info().value_bytes);
    merged = ValueFile{.info = writer.info(), .dead_bytes = dead};
  }
  files.Replace(old, merged);
  parts_.database.env->repair().OnRewritten(old.front()->info.first, old.back()->info.last);
  return absl::OkStatus();
}

// Only a flush frees the files that a copy replaces, so a copy must not take that flush's space. On
// a nearly full disk each copy also waits until the one before it has paid off.
uint64_t ValueCollector::SpaceForCopy(uint64_t free) const {
  uint64_t reserved = parts_.buffer->size_bytes() + parts_.file_bytes / 8;
  if (parts_.files->has_unstored_replacements()) reserved += 8 * parts_.file_bytes;
  return free - std::min(free, reserved);
}

absl::Status ValueCollector::CopyLiveValues(const ValueFileList& old,
                                            std::unique_ptr<Iterator> rows,
                                            ValueFileWriter& writer) const {
  const ValueLayout& layout = *parts_.layout;
  ReadRepair& repair = parts_.database.env->repair();
  if (repair.MayHaveLostValue(old.front()->info.first, old.back()->info.last)) return Postpone();
  std::string value;
  rows->Seek(layout.owner_key(old.front()->info.first));
  if (SEEDED_BUG(kLiveValueNotCopied) && rows->Valid()) rows->Next();
  for (; rows->Valid(); rows->Next()) {
    if (stop_) return absl::AbortedError("the store was closed; retry");
    const std::optional<ValueId> id = layout.owned_id(rows->key());
    if (!id || *id > old.back()->info.last) break;
    const std::optional<ValuePointer> pointer = ParseValuePointer(rows->value());
    if (!pointer) continue;
    value.resize(pointer->size);
    absl::Status status = repair.ReadValue(*parts_.files, old, *id, *pointer, value.data());
    if (absl::IsDataLoss(status)) return Postpone();
    if (absl::IsNotFound(status)) continue;  // a deleted row has returned (decision 0039)
    if (status.ok()) status = writer.Add(*id, value);
    if (!status.ok()) return status;
  }
  return writer.info().count == 0 ? absl::OkStatus() : writer.Finish();
}

}  // namespace conclave::kv
