// Reads one of ZooKeeper's files front to back, in chunks. Content that is compressed with gzip or
// with snappy-java's stream format is recognised and decompressed. Blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "base/file_system.h"

struct z_stream_s;

namespace conclave::server::zkimport {

// Continues an Adler-32 checksum, which ZooKeeper uses in all its files.
uint32_t Adler32(std::string_view bytes, uint32_t checksum = 1);

class FileStream {
 public:
  FileStream(FileSystem& fs, const std::string& path);
  ~FileStream();

  // Returns the next bytes, which are valid until the next call. Returns fewer than `size` only at
  // the end or after an error.
  std::string_view Read(size_t size);

  // Returns the first error: DataLoss for corrupt compressed data, or an error of the disk.
  const absl::Status& status() const { return status_; }
  // Returns the number of bytes that Read has returned.
  uint64_t offset() const { return offset_; }

 private:
  enum class Compression { kNone, kGzip, kSnappy };

  std::string ReadRaw(size_t size);
  // These append to `buffer_`, and return false at the end or after an error.
  bool Fill();
  bool FillFromGzip();
  bool FillFromSnappy();
  bool Fail(std::string_view cause);

  absl::Status status_;
  std::unique_ptr<File> file_;
  uint64_t file_offset_ = 0;
  Compression compression_ = Compression::kNone;
  std::unique_ptr<z_stream_s> gzip_;  // null after the end of the gzip data
  std::string gzip_input_;
  std::string buffer_;
  size_t used_ = 0;  // of `buffer_`
  uint64_t offset_ = 0;
};

}  // namespace conclave::server::zkimport
