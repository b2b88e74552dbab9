// Removes deleted data from the engine's files, on a thread of its own. A sweep merges a key range
// whose tombstones cost readers too much. A purge (Engine::Purge) cleans all files.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "base/posix_executor.h"
#include "kvstore/engine/compaction_gate.h"
#include "kvstore/engine/dead_spans.h"
#include "kvstore/engine/engine.h"
#include "kvstore/engine/table_list.h"
#include "kvstore/engine/table_merger.h"
#include "kvstore/engine/value_collector.h"
#include "kvstore/engine/value_files.h"

namespace conclave::kv {

class Sweeper {
 public:
  // The pointers must outlive the sweeper.
  struct Parts {
    Engine* engine;
    FileSystem* fs;
    std::string directory;
    Database database;
    CompactionGate* gate;
    std::mutex* table_writes;  // see TableMerger
    DeadSpans* dead_spans;
    ValueFiles* files;
    ValueCollector* collector;  // null without value files
  };

  explicit Sweeper(Parts parts);

  // ---- Any thread. None of these blocks. ----

  // Counts the steps that dead rows in the range have cost. Sweeps it once that is cheaper.
  void OnWaste(DeadSpan range);
  // Notes that deletes of history were written. Without any, a purge has nothing to do.
  void OnHistoryDeleted() { purged_ = false; }
  // Implements Engine::Purge. All requests that arrive during a purge share the next one.
  Engine::PurgeResult Purge();
  // Aborts all work after its current step. Must precede the destructor.
  void Stop();

 private:
  struct Request {
    absl::Status status;
    std::atomic<bool> done = false;
  };

  void SweepNext();
  std::optional<DeadSpan> TakeDueRange();
  absl::Status RunPurge();
  absl::Status PurgeValueFiles();
  // Flushes the engine. Fails if the flush ended early, for lack of space or after Stop.
  absl::Status Flush();
  // Waits for the views that pin tables now. Merging those tables would only take more space.
  absl::Status AwaitViews();
  // Merges the range, as long as `spare_bytes` of the disk remain free.
  absl::Status MergeTables(const DeadSpan& range, uint64_t spare_bytes);
  absl::Status CheckSpace(uint64_t spare_bytes) const;
  // Waits until all files that are replaced by now are removed.
  absl::Status AwaitRemoval();
  absl::StatusOr<std::set<std::string>> UnlistedFiles() const;
  // Repeats `attempt` while it fails with `code`, for about `limit`. Returns its last result, or
  // Aborted after Stop.
  absl::Status Retry(absl::StatusCode code, Duration limit,
                     absl::FunctionRef<absl::Status()> attempt);

  const Parts parts_;
  TableList tables_;
  TableMerger merger_;
  std::atomic<bool> purged_ = false;

  std::mutex mutex_;  // guards the following
  std::condition_variable stopped_;
  bool stop_ = false;
  bool sweeping_ = false;  // or resting after a sweep
  SpanList waste_;
  std::shared_ptr<Request> next_purge_;

  PosixExecutor thread_;  // last, because its tasks use the rest
};

}  // namespace conclave::kv
