#include "kvstore/engine/scrubber.h"

#include <algorithm>
#include <span>
#include <string_view>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "base/check.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/engine/corruption_guard.h"
#include "kvstore/engine/value_collector.h"
#include "leveldb/db.h"

namespace conclave::kv {
namespace {

// Opening a file counts as reading so much.
constexpr uint64_t kOpenCostBytes = 16 << 10;

ValueId IdAfter(ValueId id) { return {id.main, id.sub + 1}; }

}  // namespace

bool Scrubber::Step(uint64_t bytes) {
  CorruptionGuard guard;
  if (!std::exchange(in_pass_, true)) {
    const std::shared_ptr<const ValueFileList> files = parts_.files->Current();
    if (!files->empty() && !SEEDED_BUG(kScrubSkipsValues)) {
      next_value_ = files->front()->info.first;
      last_value_ = files->back()->info.last;
    }
    tables_ = LiveTables();
  }
  for (uint64_t read = 0; next_value_ || !tables_.empty(); read += kOpenCostBytes) {
    if (read >= bytes || report().unrepaired.size() == RepairReport::kListedMax) return false;
    read += next_value_ ? StepThroughValues(bytes - read) : StepThroughTable(bytes - read);
  }
  in_pass_ = first_pass_ = false;
  return true;
}

std::shared_ptr<const ValueFile> Scrubber::FileFrom(ValueId id) const {
  const std::shared_ptr<const ValueFileList> files = parts_.files->Current();
  const auto found =
      std::ranges::partition_point(*files, [id](const auto& file) { return file->info.last < id; });
  return found == files->end() ? nullptr : *found;
}

// The file is chosen before the view is taken, so it has the value of each pointer in its range.
uint64_t Scrubber::StepThroughValues(uint64_t bytes) {
  const ValueId from = std::exchange(next_value_, std::nullopt).value_or(ValueId());
  const std::shared_ptr<const ValueFile> file = FileFrom(from);
  if (file == nullptr || from > last_value_) return 0;
  const ValueFileInfo& info = file->info;
  const std::string path = parts_.files->PathOf(info.number);
  const UncachedValueFile values(parts_.repair->fs(), path, info);
  const std::unique_ptr<EngineView> view = parts_.engine->NewView();
  const std::unique_ptr<Iterator> rows = view->NewIterator();
  next_value_ = IdAfter(info.last);
  uint64_t read = 0;
  std::string value;
  rows->Seek(parts_.layout->owner_key(std::max(from, info.first)));
  for (; rows->Valid(); rows->Next()) {
    const std::optional<ValueId> id = parts_.layout->owned_id(rows->key());
    if (!id || *id > info.last) break;
    if (read >= bytes) {
      next_value_ = id;
      break;
    }
    read += rows->key().size() + rows->value_or_pointer().size();
    const std::optional<ValuePointer> pointer = ParseValuePointer(rows->value_or_pointer());
    if (!pointer) continue;
    read += pointer->size;
    value.resize(pointer->size);
    if (absl::IsDataLoss(values.Read(*id, *pointer, value.data()))) {
      const bool ok = parts_.repair->RereadValue(path, info, *id, *pointer, value.data()).ok();
      read += ok ? kOpenCostBytes : bytes;
    }
    if (first_pass_) break;
  }
  return read;
}

uint64_t Scrubber::StepThroughTable(uint64_t bytes) {
  const std::string path = tables_.back();
  const absl::StatusOr<OpenTable> table = Open(path);
  if (absl::IsDataLoss(table.status()) && IsLive(path)) {
    parts_.repair->Add({.table = path}, {.text = std::string(MessageOf(table.status()))});
  }
  uint64_t read = 0;
  std::string buffer;
  for (; table.ok() && !first_pass_ && next_block_ < table->blocks.size(); ++next_block_) {
    if (read >= bytes) return read;
    const TableBlock& block = table->blocks[next_block_];
    buffer.resize(block.size);
    const bool ok = parts_.repair->RereadBlock(*table->file, path, block.offset, buffer).ok();
    read += ok ? block.size : bytes;
  }
  tables_.pop_back();
  next_block_ = 0;
  return read;
}

absl::StatusOr<Scrubber::OpenTable> Scrubber::Open(const std::string& path) const {
  absl::StatusOr<std::unique_ptr<File>> file = parts_.repair->fs().Open(path, OpenMode::kReadOnly);
  if (absl::IsNotFound(file.status())) return absl::DataLossError(path + " is missing");
  if (!file.ok()) return file.status();
  auto blocks = ReadTableIndex(**file, path, [&](uint64_t offset, std::span<char> block) {
    return parts_.repair->RereadBlock(**file, path, offset, block);
  });
  if (!blocks.ok()) return blocks.status();
  return OpenTable{*std::move(file), *std::move(blocks)};
}

// The directory also has tables that are being written. Each table's line begins with " NUMBER:".
std::vector<std::string> Scrubber::LiveTables() const {
  std::string text;
  CHECK(parts_.db->GetProperty("leveldb.sstables", &text));
  std::vector<std::string> paths;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    uint64_t number = 0;
    if (!absl::SimpleAtoi(line.substr(0, line.find(':')), &number)) continue;
    paths.push_back(TablePath(parts_.directory, number));
  }
  return paths;
}

bool Scrubber::IsLive(const std::string& table) const {
  return std::ranges::count(LiveTables(), table) > 0;
}

void Scrubber::Recheck() {
  CorruptionGuard guard;
  auto listed = report().unrepaired;
  while (!listed.empty()) {
    const auto next = listed.upper_bound(rechecked_);
    const auto entry = listed.extract(next == listed.end() ? listed.begin() : next);
    rechecked_ = entry.key();
    const bool gone = rechecked_.table.empty()
                          ? RecheckValue(rechecked_.value)
                          : RecheckTable(rechecked_.table, entry.mapped().offset);
    if (!gone) return;
    parts_.repair->Remove(rechecked_);
  }
}

bool Scrubber::RecheckValue(ValueId id) const {
  const std::shared_ptr<const ValueFile> file = FileFrom(id);
  const std::string row =
      parts_.engine->GetValueOrPointer(parts_.layout->owner_key(id)).value_or("");
  const std::optional<ValuePointer> pointer = ParseValuePointer(row);
  if (file == nullptr || !pointer) return true;
  std::string value(pointer->size, '\0');
  const std::string path = parts_.files->PathOf(file->info.number);
  parts_.repair->RereadValue(path, file->info, id, *pointer, value.data()).IgnoreError();
  if (!report().unrepaired.contains({.value = id})) return true;
  // A new file avoids a bad sector. If the old one does not open, each of its values would need a
  // call to a peer, and a snapshot is cheaper.
  return UncachedValueFile(parts_.repair->fs(), path, file->info).is_open() &&
         parts_.collector->Rewrite(file->info.number).ok();
}

bool Scrubber::RecheckTable(const std::string& path, uint64_t offset) const {
  if (!IsLive(path)) return true;
  const absl::StatusOr<OpenTable> table = Open(path);
  if (!table.ok()) return false;
  const auto block = std::ranges::find(table->blocks, offset, &TableBlock::offset);
  // Any other block is the filter, and LevelDB works without one that is corrupt.
  if (block == table->blocks.end()) return true;
  std::string buffer(block->size, '\0');
  return parts_.repair->RereadBlock(*table->file, path, offset, buffer).ok() &&
         ReadBlock(*table->file, path, offset, buffer).ok() && IsIntactBlock(buffer);
}

std::string Scrubber::ReadCopy(ValueId id) const {
  CorruptionGuard guard(CorruptionGuard::Peers::kNotAsked);
  const std::string key = parts_.layout->owner_key(id);
  std::optional<std::string> row = parts_.engine->Get(key);
  if (!guard.status().ok()) row = FindInCorruptBlocks(key);
  const std::optional<RowValue> value = row ? parts_.layout->locate(key, *row) : std::nullopt;
  return row && value ? row->substr(value->offset) : "";
}

// Adjacent values share a block, so all members may have that block corrupt in different values.
std::optional<std::string> Scrubber::FindInCorruptBlocks(const std::string& key) const {
  for (const auto& [part, corruption] : report().unrepaired) {
    if (part.table.empty()) continue;
    const absl::StatusOr<OpenTable> table = Open(part.table);
    if (!table.ok()) continue;
    const auto block = std::ranges::lower_bound(table->blocks, key, {}, &TableBlock::limit);
    if (block == table->blocks.end()) continue;
    std::string buffer(block->size, '\0');
    if (!ReadBlock(*table->file, part.table, block->offset, buffer).ok()) continue;
    for (const TableEntry& entry : ParseBlock(buffer).value_or(std::vector<TableEntry>())) {
      if (entry.key == key && !entry.is_delete) return std::string(entry.value);
    }
  }
  return std::nullopt;
}

}  // namespace conclave::kv
