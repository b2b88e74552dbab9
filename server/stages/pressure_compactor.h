// Compacts the oldest history when this member's quota or disk would soon make puts fail. Every
// member that can raise NOSPACE decides for itself, because only it knows its disk. Members that
// decide at the same time choose about the same revision. A recent large delete is spared for
// `undelete` until NOSPACE is near. Owned by Node, on the main event loop.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>

#include "absl/functional/any_invocable.h"
#include "base/executor.h"
#include "base/time.h"
#include "kvstore/mvcc/space_survey.h"
#include "kvstore/store.h"
#include "server/stages/auto_compactor.h"
#include "server/stages/command_proposer.h"
#include "server/stages/disk_quorum.h"
#include "server/stages/store_space.h"

namespace conclave::server {

class PressureCompactor {
 public:
  // Nothing is owned.
  struct Parts {
    UnderPressure mode;
    Executor* executor;
    kv::Store* store;
    StoreSpace* space;
    const DiskQuorum* disks;
    CommandProposer* proposer;
    absl::AnyInvocable<bool()> is_reliable;  // false if the store may be wrong or stalled
    absl::AnyInvocable<bool()> is_replica;   // a read replica only accounts for spared deletes
  };
  struct Compaction {
    Instant at;
    int64_t revision = 0;
    bool for_disk = false;  // or for the quota
  };

  explicit PressureCompactor(Parts parts);
  ~PressureCompactor();
  PressureCompactor(const PressureCompactor&) = delete;
  PressureCompactor& operator=(const PressureCompactor&) = delete;

  // Starts the periodic checks.
  void Start();
  // Checks the quota, which fast writes can fill between two periodic checks.
  void OnApplied();

  // Returns true if this member compacts under pressure.
  bool enabled() const;
  // Returns true if writing `bytes` more would bring a compaction of `revision` close.
  bool WouldEndanger(int64_t revision, uint64_t bytes) const;
  // Returns true while a search for large deletes or a compaction is pending. WouldEndanger may
  // then turn false without any further write.
  bool IsMakingSpace() const;
  // Returns the latest compaction that this run of the member needed, unless its cause was a
  // disk that has since been enlarged or cleared of other files.
  const std::optional<Compaction>& last() const { return last_; }

 private:
  // Limits the scans of the history: the next is due when a quarter of the headroom has been used.
  class Trigger {
   public:
    bool IsDue(int64_t headroom, int64_t low_headroom);
    void OnDecided(int64_t headroom) { peak_ = headroom; }

   private:
    int64_t peak_ = INT64_MAX;  // the most headroom since the last decision
  };

  void Tick();
  bool IsReady();
  void CheckQuota(uint64_t rejected_bytes, bool has_alarm);
  void CheckDisk(bool has_new_history);
  void SampleRevision();
  // Returns the revision above which large deletes are spared.
  int64_t RecentAfter() const;
  // Spares recent large deletes if `slack`, the space that is left for that, is positive.
  void Compact(const kv::CompactionGoal& goal, int64_t slack, bool for_disk);
  void Propose(int64_t revision, bool for_disk);
  void RetryLater();

  Parts parts_;
  Trigger quota_trigger_;
  Trigger disk_trigger_;
  int64_t scanned_revision_ = 0;
  int64_t searched_revision_ = 0;      // for large deletes
  std::deque<int64_t> samples_ = {0};  // the store's revision at each minute of the last hour
  Instant next_sample_ = {};
  std::optional<int64_t> awaited_reclaim_;
  bool busy_ = false;
  bool paused_ = false;  // until the next periodic check
  std::optional<Compaction> last_;
  int64_t ample_headroom_ = 0;  // more than the store itself could have freed since the decision
  TimerId timer_ = 0;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
