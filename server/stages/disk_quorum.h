// Decides whether this member's lack of disk space concerns the cluster (storage.md). A member with
// little space reports its level to the leader, which responds with the level of the best majority.
// Members with ample space send nothing. Owned by Node, on the main event loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "base/executor.h"
#include "raft/replica/replica.h"
#include "raft/transport/peer_calls.h"

namespace conclave::server {

// From worst to best. The numbers are on the wire.
enum class DiskLevel : uint8_t {
  kStalled = 0,  // it is short and no longer follows the leader. A member that is down counts too
  kShort = 1,    // more data would take the reserve for deletes
  kTight = 2,    // it will soon be short
  kAmple = 3,
};

class DiskQuorum {
 public:
  // Nothing is owned.
  struct Parts {
    raft::NodeId member;
    Duration election_timeout;
    Executor* executor;
    PeerCalls* peers;
    Replica* replica;
    const raft::RoleChange* role;
    absl::AnyInvocable<bool(raft::NodeId)> may_lead;
    Task shedding_changed;
  };

  explicit DiskQuorum(Parts parts);
  ~DiskQuorum();
  DiskQuorum(const DiskQuorum&) = delete;
  DiskQuorum& operator=(const DiskQuorum&) = delete;

  // Takes the result of a check of the disks, about once a second. Transfers the leadership of a
  // short member. Calls `confirmed` if the leader responds, which brings IsNeeded up to date.
  void Update(DiskLevel measured, Task confirmed);

  // Returns true if the disk is short, or too small for a snapshot that this member needs.
  bool IsShort() const { return level_ <= DiskLevel::kShort; }
  // Returns true if this member votes and is not stalled, and no majority is at a better level.
  bool IsNeeded() const;
  // Returns true if a majority is at a better level. Without a leader, both return false.
  bool IsDispensable() const { return majority_ && *majority_ > level_; }
  // Returns true if this member is stalled and dispensable, so clients must use the others.
  bool sheds_clients() const { return sheds_clients_; }
  // Returns true if `member` is stalled. Only the leader knows that of the others.
  bool IsStalled(raft::NodeId member) const { return ReportedLevel(member) == DiskLevel::kStalled; }
  // Returns true on a leader that has a majority with space, if `member` is down or stalled.
  bool ContinuesWithout(raft::NodeId member) const;

 private:
  struct Report {
    DiskLevel level;
    Instant at;
  };

  DiskLevel ReportedLevel(raft::NodeId member) const;
  void Probe();
  void Send(Task confirmed);
  void SetMajority(std::optional<DiskLevel> level);

  // These run on the leader.
  void OnReport(std::string_view request, PeerCalls::Answer answer);
  DiskLevel LevelOf(raft::NodeId member) const;
  DiskLevel MajorityLevel() const;
  void HandOver();

  Parts parts_;
  DiskLevel level_ = DiskLevel::kAmple;
  std::optional<DiskLevel> majority_;
  bool sheds_clients_ = false;
  bool sending_ = false;
  bool probing_ = false;
  std::optional<Instant> behind_since_;  // the start of the oldest probe that has not succeeded
  std::map<raft::NodeId, Report> reports_;
  Instant informed_at_ = kNever;  // when this leader has the reports of all members
  Instant next_transfer_ = {};
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
