// The seam of disks. The real one is posix_file_system.h, the simulated one loses, tears and
// corrupts by seed. Blocking calls are for start-up and for lanes that may block; the one call that
// a hot lane may make is File::WriteAndSync, which completes by callback, so that a slow or failed
// sync is an ordinary event.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/executor.h"

namespace conclave {

// One open file. Used from one lane at a time; reads also from several, if its file system may be.
class File {
 public:
  virtual ~File() = default;

  // Up to `size` bytes from `offset` go to `out`; returns how many, fewer only at the end of the
  // file. DataLoss if the disk cannot read them: they are damaged, as flipped ones are, and writing
  // them anew is what mends them. Blocks.
  virtual absl::StatusOr<size_t> ReadInto(uint64_t offset, size_t size, char* out) = 0;
  absl::StatusOr<std::string> ReadAt(uint64_t offset, size_t size);
  // As ReadInto, but Unavailable if that would wait for the disk. What cannot tell waits.
  virtual absl::StatusOr<size_t> ReadIfCached(uint64_t offset, size_t size, char* out) {
    return ReadInto(offset, size, out);
  }

  // Writes all of `bytes` at `offset`, growing the file as needed. Blocks; durable only after Sync.
  virtual absl::Status WriteAt(uint64_t offset, std::string_view bytes) = 0;

  // Makes everything written so far durable (fdatasync). Blocks.
  virtual absl::Status Sync() = 0;

  // Has the disk take these bytes, which were written, and waits until it has: they are no more
  // durable for it, but a later Sync finds less to do. Costs the syncs of others far less than a
  // Sync does, for neither the file's size is recorded nor the disk's cache emptied. A failure is
  // final, like a Sync's.
  virtual absl::Status WriteBack(uint64_t offset, uint64_t size) = 0;
  // Starts a WriteBack without waiting for it. A later WriteBack or Sync returns any error.
  virtual void StartWriteBack(uint64_t /*offset*/, uint64_t /*size*/) {}

  // Writes `bytes` at `offset` and makes them durable without blocking the caller, then runs `done`
  // on `lane`. At most one per file may be under way, and no other call on the file meanwhile. Both
  // results are final: never retry a failed sync, for it proves nothing of what the first one has
  // dropped. Only writing all of `bytes` anew does. ResourceExhausted if they found no room.
  using SyncDone = absl::AnyInvocable<void(absl::Status)>;
  virtual void WriteAndSync(uint64_t offset, std::shared_ptr<const std::string> bytes,
                            Executor* lane, SyncDone done) = 0;
  void WriteAndSync(uint64_t offset, std::string bytes, Executor* lane, SyncDone done) {
    WriteAndSync(offset, std::make_shared<const std::string>(std::move(bytes)), lane,
                 std::move(done));
  }

  virtual absl::StatusOr<uint64_t> Size() = 0;
  virtual absl::Status Truncate(uint64_t size) = 0;
};

// Hands a growing file to the disk in parts, so that the sync of another file waits behind one part
// at most. The disk takes each part while the next one is being produced.
class SteadyWriteBack {
 public:
  // With 0 bytes it does nothing.
  explicit SteadyWriteBack(uint64_t part_bytes) : part_bytes_(part_bytes) {}

  // Notes that the file has `size` bytes. If that completes a part, waits for the previous one, and
  // returns the error of WriteBack.
  absl::Status OnWritten(File& file, uint64_t size) {
    // Only whole parts: a page that is written again would go to the disk twice.
    const uint64_t end = part_bytes_ == 0 ? 0 : size - size % part_bytes_;
    if (end <= started_) return absl::OkStatus();
    const uint64_t begin = std::exchange(taken_, started_);
    absl::Status status = begin < taken_ ? file.WriteBack(begin, taken_ - begin) : absl::OkStatus();
    file.StartWriteBack(taken_, end - taken_);
    started_ = end;
    return status;
  }
  // Returns how many bytes were handed to the disk.
  uint64_t started() const { return started_; }

 private:
  const uint64_t part_bytes_;
  uint64_t taken_ = 0;
  uint64_t started_ = 0;
};

// What Open does about a file that is there, or is not.
enum class OpenMode {
  kMustExist,     // NotFound if absent
  kReadOnly,      // likewise, and only to be read
  kMustNotExist,  // AlreadyExists if present
  kCreateOrKeep,  // opens, creating an empty one if absent
};

// An exclusive claim on a directory, let go on destruction or by the death of the process.
class DirectoryLock {
 public:
  virtual ~DirectoryLock() = default;
};

// Paths are plain strings with '/'; relative ones start at the process's working directory. All
// calls but RunInBackground block. Errors carry the path and the system's own words; NotFound and
// AlreadyExists mean what they say, ResourceExhausted that the disk is full, and DataLoss, of Open,
// List and what reads a File, that the disk cannot give back what was written: a bad sector.
class FileSystem {
 public:
  virtual ~FileSystem() = default;

  virtual absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) = 0;
  // Names (without path) of what is in the directory, sorted. NotFound if the directory is absent.
  virtual absl::StatusOr<std::vector<std::string>> List(const std::string& directory) = 0;
  // Creates it and its missing parents, readable by the owner only (0700), durable at once. OK if
  // it is there.
  virtual absl::Status CreateDirectory(const std::string& directory) = 0;
  // Makes creations, renames and removals in the directory durable.
  virtual absl::Status SyncDirectory(const std::string& directory) = 0;
  // Replaces `to` if it is there; atomic in memory, durable only after SyncDirectory.
  virtual absl::Status Rename(const std::string& from, const std::string& to) = 0;
  virtual absl::Status Remove(const std::string& path) = 0;
  // The same, of a large file whose content nobody needs any more: neither whoever has it open, nor
  // after a crash that brings the name back. Its space is given back in the background, part by
  // part, so that nobody's sync has to wait for all of it.
  virtual absl::Status RemoveGradually(const std::string& path) = 0;
  // Removes a directory and all that is in it; OK if it is absent.
  virtual absl::Status RemoveTree(const std::string& directory) = 0;
  virtual bool Exists(const std::string& path) = 0;
  // What this process may still write to the disk of the directory, as far as the system can tell;
  // UINT64_MAX if the disk has no size of its own.
  virtual absl::StatusOr<uint64_t> FreeBytes(const std::string& directory) = 0;
  // FailedPrecondition if another process (or another holder in this one) has it.
  virtual absl::StatusOr<std::unique_ptr<DirectoryLock>> Lock(const std::string& directory) = 0;

  // Runs `work`, which may block, off the caller's lane, then `done` with its result on `lane`.
  // Works run one at a time, in the order given, and never hold up a WriteAndSync. `work` may use
  // this file system, and files that nobody else uses meanwhile; whatever else it touches must be
  // its own until `done`.
  using Work = absl::AnyInvocable<absl::Status()>;
  virtual void RunInBackground(Work work, Executor* lane, File::SyncDone done) = 0;
};

// Replaces the file at `path` by `bytes` so that a crash leaves the old one or the new one, never a
// mix: a temporary file, its sync, a rename, the directory's sync. Blocks.
absl::Status ReplaceFile(FileSystem& fs, const std::string& path, std::string_view bytes);

// The whole file, if it does not change meanwhile. Blocks.
absl::StatusOr<std::string> ReadFile(FileSystem& fs, const std::string& path);

// Bytes of a file from `begin` to before `end`.
struct FileRange {
  uint64_t begin = 0;
  uint64_t end = 0;

  friend bool operator==(const FileRange&, const FileRange&) = default;
};
// As ReadFile, but what the disk cannot give back reads as zeros, and `unreadable` says where that
// is: whole blocks, ascending.
absl::StatusOr<std::string> ReadDamagedFile(FileSystem& fs, const std::string& path,
                                            std::vector<FileRange>& unreadable);

// The directory part of a path, "." if there is none.
std::string DirectoryOf(const std::string& path);

}  // namespace conclave
