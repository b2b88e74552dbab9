// The bytes of one file of the memory file system, and which of its writes are not durable yet.
// Holds them once: what a program reads, with the old bytes under each unsynced write, so that a
// sync only forgets and a crash puts back.
//
// A failed sync is what a kernel makes of it: it reports the error once and takes what it could not
// write for written. Programs go on reading that, no later sync brings it to the medium, and a
// crash takes it; only writing it anew helps. One thread.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"

namespace conclave {

class MemoryFileContent {
 public:
  // The unit that a disk keeps or loses as a whole.
  static constexpr size_t kSectorBytes = 512;
  // The unit that a file system reads from the disk.
  static constexpr size_t kBlockBytes = 4096;

  // As a program reads it.
  const std::string& bytes() const { return bytes_; }

  // `number` ascends over all writes and truncations of all files.
  void Write(uint64_t number, uint64_t offset, std::string_view bytes);
  void Truncate(uint64_t number, uint64_t size);
  // All so far is durable, but for what an earlier sync has failed to write.
  void Sync();
  // Nothing of what is unsynced reaches the medium; with `random`, some of its sectors do.
  void FailSync(Random* random);

  bool synced() const { return unsynced_.empty() && missing_.empty(); }
  // Takes back the unsynced writes after `number`, as if they had never been.
  void TakeBackAfter(uint64_t number);

  // ---- What a crash leaves; it is durable from then on. ----
  void KeepNothing();
  // Each sector of each write, unless `lost_of_16` chances in 16 take it.
  void KeepSome(Random& random, uint64_t lost_of_16);
  // The first so many bytes of each write, by its number, and all truncations.
  void KeepFirst(const std::map<uint64_t, uint64_t>& kept_bytes);

  // Replaces bytes on the medium. Requires that all is synced and that they are within the file.
  void Damage(uint64_t offset, std::string_view bytes);
  // Likewise the block at `offset`, until all of it is written anew. Zeros are in its place, for
  // whoever looks past the error.
  void MakeUnreadable(uint64_t offset);
  bool IsReadable(uint64_t offset, uint64_t size) const;
  // A file system reads the rest of a block that is written in part.
  bool IsWritable(uint64_t offset, uint64_t size) const;

  // Bytes of each unsynced write, by its number.
  std::map<uint64_t, uint64_t> unsynced_sizes() const;

 private:
  struct Change {
    uint64_t number = 0;
    uint64_t offset = 0;  // of a write; of a truncation, the size it leaves
    uint64_t size = 0;    // of a write
    uint64_t old_size = 0;
    // The bytes that it replaced or cut off; once a write is taken back, its own.
    std::string other;
    bool truncation = false;
  };

  void Overlay(uint64_t offset, std::string_view bytes);
  void TakeBack(Change& change);
  // Leaves what was there before, and returns the changes.
  std::vector<Change> TakeAllBack();
  // Leaves what is on the medium, and returns what was not synced.
  std::vector<Change> LeaveDurable();
  void PutMediumInto(std::string& bytes) const;

  std::string bytes_;
  std::vector<Change> unsynced_;
  // Of each byte, whether a failed sync has left something else on the medium, and what; both empty
  // if there is no such byte.
  std::vector<bool> missing_;
  std::string medium_;
  std::set<uint64_t> unreadable_;  // blocks, by their offsets
};

}  // namespace conclave
