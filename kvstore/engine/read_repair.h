// Repairs a corrupt value or table block inside the read that finds it, so the reader only sees a
// slow read. Keeps a list of the corruption that remains. One for each engine. Any thread.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "base/file_system.h"
#include "kvstore/engine/value_files.h"
#include "kvstore/engine/value_pointer.h"

namespace conclave::kv {

// The engine's access to the rest of the cluster. Any thread. Calls may block for seconds.
class RepairSource {
 public:
  // Takes one peer's copies, in the order of their IDs. A copy may be empty or wrong.
  using Accept = absl::FunctionRef<bool(const std::vector<std::string>& copies)>;

  virtual ~RepairSource() = default;
  // Asks one peer after another until `accept` returns true. Returns false if it never does.
  virtual bool Fetch(std::span<const ValueId> ids, Accept accept) = 0;
  // Returns true if the store could be rebuilt now, from a peer or from the log.
  virtual bool CanRebuild() = 0;
  // Returns true if the member has no peer but its whole log, from which a restart can rebuild the
  // store. Does not block.
  virtual bool OnlyRestartRepairs() { return false; }
  // Writes a line to the member's log. Does not block.
  virtual void Log(std::string line) = 0;
};

// A table, or else a value. A value keeps its ID when it moves to another file.
struct CorruptPart {
  std::string table = {};
  ValueId value = {};
  friend auto operator<=>(const CorruptPart&, const CorruptPart&) = default;
};

struct Corruption {
  std::string text;
  uint64_t offset = 0;    // of the block in its table
  bool readable = false;  // reads get the correct bytes, but the file could not be corrected
};

struct RepairReport {
  // Further corruption is not listed until some is repaired.
  static constexpr size_t kListedMax = 16;

  std::map<CorruptPart, Corruption> unrepaired;
  uint64_t repaired = 0;
  std::string last_repair;
};

class ReadRepair {
 public:
  explicit ReadRepair(FileSystem* fs) : fs_(fs) {}

  // Enables repairs that need a peer.
  void SetSource(std::shared_ptr<RepairSource> source, const ValueLayout& layout);

  // Reads a value like ValueFiles::Read, and repairs it if necessary. Returns DataLoss if no peer
  // has a copy with the pointer's hash. Under a CachedOnly, corruption counts as a miss.
  absl::Status ReadValue(const ValueFiles& files, const ValueFileList& list, ValueId id,
                         const ValuePointer& pointer, char* out);
  // Does the same, but bypasses the engine's caches.
  absl::Status RereadValue(const std::string& path, const ValueFileInfo& info, ValueId id,
                           const ValuePointer& pointer, char* out);
  // Reads a block of a table, and repairs it if one bit has flipped or only values are corrupt.
  // Otherwise returns DataLoss. Under a CachedOnly it counts as a miss.
  absl::Status RereadBlock(File& file, const std::string& path, uint64_t offset,
                           std::span<char> block);

  // Lists corruption, and logs it if it is new.
  void Add(const CorruptPart& part, const Corruption& corruption);
  // Removes a part that is intact or no longer exists from the list.
  void Remove(const CorruptPart& part);
  // Counts the listed values from `first` to `last` as repaired, because their file was replaced.
  void OnRewritten(ValueId first, ValueId last);
  RepairReport report() const;
  // Returns true if a value from `first` to `last`, or any table, is listed as unreadable.
  bool MayHaveLostValue(ValueId first, ValueId last) const;

  // Returns false if the next run must keep the corrupt store, because nothing could replace it.
  bool MayDiscardStore() const;
  // See RepairSource. Reading corrupt data then ends the process even under a CorruptionGuard.
  bool OnlyRestartRepairs() const;

  FileSystem& fs() const { return *fs_; }

 private:
  std::shared_ptr<RepairSource> source() const;
  bool ReplaceValuesInBlock(std::span<char> block);
  void CountRepair(std::string text);

  FileSystem* const fs_;
  mutable std::mutex mutex_;  // guards all below, and is never held during I/O
  std::shared_ptr<RepairSource> source_;
  ValueLayout layout_;
  RepairReport report_;
};

}  // namespace conclave::kv
