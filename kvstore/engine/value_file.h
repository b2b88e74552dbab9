// One immutable file of large values in the order of their ids. Numbers are little-endian:
//
//   the values, raw; the pointer to a value holds its size and its checksum
//   index blocks: up to 128 times id (8 + 4) and offset (4), then the block's CRC32C (4)
//   directory: the first id of each index block (8 + 4), then the directory's CRC32C (4)
//
// The engine's list of value files holds the sizes that locate these parts.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "kvstore/engine/read_ahead.h"
#include "kvstore/engine/value_pointer.h"
#include "leveldb/cache.h"

namespace conclave::kv {

struct ValueFileInfo {
  uint64_t number = 0;
  ValueId first = {};
  ValueId last = {};
  uint64_t count = 0;
  uint64_t value_bytes = 0;

  uint64_t FileBytes() const;
};

// Writes a value file. One thread at a time.
class ValueFileWriter {
 public:
  // Runs an operation that may find the disk full, possibly several times. Returns its result.
  using WithSpace = std::function<absl::Status(const std::function<absl::Status()>&)>;

  // The file is created by the first write.
  ValueFileWriter(FileSystem* fs, std::string path, uint64_t number, WithSpace with_space);

  // Appends a value. Ids ascend. After an error the file is of no use.
  absl::Status Add(ValueId id, std::string_view value);
  // Appends the index and makes the file and its name durable. Requires at least one value.
  absl::Status Finish();

  const ValueFileInfo& info() const { return info_; }
  // Returns how many bytes the disk has taken so far.
  uint64_t written_back() const { return written_back_; }

 private:
  absl::Status Append(std::string_view bytes);
  absl::Status WriteBuffer();
  absl::Status Write(std::string_view bytes);
  void EndIndexBlock();

  FileSystem* const fs_;
  const std::string path_;
  const WithSpace with_space_;
  std::unique_ptr<File> file_;
  ValueFileInfo info_;
  std::string buffer_;
  std::string index_;
  std::string directory_;
  size_t block_begin_ = 0;  // in index_
  uint64_t written_ = 0;
  uint64_t written_back_ = 0;
  SteadyWriteBack write_back_;
};

// Reads a value file. Any thread. Under a CachedOnly, a read that would wait for the disk is noted
// as a miss and returns Unavailable.
class ValueFileReader {
 public:
  // Keeps index blocks in `cache`. That and `ahead` must outlive the reader. Returns DataLoss if
  // the file is missing or corrupt.
  static absl::StatusOr<std::unique_ptr<ValueFileReader>> Open(FileSystem& fs, std::string path,
                                                               const ValueFileInfo& info,
                                                               leveldb::Cache* cache,
                                                               ReadAhead* ahead);

  // Reads `pointer.size` bytes into `out`. Returns NotFound if the file has no such value, and
  // DataLoss if the value or the index is corrupt.
  absl::Status Read(ValueId id, const ValuePointer& pointer, char* out) const;
  // Writes a value over its corrupt copy and syncs it. Returns the errors of Read and of the disk.
  absl::Status Overwrite(FileSystem& fs, ValueId id, std::string_view value) const;

 private:
  ValueFileReader(std::unique_ptr<File> file, std::string path, const ValueFileInfo& info,
                  leveldb::Cache* cache, ReadAhead* ahead);

  absl::StatusOr<uint32_t> OffsetOf(ValueId id) const;
  // Reads bytes that are followed by their CRC32C.
  absl::StatusOr<std::string> ReadChecked(uint64_t offset, size_t size) const;
  absl::Status ReadExactly(uint64_t offset, size_t size, char* out) const;

  const std::unique_ptr<File> file_;
  const std::string path_;
  const ValueFileInfo info_;
  leveldb::Cache* const cache_;
  const uint64_t cache_id_;
  mutable ReadAhead::Reader ahead_;  // for values, which scans of history read in order
  std::vector<ValueId> directory_;
};

// Returns the IDs and offsets in the index of a file whose ValueFileInfo is unknown. Some may be
// wrong. Returns none if the start of the index is not found.
std::vector<std::pair<ValueId, uint32_t>> GuessValueIndex(std::string_view file);

// A ValueFileReader with caches of its own, which therefore sees the file as it is now. If the file
// cannot be opened, each call returns that error.
class UncachedValueFile {
 public:
  UncachedValueFile(FileSystem& fs, const std::string& path, const ValueFileInfo& info)
      : fs_(fs), reader_(ValueFileReader::Open(fs, path, info, cache_.get(), &ahead_)) {}

  bool is_open() const { return reader_.ok(); }
  absl::Status Read(ValueId id, const ValuePointer& pointer, char* out) const {
    return reader_.ok() ? (*reader_)->Read(id, pointer, out) : reader_.status();
  }
  absl::Status Overwrite(ValueId id, std::string_view value) const {
    return reader_.ok() ? (*reader_)->Overwrite(fs_, id, value) : reader_.status();
  }

 private:
  FileSystem& fs_;
  const std::unique_ptr<leveldb::Cache> cache_{leveldb::NewLRUCache(64 << 10)};
  ReadAhead ahead_;
  const absl::StatusOr<std::unique_ptr<ValueFileReader>> reader_;
};

}  // namespace conclave::kv
