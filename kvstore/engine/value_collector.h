// Garbage collection of value files. The collector copies the live values of adjacent files into a
// new file, which replaces them. Counted dead bytes only choose the files: the history rows in
// LevelDB decide which values are live.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>

#include "absl/status/statusor.h"
#include "kvstore/engine/leveldb_reader.h"
#include "kvstore/engine/value_files.h"
#include "kvstore/engine/value_pointer.h"

namespace conclave::kv {

struct FileUsage {
  uint64_t live_bytes = 0;
  uint64_t dead_bytes = 0;
};

// The files from `begin` to before `end`.
struct FileSpan {
  size_t begin = 0;
  size_t end = 0;
  friend bool operator==(const FileSpan&, const FileSpan&) = default;
};

// Returns the files to collect next, or an empty span. It adds neighbours as long as the new file
// stays within `file_bytes`. In order of preference:
//  1. Files without live values.
//  2. Many small files in a row.
//  3. The file with the largest share of dead bytes, if all files have over 0.7 dead bytes for each
//     live byte.
FileSpan ChooseFilesToCollect(std::span<const FileUsage> files, uint64_t file_bytes);

// Collects the files that ChooseFilesToCollect names. Blocks. One thread at a time. Returns false
// if there are none or `stop` is set, ResourceExhausted if the disk is full, and DataLoss if a
// value is corrupt or missing. The list of files is unchanged after an error.
absl::StatusOr<bool> CollectValueFiles(ValueFiles& files, const ValueLayout& layout,
                                       Database database, uint64_t file_bytes,
                                       const std::atomic<bool>& stop);

}  // namespace conclave::kv
