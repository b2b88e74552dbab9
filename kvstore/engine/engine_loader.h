// Fills an empty engine with sorted rows, for a received snapshot or a restore. Loading needs no
// lookups and no merging, so it is several times as fast as writing. Blocks. One thread at a time.
#pragma once

#include <memory>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "kvstore/engine/engine.h"

namespace conclave::kv {

class EngineLoader {
 public:
  virtual ~EngineLoader() = default;

  // Adds a row. Keys with the same first byte must ascend, and those with different ones may
  // alternate. Does nothing after an error, which EndBatch and Finish return.
  virtual void Add(std::string_view key, std::string_view row) = 0;
  // Marks the end of some rows, and returns the first error so far: ResourceExhausted if the disk
  // is full, and DataLoss if a key is reserved for the engine.
  virtual absl::Status EndBatch() = 0;
  // Returns the engine, which lives as long as the loader. Its rows are durable after its Flush.
  virtual absl::StatusOr<Engine*> Finish() = 0;

  // A row that shares a value of at least this size may be added as a pointer (value_pointer.h).
  // Returns 0 if no row may.
  virtual size_t pointer_bytes_min() const { return 0; }
  // Returns a temporary file on the engine's disk, or null if the engine is in memory. The file
  // must be closed before Finish.
  virtual absl::StatusOr<std::unique_ptr<File>> NewScratchFile() { return nullptr; }
};

// Loads any engine through its Write, once for each EndBatch.
class BatchLoader : public EngineLoader {
 public:
  explicit BatchLoader(Engine* engine) : engine_(engine) {}
  explicit BatchLoader(std::unique_ptr<Engine> engine)
      : engine_(engine.get()), owned_(std::move(engine)) {}

  void Add(std::string_view key, std::string_view row) override { batch_.Put(key, row); }
  absl::Status EndBatch() override {
    if (!batch_.empty() && engine_->CheckSpace().ok()) engine_->Write(batch_);
    batch_.Clear();
    return engine_->CheckSpace();
  }
  absl::StatusOr<Engine*> Finish() override {
    if (absl::Status status = EndBatch(); !status.ok()) return status;
    return engine_;
  }

 private:
  Engine* const engine_;
  const std::unique_ptr<Engine> owned_;
  WriteBatch batch_;
};

}  // namespace conclave::kv
