#include "kvstore/engine/separated_writer.h"

#include <memory>
#include <string>
#include <vector>

#include "kvstore/engine/separated_reader.h"

namespace conclave::kv {
namespace {

size_t FirstHistoryRow(const ValueLayout& layout, const SortedRun& run) {
  return run.LowerBound(layout.owner_key({}));
}

std::string LastHistoryKey(const ValueLayout& layout, const EngineReader& tables) {
  const std::unique_ptr<Iterator> it = tables.NewIterator();
  it->SeekForPrev(layout.owner_key({.main = INT64_MAX}));
  return it->Valid() ? std::string(it->key()) : std::string();
}

// Adds the format row with its prefix if the store has value files, or ever had.
void PrefixFormat(const ValueLayout& layout, const SortedRun& sealed, bool has_files,
                  const EngineReader& tables, WriteBatch& rows) {
  const size_t row = sealed.LowerBound(layout.format_key);
  const bool rewritten = row < sealed.size() && sealed.key(row) == layout.format_key;
  if (!rewritten && !has_files) return;
  const std::string stored = tables.Get(layout.format_key).value_or("");
  const bool needs_prefix = stored.starts_with(kValueFilesFormatPrefix) ? rewritten : has_files;
  const std::string_view format = rewritten ? sealed.value(row) : stored;
  // A store that is being restored gets its format row last.
  if (!needs_prefix || format.empty()) return;
  rows.Put(layout.format_key, kValueFilesFormatPrefix, format);
}

}  // namespace

std::optional<RowValue> LargeValueOf(const ValueLayout& layout, std::string_view key,
                                     std::string_view row) {
  if (row.size() <= layout.bytes_min || !layout.has_values(key)) return std::nullopt;
  const std::optional<RowValue> value = layout.locate(key, row);
  return value && row.size() - value->offset >= layout.bytes_min ? value : std::nullopt;
}

LargeValues FindLargeValues(const ValueLayout& layout, const WriteBatch& batch) {
  LargeValues large;
  uint64_t shared_bytes = 0;
  for (const WriteBatch::Operation& operation : batch.operations()) {
    large.any_deleted = large.any_deleted || operation.deleted_bytes >= layout.bytes_min;
    const std::optional<RowValue> value = LargeValueOf(layout, operation.key, operation.value);
    if (!value) continue;
    (layout.owned_id(operation.key) ? large.put_bytes : shared_bytes) +=
        operation.value.size() - value->offset;
  }
  if (shared_bytes == 0) return large;

  constexpr size_t kPointerBytesMax = 16;
  WriteBatch& out = large.with_pointers.emplace();
  out.Reserve(batch.size_bytes() - shared_bytes + batch.count() * kPointerBytesMax);
  std::string pointer;
  for (const WriteBatch::Operation& operation : batch.operations()) {
    const std::optional<RowValue> value = LargeValueOf(layout, operation.key, operation.value);
    if (operation.is_delete) {
      out.Delete(operation.key, operation.deleted_bytes);
    } else if (value && !layout.owned_id(operation.key)) {
      SetValuePointer(operation.value, value->offset, pointer);
      out.Put(operation.key, pointer);
    } else {
      out.Put(operation.key, operation.value);
    }
  }
  return large;
}

absl::Status WriteLargeValues(const ValueLayout& layout, const SortedRun& sealed,
                              ValueFileWriter& writer, WriteBatch& rows,
                              absl::FunctionRef<void(uint64_t done, uint64_t total)> progress) {
  std::vector<std::pair<size_t, RowValue>> large;
  uint64_t total = 0;
  for (size_t row = FirstHistoryRow(layout, sealed); row < sealed.size(); ++row) {
    const std::optional<RowValue> value = LargeValueOf(layout, sealed.key(row), sealed.value(row));
    if (!value) continue;
    large.emplace_back(row, *value);
    total += sealed.value(row).size() - value->offset;
  }
  if (large.empty()) return absl::OkStatus();
  progress(0, total);
  std::string pointer;
  for (const auto& [row, value] : large) {
    SetValuePointer(sealed.value(row), value.offset, pointer);
    rows.Put(sealed.key(row), pointer);
    const uint64_t done = writer.written_back();
    absl::Status status = writer.Add(value.id, sealed.value(row).substr(value.offset));
    if (!status.ok()) return status;
    if (writer.written_back() != done) progress(writer.written_back(), total);
  }
  progress(total, total);
  return writer.Finish();
}

uint64_t CountDeadValues(const ValueLayout& layout, const SortedRun& sealed,
                         const EngineReader& tables, ValueFiles& files) {
  uint64_t in_tables = 0;
  std::optional<std::string> last_flushed;
  for (size_t row = FirstHistoryRow(layout, sealed); row < sealed.size(); ++row) {
    const uint64_t bytes = sealed.deleted_bytes(row);
    if (bytes < layout.bytes_min) continue;
    const std::optional<ValueId> id = layout.owned_id(sealed.key(row));
    if (!id || files.CountDead(*id, bytes)) continue;
    if (!last_flushed) last_flushed = LastHistoryKey(layout, tables);
    if (sealed.key(row) <= *last_flushed) in_tables += bytes;
  }
  return in_tables;
}

void RecordFlush(const ValueLayout& layout, const SortedRun& sealed, const ValueFileInfo& written,
                 const EngineReader& tables, ValueFiles& files, WriteBatch& rows) {
  if (written.count > 0) files.Append(written);
  const std::optional<std::string> list = files.TakeChangedList();
  if (list) rows.Put(kValueFileListKey, *list);
  PrefixFormat(layout, sealed, !files.Current()->empty(), tables, rows);
}

}  // namespace conclave::kv
