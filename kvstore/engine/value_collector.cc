#include "kvstore/engine/value_collector.h"

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/engine/separated_reader.h"
#include "raft/base/probe.h"
#include "raft/base/seeded_bug.h"

namespace conclave::kv {
namespace {

// Keeps the files within 1.7 times their live bytes, which leaves room for the tables and the WAL
// within twice that. A lower limit copies more values.
constexpr uint64_t kDeadPerTenLiveMax = 7;
// Each flush makes a file, even for one value.
constexpr size_t kSmallFilesMerged = 8;

bool IsWasteful(const FileUsage& usage) {
  return 10 * usage.dead_bytes > kDeadPerTenLiveMax * usage.live_bytes;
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

FileSpan SmallFiles(std::span<const FileUsage> files, uint64_t bytes_max) {
  for (size_t begin = 0; begin + kSmallFilesMerged <= files.size(); ++begin) {
    size_t end = begin;
    for (uint64_t live = 0; end < files.size(); ++end) {
      live += files[end].live_bytes;
      if (live > bytes_max) break;
    }
    if (end - begin >= kSmallFilesMerged) return {begin, end};
  }
  return {};
}

FileSpan WastefulFiles(std::span<const FileUsage> files, uint64_t file_bytes) {
  FileUsage all;
  size_t worst = 0;
  for (size_t i = 0; i < files.size(); ++i) {
    all.live_bytes += files[i].live_bytes;
    all.dead_bytes += files[i].dead_bytes;
    if (DeadPerMille(files[i]) > DeadPerMille(files[worst])) worst = i;
  }
  if (!IsWasteful(all)) return {};
  FileSpan span = {worst, worst + 1};
  uint64_t live = files[worst].live_bytes;
  const auto take = [&](const FileUsage& neighbour) {
    if (!IsWasteful(neighbour) || live + neighbour.live_bytes > file_bytes) return false;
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

// Copies the values of `old` whose history rows exist in `rows`, and finishes the new file.
absl::Status CopyLiveValues(const ValueFiles& files, const ValueFileList& old,
                            const ValueLayout& layout, std::unique_ptr<Iterator> rows,
                            const std::atomic<bool>& stop, ValueFileWriter& writer) {
  std::string value;
  rows->Seek(layout.owner_key(old.front()->info.first));
  if (SEEDED_BUG(kLiveValueNotCopied) && rows->Valid()) rows->Next();
  for (; rows->Valid(); rows->Next()) {
    if (stop) return absl::CancelledError();
    const std::optional<ValueId> id = layout.owned_id(rows->key());
    if (!id || *id > old.back()->info.last) break;
    const std::optional<ValuePointer> pointer = ParseValuePointer(rows->value());
    if (!pointer) continue;
    value.resize(pointer->size);
    absl::Status status = files.Read(old, *id, *pointer, value.data());
    if (absl::IsNotFound(status)) return DanglingPointerError(*id);
    if (status.ok()) status = writer.Add(*id, value);
    if (!status.ok()) return status;
  }
  return writer.info().count == 0 ? absl::OkStatus() : writer.Finish();
}

}  // namespace

FileSpan ChooseFilesToCollect(std::span<const FileUsage> files, uint64_t file_bytes) {
  FileSpan span = DeadFiles(files);
  if (span == FileSpan()) span = SmallFiles(files, file_bytes / 2);
  if (span == FileSpan()) span = WastefulFiles(files, file_bytes);
  return span;
}

absl::StatusOr<bool> CollectValueFiles(ValueFiles& files, const ValueLayout& layout,
                                       Database database, uint64_t file_bytes,
                                       const std::atomic<bool>& stop) {
  std::unique_lock lock = files.LockChanges();
  std::shared_ptr<const ValueFileList> list = files.Current();
  std::vector<FileUsage> usage;
  usage.reserve(list->size());
  for (const std::shared_ptr<ValueFile>& file : *list) {
    usage.push_back({file->info.value_bytes - file->dead_bytes, file->dead_bytes});
  }
  const FileSpan span = ChooseFilesToCollect(usage, file_bytes);
  if (span.begin == span.end) return false;
  const ValueFileList old(list->begin() + static_cast<ptrdiff_t>(span.begin),
                          list->begin() + static_cast<ptrdiff_t>(span.end));
  list.reset();
  const uint64_t dead_before = DeadBytesOf(old);
  const LevelDbView tables({}, database);
  lock.unlock();

  // Does not wait for space, because this thread also removes the files that would free it.
  ValueFileWriter writer = files.NewWriter([](const auto& operation) { return operation(); });
  // The iterator is gone before the files are replaced: only then is it known to have skipped no
  // corrupt block.
  const absl::Status status =
      CopyLiveValues(files, old, layout, tables.NewIterator(), stop, writer);
  if (!status.ok()) {
    files.Discard(writer.info());
    if (absl::IsCancelled(status)) return false;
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
  return true;
}

}  // namespace conclave::kv
