// Raises the NOSPACE alarm when this member's store reaches its quota, or its disk is short and
// no majority has space (disk_quorum.h). The cluster then stops growing while there is still space
// for deletes, compactions and merges. An alarm that is disarmed too early returns
// (etcd-v3-behaviour.md section 10.3). A member clears its own alarm when the cause is gone, and
// others do that for a member that cannot. On the main event loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/executor.h"
#include "base/file_system.h"
#include "base/time.h"
#include "base/types.h"
#include "kvstore/store.h"
#include "server/stages/command_proposer.h"

namespace conclave::server {

class DiskQuorum;
class LongReads;
class StoreSpace;

struct SpaceWatchOptions {
  std::vector<std::string> directories = {};  // of the log, and last the engine's
  // Space is short if less than this is left after the engine has flushed what it holds. The
  // engine's disk also needs the reserve of store_space.h.
  uint64_t free_bytes_min = 64 << 20;
  Duration look_every = Seconds(1);
  // How long there must have been enough before the alarm ends, or it would come and go each second
  // where somebody else fills the disk.
  Duration calm = Seconds(5);
  uint64_t quota_bytes = 0;                   // of Store::KeptBytes; 0: none
  uint64_t delete_memory_bytes = UINT64_MAX;  // that one request may take (delete_size.h)
};

enum class SpaceNews {
  kDiskShort,
  kDiskHasRoom,
  kNoMajorityHasSpace,  // the alarm is about to be raised
  kQuotaReached,        // likewise
  kQuotaHasRoom,        // and about to be lifted, also if a full disk caused it
};

class SpaceWatch {
 public:
  using Observer = absl::AnyInvocable<void(SpaceNews news)>;

  // Nothing is owned, all must outlive it. Without a file system it knows only what the log tells.
  SpaceWatch(SpaceWatchOptions options, raft::NodeId member, Executor* lane,
             FileSystem* file_system, kv::Store* store, CommandProposer* proposer,
             Observer observer);
  ~SpaceWatch();
  SpaceWatch(const SpaceWatch&) = delete;
  SpaceWatch& operator=(const SpaceWatch&) = delete;

  // `unflushed_bytes` returns how much the engine has yet to write. `flush` starts a flush that
  // also truncates the log.
  void Start(const std::shared_ptr<kv::Engine>* engine, LongReads* reads, DiskQuorum* quorum,
             absl::AnyInvocable<uint64_t()> unflushed_bytes, Task flush);
  // Looks at the disks early if writes are fast enough to fill them between two looks.
  void OnApplied(size_t bytes);
  // From the log: it has given up its reserve, or made it anew (Wal::SetSpaceObserver).
  void SetLogShort(bool is_short);

  bool low() const { return low_; }
  // Returns the least free space of the disks at the last check.
  uint64_t free_bytes() const { return free_bytes_; }
  // Returns the store's use of its quota and its disk.
  StoreSpace& store_space() { return *store_space_; }

  // Whether the store may come to keep `bytes` more. If not, and it is nearly full, the alarm is
  // raised. What is under way in the log is not counted: the store may pass its quota by that.
  bool HasRoomFor(uint64_t bytes);
  // Returns ResourceExhausted if the disk cannot take the rows that this delete would write, and
  // InvalidArgument if they would take too much memory.
  absl::Status CheckDelete(const etcdserverpb::DeleteRangeRequest& request) const;
  absl::Status CheckDelete(const etcdserverpb::TxnRequest& request) const;

 private:
  template <typename Request>
  absl::Status CheckDeletesOf(const Request& request) const;
  void LookLater();
  void Look();
  void OnLooked(const std::vector<uint64_t>& free_bytes, uint64_t unflushed);
  void Judge();
  void OnLevelConfirmed();
  bool AlarmIsOn() const;
  bool IsNearlyFull() const;
  void RaiseAlarm();
  void LiftOwnAlarm();
  void LiftAlarmsOfOthers();
  void ProposeAlarm(etcdserverpb::AlarmRequest::AlarmAction action, uint64_t member);

  const SpaceWatchOptions options_;
  const raft::NodeId member_;
  Executor* const lane_;
  FileSystem* const file_system_;
  kv::Store* const store_;
  CommandProposer* const proposer_;
  Observer observer_;
  DiskQuorum* quorum_ = nullptr;
  uint64_t free_bytes_ = 0;
  absl::AnyInvocable<uint64_t()> unflushed_bytes_;
  std::unique_ptr<StoreSpace> store_space_;
  uint64_t applied_bytes_ = 0;  // since the last look began
  bool disk_short_ = false;
  bool log_short_ = false;
  bool low_ = false;
  Instant last_low_ = {};  // when the disk was last a reason for the alarm
  bool proposing_ = false;
  TimerId timer_ = 0;  // 0 during a look
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

// Whether a NOSPACE alarm of any member is on: then nothing may make the store grow.
bool IsOutOfSpace(const kv::Store& store);

}  // namespace conclave::server
