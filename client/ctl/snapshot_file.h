// The output of `snapshot save`. A file has a temporary name until it is complete, verified and on
// the disk. Pipes and devices are written directly. Errors throw Failure. One thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

struct evp_md_ctx_st;
struct gzFile_s;

namespace conclave::ctl {

class SnapshotFile {
 public:
  // Compresses with gzip if `path` ends in ".gz". "-" is standard output. All that the process
  // prints from then on goes to standard error, so that it cannot corrupt the snapshot.
  explicit SnapshotFile(std::string path);
  // Removes the temporary file unless Finish has succeeded.
  ~SnapshotFile();
  SnapshotFile(const SnapshotFile&) = delete;
  SnapshotFile& operator=(const SnapshotFile&) = delete;

  // Appends the next bytes of the snapshot.
  void Write(std::string_view bytes);
  // Verifies the digest at the end, syncs the file and gives it its name.
  void Finish();

 private:
  [[noreturn]] void Fail(std::string_view what) const;
  void Open();
  void CheckDigest();

  const std::string path_;
  std::string part_;  // the temporary name; empty for a pipe or a device
  int fd_ = -1;
  std::unique_ptr<gzFile_s, int (*)(gzFile_s*)> output_;  // has its own duplicate of `fd_`
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> digest_;  // of all bytes before `tail_`
  std::string tail_;  // the last bytes so far, which may be the digest
  std::uint64_t size_ = 0;
};

}  // namespace conclave::ctl
