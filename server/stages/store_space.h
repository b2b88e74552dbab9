// The store's use of its quota and its disk. Deleting keys takes disk space before it frees any, so
// a reserve must stay free: enough to delete all keys, compact them and merge the tables. This
// class estimates the reserve, and rewrites the store's files when the disk is short. Owned by
// SpaceWatch, on the main event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/executor.h"
#include "base/time.h"
#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/space_survey.h"
#include "kvstore/store.h"
#include "server/stages/long_reads.h"

namespace conclave::server {

// The NOSPACE alarm stays on until this part of the quota is free.
inline constexpr uint64_t kFreePartOfQuota = 20;
// The free space of a disk without a known limit.
inline constexpr uint64_t kUnlimitedBytes = uint64_t{1} << 60;

class StoreSpace {
 public:
  // Nothing is owned.
  struct Parts {
    Executor* executor = nullptr;
    const std::shared_ptr<kv::Engine>* engine = nullptr;
    LongReads* reads = nullptr;
    Task flush;    // starts a flush that also truncates the log
    Task changed;  // reports the result of a measurement in the background
  };

  // `quota_bytes` is 0 if there is no quota.
  StoreSpace(const kv::Store* store, uint64_t quota_bytes) : store_(store), quota_(quota_bytes) {}
  StoreSpace(const StoreSpace&) = delete;
  StoreSpace& operator=(const StoreSpace&) = delete;

  // Must precede OnDiskChecked and Measure.
  void Start(Parts parts) { parts_ = std::move(parts); }
  // Counts applied entries of this size.
  void OnApplied(size_t bytes);
  // Takes the free space of the store's disk, of which `needed` is not available for the reserve.
  void OnDiskChecked(uint64_t free, uint64_t needed);
  // Returns true if the writes since the last check may have used much of the headroom.
  bool NeedsDiskCheck() const;

  // Returns the bytes that count toward the quota. They exclude the delete events of the compacted
  // revision, because removing those needs a later revision, and so a write. They also exclude
  // SparedEventBytes.
  uint64_t ChargedBytes() const;
  // Returns true if `bytes` more fit into the quota. Otherwise it records the request's size.
  bool Admit(uint64_t bytes);
  // Returns the size of the largest request that was rejected since the last call, or 0.
  uint64_t TakeRejectedBytes() { return std::exchange(rejected_, 0); }
  uint64_t quota_bytes() const { return quota_; }

  // Adds large deletes, in ascending order, whose history may stay although space is short.
  void Spare(const std::vector<kv::LargeDelete>& deletes);
  // Returns the first revision of the oldest such delete that ends above `after`, or INT64_MAX.
  int64_t FirstSpared(int64_t after) const;
  // Returns the kept bytes of their delete events, until a compaction has removed their values.
  uint64_t SparedEventBytes() const;
  // Makes Admit treat the bytes of this postponed compaction as free until it has happened.
  void SetPostponed(kv::CompactionChoice compaction) { postponed_ = compaction; }
  // While the history is searched for such deletes, Admit accepts a few writes into a store that is
  // above its quota, because their events may be the cause.
  void SetSearching(bool searching) { grace_bytes_ = searching ? quota_ / kFreePartOfQuota : 0; }

  // Returns the free disk space beyond the reserve. It is negative if the disk is short.
  int64_t disk_headroom() const { return available_ - static_cast<int64_t>(cleanup_); }
  // Returns the headroom below which the disk will soon be short.
  int64_t LowDiskHeadroom() const;
  // Returns true while the reserve is being estimated again.
  bool surveying() const { return surveying_; }
  // Returns true if the disk has the space to delete all keys at once.
  bool HasReserve() const { return cleanup_ <= free_; }
  // Returns ResourceExhausted if the reserve is missing and the delete is too large for the disk.
  absl::Status CheckDeletedKeys(int64_t keys) const;

  // Has the disk space of the history up to the compacted `revision` freed. Returns true once the
  // headroom includes that space, or if the disk is short and freeing it has failed.
  bool Reclaim(int64_t revision);
  // Runs `read` on a view of the store in the background. `done` gets nothing if the read
  // executors are overloaded.
  void Measure(absl::AnyInvocable<uint64_t(const kv::EngineReader&)> read,
               absl::AnyInvocable<void(std::optional<uint64_t>)> done);

 private:
  struct Survey {
    int64_t revision = 0;
    int64_t keys = 0;
    uint64_t written = 0;
    uint64_t cleanup = 0;
    std::weak_ptr<kv::Engine> engine = {};  // expires when a snapshot replaces it
  };

  void SurveyIfNeeded();
  void MeasureLeftovers();
  void ReclaimIfNeeded();

  const kv::Store* const store_;
  const uint64_t quota_;
  Parts parts_;

  uint64_t kept_ = 0;     // after the last applied entry
  uint64_t written_ = 0;  // about the kept bytes that this run has added
  uint64_t written_at_check_ = 0;
  uint64_t free_ = kUnlimitedBytes;
  int64_t available_ = kUnlimitedBytes;  // for the cleanup
  uint64_t cleanup_ = 0;                 // kv::EstimateCleanupBytes, current if the disk is tight
  Survey survey_;
  bool surveying_ = false;

  std::vector<kv::LargeDelete> spared_;
  kv::CompactionChoice postponed_;
  uint64_t grace_bytes_ = 0;
  uint64_t rejected_ = 0;
  int64_t leftover_revision_ = -1;
  uint64_t leftover_bytes_ = 0;  // of that revision's delete events

  // These three are compacted revisions.
  int64_t reclaim_wanted_ = -1;
  int64_t reclaimed_ = -1;
  int64_t reclaiming_ = -1;
  kv::Engine::PurgeResult purge_;  // empty unless it runs
  bool reclaim_failed_ = false;
  Instant next_reclaim_ = {};
};

}  // namespace conclave::server
