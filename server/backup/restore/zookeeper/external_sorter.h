// Sorts more items than fit in memory: it writes sorted runs to a temporary file and merges them.
// Small inputs never touch the disk. Blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "base/file_system.h"

namespace conclave::server {

inline constexpr size_t kSortMemoryBytes = 16 << 20;

class ExternalSorter {
 public:
  // The file at `path` is unlinked as soon as it is created. A run has about `memory_bytes`, and a
  // scan needs 16 KiB for each run.
  ExternalSorter(FileSystem& fs, std::string path, size_t memory_bytes)
      : fs_(&fs), path_(std::move(path)), memory_bytes_(memory_bytes) {}

  // Adds an item. An error of the disk is reported by the next Scan.
  void Add(std::string_view key, std::string_view value);

  // Visits all items by ascending key, and those with equal keys in the order in which they were
  // added. Can be repeated. Errors come from `visit` or from the disk.
  using Visit = absl::FunctionRef<absl::Status(std::string_view key, std::string_view value)>;
  absl::Status Scan(Visit visit);

 private:
  std::string_view KeyAt(size_t offset) const;
  std::string_view ItemAt(size_t offset) const;
  void SortBuffer();
  absl::Status WriteRun();
  absl::Status Merge(Visit visit);

  FileSystem* fs_;
  std::string path_;
  size_t memory_bytes_;
  absl::Status status_;
  std::string buffer_;           // items: two sizes of 32 bits, the key and the value
  std::vector<size_t> offsets_;  // in `buffer_`
  std::unique_ptr<File> file_;
  std::vector<FileRange> runs_;
};

}  // namespace conclave::server
