#include "kvstore/engine/table_list.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <sstream>

#include "base/check.h"
#include "leveldb/table.h"

namespace conclave::kv {
namespace {

// The key of an entry ends with its type (0 for a tombstone) and a sequence number of 7 bytes.
constexpr size_t kEntryTagBytes = 8;

std::string_view RowKeyAt(const leveldb::Iterator& entry) {
  CHECK(entry.key().size() >= kEntryTagBytes);
  return {entry.key().data(), entry.key().size() - kEntryTagBytes};
}

}  // namespace

// The property has a line "--- level N ---" for each level, then " NUMBER:BYTES[KEYS]" for each
// table. Its escaping of keys is ambiguous, so Read takes them from the files.
std::vector<ListedTable> TableList::Names() const {
  std::string text;
  CHECK(database_.db->GetProperty("leveldb.sstables", &text));
  std::vector<ListedTable> tables;
  int level = -1;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("---")) {
      ++level;
      continue;
    }
    uint64_t number = 0;
    char colon = 0;
    uint64_t bytes = 0;
    CHECK(!(std::istringstream(line) >> number >> colon >> bytes).fail());
    tables.push_back({.name = fmt::format("{:06}.ldb", number), .level = level, .bytes = bytes});
  }
  return tables;
}

std::unique_ptr<leveldb::Iterator> TableList::Pin(std::vector<ListedTable>& tables) const {
  for (;;) {
    tables = Names();
    std::unique_ptr<leveldb::Iterator> pin(database_.db->NewIterator({}));
    if (std::ranges::equal(tables, Names(), {}, &ListedTable::name, &ListedTable::name)) return pin;
  }
}

absl::StatusOr<std::vector<ListedTable>> TableList::Read() {
  std::vector<ListedTable> tables;
  const auto pin = Pin(tables);
  for (ListedTable& table : tables) {
    if (const auto known = read_.find(table.name); known != read_.end()) {
      table.first = known->second.first;
      table.last = known->second.last;
      continue;
    }
    const absl::Status status = WithEntries(table, [&table](leveldb::Iterator& entry) {
      entry.SeekToFirst();
      if (entry.Valid()) table.first = RowKeyAt(entry);
      entry.SeekToLast();
      if (entry.Valid()) table.last = RowKeyAt(entry);
    });
    if (!status.ok()) return status;
  }
  read_.clear();
  for (const ListedTable& table : tables) read_.emplace(table.name, table);
  return tables;
}

absl::StatusOr<bool> TableList::HasDeadRows(const ListedTable& table) const {
  std::vector<ListedTable> tables;
  const auto pin = Pin(tables);
  if (std::ranges::count(tables, table.name, &ListedTable::name) == 0) return false;
  bool found = false;
  const absl::Status status = WithEntries(table, [&found](leveldb::Iterator& entry) {
    std::optional<std::string> previous;
    for (entry.SeekToFirst(); entry.Valid() && !found; entry.Next()) {
      const std::string_view key = RowKeyAt(entry);
      found = previous == key || entry.key()[key.size()] == 0;
      previous = key;
    }
  });
  if (!status.ok()) return status;
  return found;
}

absl::Status TableList::WithEntries(const ListedTable& table,
                                    absl::FunctionRef<void(leveldb::Iterator&)> read) const {
  leveldb::RandomAccessFile* file = nullptr;
  leveldb::Status status = database_.env->NewRandomAccessFile(directory_ + "/" + table.name, &file);
  const std::unique_ptr<leveldb::RandomAccessFile> file_owner(file);
  leveldb::Table* opened = nullptr;
  if (status.ok()) status = leveldb::Table::Open({}, file, table.bytes, &opened);
  const std::unique_ptr<leveldb::Table> table_owner(opened);
  if (status.ok()) {
    const std::unique_ptr<leveldb::Iterator> entry(opened->NewIterator({}));
    read(*entry);
    status = entry->status();
  }
  if (status.ok()) return absl::OkStatus();
  return {status.IsCorruption() ? absl::StatusCode::kDataLoss : absl::StatusCode::kInternal,
          fmt::format("cannot read table {}: {}", table.name, status.ToString())};
}

}  // namespace conclave::kv
