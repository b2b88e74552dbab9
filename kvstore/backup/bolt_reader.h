// Reads a bbolt database (bolt_format.h) page by page, such as a snapshot of etcd's store. The file
// may be damaged, or no database at all: whatever its pages say, this reads each at most once, and
// no more of it at a time than the largest page. Every error is DataLoss and says which page is
// wrong and what was expected there. Blocks; one lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "kvstore/backup/bolt_format.h"

namespace conclave::kv {

class BoltReader {
 public:
  // Finds the buckets. `image_bytes` of the file are the database; what is behind its last page is
  // not looked at. The file must outlive this.
  static absl::StatusOr<BoltReader> Open(File* file, uint64_t image_bytes);

  // Ascending.
  std::vector<std::string_view> BucketNames() const;

  // Visits the records of a bucket in the order of their keys, until `visit` has an error, which is
  // returned. A bucket that is not there has none.
  using Visit = absl::FunctionRef<absl::Status(std::string_view key, std::string_view value)>;
  absl::Status ReadBucket(std::string_view name, Visit visit);

  // Of all pages.
  uint64_t size_bytes() const { return meta_.pages * meta_.page_bytes; }

 private:
  struct Bucket {
    std::string name;
    uint64_t root = 0;  // 0: all of it is in `inline_page`
    std::string inline_page;
  };
  struct Step;
  class Walk;

  explicit BoltReader(File* file) : file_(file) {}

  absl::Status FindMeta(uint64_t image_bytes);
  absl::Status AddBucket(std::string_view name, std::string_view value);

  File* file_;
  BoltMeta meta_;
  std::vector<Bucket> buckets_;
};

}  // namespace conclave::kv
