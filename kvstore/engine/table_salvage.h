// Reads what is left of a corrupt engine, without LevelDB and without changing its files. The rows
// go to a scratch engine, so memory does not grow with their number. Blocks. One thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "base/file_system.h"
#include "kvstore/engine/engine.h"
#include "kvstore/engine/value_pointer.h"

namespace conclave::kv {

// Rows from `first` to `last`, inclusive, may be missing or outdated.
struct LostRows {
  std::string first;
  std::string last;
  uint64_t age = 0;  // of the table; the rows of a younger table are not affected
  std::string cause;
};

struct SalvagedRow {
  std::optional<std::string> stored;  // may be a value pointer; nothing if deleted or absent
  bool certain = false;               // no lost block can have held a later version
};

class TableSalvage {
 public:
  // `scratch` is an empty engine without value files. Both pointers must outlive this.
  TableSalvage(FileSystem* fs, std::string directory, Engine* scratch)
      : fs_(fs), directory_(std::move(directory)), scratch_(scratch) {}

  // Reads all tables. Returns the errors of the disks, except corruption.
  absl::Status Load();

  const std::vector<LostRows>& lost() const { return lost_; }
  // Returns false if the list of tables is corrupt, so that a missing table went unnoticed.
  bool has_manifest() const { return has_manifest_; }

  SalvagedRow Get(std::string_view key) const;
  // Visits the rows that begin with `prefix` and are not deleted, in order.
  void Scan(std::string_view prefix,
            absl::FunctionRef<void(std::string_view key, std::string_view stored)> visit) const;
  // Returns the value with the pointer's hash, or nothing.
  std::optional<std::string> ReadValue(ValueId id, const ValuePointer& pointer);
  // Returns true if ReadValue has returned nothing at least once.
  bool has_lost_values() const { return has_lost_values_; }
  // Returns the first error of ReadValue that was not corruption.
  const absl::Status& read_error() const { return read_error_; }

 private:
  absl::Status LoadTable(const std::string& path, const LostRows& whole);
  absl::Status IndexValueFile(const std::string& path);

  FileSystem* const fs_;
  const std::string directory_;
  Engine* const scratch_;
  std::vector<LostRows> lost_;
  bool has_manifest_ = false;
  bool has_lost_values_ = false;
  std::vector<std::string> value_files_;
  std::vector<size_t> unindexed_;  // of value_files_
  absl::Status read_error_;
  // The place of the last value that was read, or expected.
  size_t file_ = 0;
  uint64_t end_ = 0;
};

}  // namespace conclave::kv
