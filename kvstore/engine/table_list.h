// Lists LevelDB's current tables with their levels and key ranges, and inspects their raw entries.
// All calls block. One thread at a time.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/engine/leveldb_reader.h"
#include "leveldb/iterator.h"

namespace conclave::kv {

struct ListedTable {
  std::string name;  // of the file
  int level = 0;
  uint64_t bytes = 0;
  std::string first = {};
  std::string last = {};
};

class TableList {
 public:
  TableList(Database database, std::string directory)
      : database_(database), directory_(std::move(directory)) {}

  // Returns the tables by level, and by key within a level, without their keys. Reads no file.
  std::vector<ListedTable> Names() const;
  // Returns the same with their keys, or the error of a read.
  absl::StatusOr<std::vector<ListedTable>> Read();
  // Returns true if the table is still current and has a tombstone or two versions of a row.
  absl::StatusOr<bool> HasDeadRows(const ListedTable& table) const;

 private:
  // Sets `tables` to Names(). LevelDB removes none of their files while the result exists.
  std::unique_ptr<leveldb::Iterator> Pin(std::vector<ListedTable>& tables) const;
  absl::Status WithEntries(const ListedTable& table,
                           absl::FunctionRef<void(leveldb::Iterator&)> read) const;

  const Database database_;
  const std::string directory_;
  std::map<std::string, ListedTable> read_;  // the last result of Read, by name
};

}  // namespace conclave::kv
