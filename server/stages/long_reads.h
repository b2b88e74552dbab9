// Runs reads that would stall the main event loop on other executors, and notifies readers when
// the data under them goes away. Owned by Node. All calls and callbacks run on the main event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "kvstore/store.h"
#include "raft/replica/waiters.h"
#include "server/stages/disk_reads.h"
#include "server/stages/executors.h"
#include "server/stages/member_storage.h"
#include "server/stages/read_lanes.h"

namespace conclave::server {

// A view that is read in several chunks. It becomes null when a snapshot replaces the engine, and
// the reader must then continue in a new view.
struct HeldRange {
  std::shared_ptr<const kv::RangeView> view;
};

class LongReads {
 public:
  using Done = absl::AnyInvocable<void(const absl::Status&)>;

  LongReads(const Executors& executors, MemberStorage* storage, DiskReads* disk_reads);

  // Runs and destroys `work` on a read executor, then calls `done`. The current engine stays alive
  // until then. Fails at once with ErrTooManyRequests if too many of these reads are in progress.
  void Run(Task work, Done done);
  // Loads the result of Store::ColdReads into the engine's cache, then calls `done`. Fails at once
  // with ErrTooManyRequests if too many lookups are in progress.
  void ReadFromDisk(std::vector<kv::ColdRead> reads, Done done);

  // Keeps `view` for calls of ReadChunk.
  std::shared_ptr<HeldRange> Hold(std::unique_ptr<kv::RangeView> view);
  // Runs `work` on a read executor, then calls `done`. The view must not be null. The caller bounds
  // the number of chunks in progress (server/rpc/reply_budget.h).
  void ReadChunk(const HeldRange& held, absl::AnyInvocable<void(const kv::RangeView&)> work,
                 Task done);
  // Returns true if at most one long read is in progress. Only then may it read several chunks
  // concurrently, because several such readers would take all cores from the writers.
  bool HasSingleReader() const;

  // Calls `callback` after the next compaction, before any data is removed, if `owner` is alive.
  void WhenCompacted(std::weak_ptr<void> owner, Task callback) {
    compaction_waiters_.Add(std::move(owner), std::move(callback));
  }
  // Calls `callback` before a snapshot next replaces the engine, if `owner` is alive. The owner
  // must then release its views, except those that a call of Run is using.
  void WhenReplaced(std::weak_ptr<void> owner, Task callback) {
    replacement_waiters_.Add(std::move(owner), std::move(callback));
  }

  // ---- For Node. ----

  // Notifies the waiters if the applied entries included a compaction.
  void OnApplied();
  // Releases all views of the current engine, which is about to be replaced.
  void ReleaseViews();
  // Runs `task` on the background executor after all reads that are in progress have finished.
  void RunAfterReads(Task task);

 private:
  const Executors executors_;
  const kv::Store* const store_;
  DiskReads* const disk_reads_;
  ReadLanes reads_;
  ReadLanes extra_reads_;
  size_t running_ = 0;  // calls of Run
  std::vector<std::weak_ptr<HeldRange>> held_ranges_;
  Waiters compaction_waiters_;
  Waiters replacement_waiters_;
  int64_t compact_revision_;  // when the waiters were last notified
};

}  // namespace conclave::server
