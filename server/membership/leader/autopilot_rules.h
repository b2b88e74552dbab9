// The decisions of the autopilot (autopilot.h): which waiting node to admit and which member to
// remove. Pure functions of the leader's view of the cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "base/time.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/roster.h"
#include "server/proto/peer.pb.h"

namespace conclave::server {

// How long a member must be unreachable before an empty node at its peer URL replaces it.
inline constexpr Duration kLostDiskAfter = Seconds(5);

struct MemberView {
  etcdserverpb::Member member;
  bool votes = false;  // in Raft, which is later than in the member list
  bool connected = false;
  Duration unreachable_for = {};  // as this leader has observed it
  bool removable = false;         // its removal would not endanger the quorum
  std::string zone = {};
};

struct ClusterView {
  kv::Roster roster;
  std::vector<MemberView> members = {};
  Duration replace_after = {};  // 0: never
  size_t replicas_max = 0;
  std::vector<std::string> join_urls = {};
  // These describe the leader's store.
  uint64_t kept_bytes = 0;
  uint64_t quota_bytes = 0;  // 0: none
  uint64_t disk_bytes = 0;   // for its files and their merges
};

// The leader's answer to a node that asks to join.
struct Admission {
  enum class Kind : uint8_t { kAdd, kRemoveFirst, kWait, kSpare, kBlocked };
  Kind kind = Kind::kWait;
  std::string reason = {};  // for the node's log and /readyz
  uint64_t member = 0;      // the member to remove, for kRemoveFirst
};

// Returns true if `member` has one of the peer URLs of `node`.
bool SharesPeerUrl(const etcdserverpb::Member& member, const peerpb::JoinRequest& node);

// Returns the next step for `node`, which is not in the member list.
Admission Admit(const ClusterView& cluster, const peerpb::JoinRequest& node);

// Returns a key by which the nodes get seats, the lowest first: the voters in the node's zone,
// a quota below the leader's, and the node's position in --join.
std::tuple<int64_t, bool, int64_t> SeatOrder(const ClusterView& cluster,
                                             const peerpb::JoinRequest& node);

// Returns a read replica that has been unreachable for too long.
std::optional<uint64_t> DeadReplica(const ClusterView& cluster);

// Returns true if the cluster has reached its target number of voters.
bool HasAllVoters(const ClusterView& cluster);

// Returns the member's name and ID for a message.
std::string DescribeMember(const etcdserverpb::Member& member);

}  // namespace conclave::server
