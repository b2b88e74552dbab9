#include "kvstore/engine/table_salvage.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <span>

#include "absl/status/statusor.h"
#include "base/coding.h"
#include "base/hash64.h"
#include "base/text.h"
#include "kvstore/engine/manifest_tables.h"
#include "kvstore/engine/table_file.h"
#include "kvstore/engine/value_file.h"

namespace conclave::kv {
namespace {

// A scratch row begins with its sequence number (8), its table's age (8) and 1 for a delete (1).
constexpr size_t kScratchHeadBytes = 17;

// Returns the range and age of each table, by path.
std::map<std::string, LostRows> RowsOf(const ManifestTables& tables, const std::string& directory) {
  std::map<std::string, LostRows> rows;
  for (const auto& [file, table] : tables) {
    // A higher level is older. Only tables of level 0 overlap, and a higher number is younger.
    constexpr uint64_t kLevelsFrom = uint64_t{1} << 62;
    const uint64_t age = table.level == 0 ? kLevelsFrom - file : kLevelsFrom + table.level;
    rows[TablePath(directory, file)] = {table.first, table.last, age, ""};
  }
  return rows;
}

// The scratch rows that locate a value begin with this. No row of a store does.
std::string PlaceKey(ValueId id) { return fmt::format("\x01{:016x}{:08x}", id.main, id.sub); }

}  // namespace

absl::Status TableSalvage::Load() {
  const absl::StatusOr<std::vector<std::string>> names = fs_->List(directory_);
  if (!names.ok()) return names.status();
  const std::optional<ManifestTables> listed = ReadManifest(*fs_, directory_);
  has_manifest_ = listed.has_value();
  std::map<std::string, LostRows> tables = RowsOf(listed.value_or(ManifestTables()), directory_);
  absl::Status status;
  for (const std::string& name : *names) {
    const std::string path = directory_ + "/" + name;
    if (name.ends_with(".ldb") && !has_manifest_) tables[path].last = "\xff";
    if (name.ends_with(".values") && status.ok()) status = IndexValueFile(path);
  }
  for (const auto& [path, whole] : tables) {
    if (!status.ok()) break;
    status = LoadTable(path, whole);
    if (!absl::IsDataLoss(status) && !absl::IsNotFound(status)) continue;
    lost_.emplace_back(whole).cause = MessageOf(status);
    status = absl::OkStatus();
  }
  return status;
}

absl::Status TableSalvage::LoadTable(const std::string& path, const LostRows& whole) {
  const absl::StatusOr<std::unique_ptr<File>> file = fs_->Open(path, OpenMode::kReadOnly);
  if (!file.ok()) return file.status();
  const auto read = [&](uint64_t offset, std::span<char> block) {
    absl::Status status = ReadBlock(**file, path, offset, block);
    if (!status.ok() || IsIntactBlock({block.data(), block.size()}) || CorrectFlippedBit(block)) {
      return status;
    }
    return absl::DataLossError(
        fmt::format("{}: checksum mismatch in the block at offset {}", path, offset));
  };
  absl::StatusOr<std::vector<TableBlock>> blocks = ReadTableIndex(**file, path, read);
  if (absl::IsDataLoss(blocks.status())) {
    std::vector<FileRange> unreadable;
    const absl::StatusOr<std::string> table = ReadDamagedFile(*fs_, path, unreadable);
    if (!table.ok()) return table.status();
    blocks = FindDataBlocks(*table);
  }
  if (!blocks.ok()) return blocks.status();
  WriteBatch batch;
  std::optional<std::string> previous;
  bool in_gap = false;
  for (const TableBlock& block : *blocks) {
    std::string bytes(block.size, '\0');
    absl::Status status = read(block.offset, bytes);
    if (!status.ok() && !absl::IsDataLoss(status)) return status;
    const auto entries = status.ok() ? ParseBlock(bytes) : std::nullopt;
    if (!std::exchange(in_gap, !entries) && !entries) {
      // The latest version of a key comes first, so the previous key is not affected.
      const std::string first = previous ? *previous + '\0' : whole.first;
      lost_.push_back({first, "", whole.age, std::string(MessageOf(status))});
    }
    if (!entries) {
      lost_.back().last = std::min(block.limit, whole.last);
      continue;
    }
    for (const TableEntry& entry : *entries) {
      if (std::exchange(previous, entry.key) == entry.key) continue;
      const std::optional<std::string> known = scratch_->Get(entry.key);
      if (known && LoadFixed64(known->data()) > entry.sequence) continue;
      std::string head;
      PutFixed64(head, entry.sequence);
      PutFixed64(head, whole.age);
      PutByte(head, entry.is_delete ? 1 : 0);
      batch.Put(entry.key, head, entry.value);
    }
  }
  scratch_->Write(batch);
  return scratch_->CheckSpace();
}

SalvagedRow TableSalvage::Get(std::string_view key) const {
  const std::optional<std::string> row = scratch_->Get(key);
  const uint64_t age = row ? LoadFixed64(row->data() + 8) : UINT64_MAX;
  SalvagedRow result;
  if (row && (*row)[kScratchHeadBytes - 1] == 0) result.stored = row->substr(kScratchHeadBytes);
  result.certain = std::ranges::none_of(lost_, [&](const LostRows& rows) {
    return rows.age <= age && rows.first <= key && key <= rows.last;
  });
  return result;
}

void TableSalvage::Scan(
    std::string_view prefix,
    absl::FunctionRef<void(std::string_view key, std::string_view stored)> visit) const {
  const std::unique_ptr<Iterator> it = scratch_->NewIterator();
  for (it->Seek(prefix); it->Valid() && it->key().starts_with(prefix); it->Next()) {
    const std::string_view row = it->value();
    if (row[kScratchHeadBytes - 1] == 0) visit(it->key(), row.substr(kScratchHeadBytes));
  }
}

// The entries are only hints, because each value is verified by its hash.
absl::Status TableSalvage::IndexValueFile(const std::string& path) {
  std::vector<FileRange> unreadable;
  const absl::StatusOr<std::string> bytes = ReadDamagedFile(*fs_, path, unreadable);
  if (!bytes.ok()) return absl::IsDataLoss(bytes.status()) ? absl::OkStatus() : bytes.status();
  WriteBatch batch;
  for (const auto& [id, offset] : GuessValueIndex(*bytes)) {
    std::string place;
    PutFixed32(place, static_cast<uint32_t>(value_files_.size()));
    PutFixed32(place, offset);
    batch.Put(PlaceKey(id), scratch_->Get(PlaceKey(id)).value_or(""), place);
  }
  value_files_.push_back(path);
  if (batch.empty()) unindexed_.push_back(value_files_.size() - 1);
  scratch_->Write(batch);
  return scratch_->CheckSpace();
}

std::optional<std::string> TableSalvage::ReadValue(ValueId id, const ValuePointer& pointer) {
  std::vector<std::pair<size_t, uint64_t>> places;
  const std::string indexed = scratch_->Get(PlaceKey(id)).value_or("");
  for (size_t at = 0; at < indexed.size(); at += 8) {
    places.emplace_back(LoadFixed32(&indexed[at]), LoadFixed32(&indexed[at + 4]));
  }
  // Without an index entry, the value may follow the previous one or begin a file.
  if (!value_files_.empty()) places.emplace_back(file_, end_);
  for (const size_t file : unindexed_) places.emplace_back(file, 0);
  end_ += pointer.size;
  std::string value(pointer.size, '\0');
  for (const auto& [number, offset] : places) {
    const std::string& path = value_files_[number];
    const auto file = fs_->Open(path, OpenMode::kReadOnly);
    absl::Status status = file.ok() ? ReadBlock(**file, path, offset, value) : file.status();
    if (!absl::IsDataLoss(status)) read_error_.Update(status);
    if (!status.ok() || Hash64(value) != pointer.hash) continue;
    file_ = number;
    end_ = offset + value.size();
    return value;
  }
  has_lost_values_ = true;
  return std::nullopt;
}

}  // namespace conclave::kv
