// Reads all live values and table blocks of an engine in small steps, so that corruption is found
// and repaired (read_repair.h) while the other members still have intact copies. It ends the
// process only if RepairSource::OnlyRestartRepairs. Step and Recheck block, and run on one thread
// at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/engine/engine.h"
#include "kvstore/engine/read_repair.h"
#include "kvstore/engine/table_file.h"

namespace leveldb {
class DB;
}

namespace conclave::kv {

class ValueCollector;

class Scrubber {
 public:
  // The pointers must outlive the scrubber.
  struct Parts {
    const Engine* engine;
    leveldb::DB* db;
    const ValueFiles* files;
    const ValueLayout* layout;
    ReadRepair* repair;
    ValueCollector* collector;
    std::string directory;
  };

  explicit Scrubber(Parts parts) : parts_(std::move(parts)) {}

  // Checks about `bytes` more, and returns true if that completes a pass over all files. The first
  // pass is short: it checks only that each file exists, is complete and has a valid index.
  bool Step(uint64_t bytes);
  // Retries the listed corruption in turn, until one repair fails. Copies a value file that
  // cannot be repaired in place.
  void Recheck();

  // ---- Any thread. ----

  // Enables repairs that need a peer. Call it once.
  void SetSource(std::shared_ptr<RepairSource> source) const {
    parts_.repair->SetSource(std::move(source), *parts_.layout);
  }
  RepairReport report() const { return parts_.repair->report(); }
  // Returns this member's copy of a value for a peer, or an empty string if it has none. Blocks,
  // but never waits for a peer. The copy may be corrupt, so the peer must verify it.
  std::string ReadCopy(ValueId id) const;

 private:
  struct OpenTable {
    std::unique_ptr<File> file;
    std::vector<TableBlock> blocks;
  };

  // These return the bytes that they have read, or `bytes` after a failed repair.
  uint64_t StepThroughValues(uint64_t bytes);
  uint64_t StepThroughTable(uint64_t bytes);
  // These return true if the part is intact now, or no longer exists.
  bool RecheckValue(ValueId id) const;
  bool RecheckTable(const std::string& path, uint64_t offset) const;

  std::optional<std::string> FindInCorruptBlocks(const std::string& key) const;
  // Returns the first file that ends at or after `id`, or null.
  std::shared_ptr<const ValueFile> FileFrom(ValueId id) const;
  std::vector<std::string> LiveTables() const;
  bool IsLive(const std::string& table) const;
  absl::StatusOr<OpenTable> Open(const std::string& path) const;

  const Parts parts_;
  bool first_pass_ = true;
  // A pass checks the values first. Files that are written meanwhile wait for the next pass.
  bool in_pass_ = false;
  std::optional<ValueId> next_value_;
  ValueId last_value_;
  std::vector<std::string> tables_;  // that remain; the last is being checked
  size_t next_block_ = 0;
  CorruptPart rechecked_;  // last
};

}  // namespace conclave::kv
