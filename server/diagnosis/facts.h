// The input of a diagnosis: what one member knows about its cluster, and what the other members
// have answered it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/proto/diagnosis.pb.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::server::diagnosis {

struct MemberFacts {
  uint64_t id = 0;
  std::string name = {};  // its ID in hexadecimal if it has not started
  bool has_started = true;
  bool votes = true;  // in Raft's configuration, which can differ from the member list
  bool is_replica = false;
  std::optional<etcdserverpb::StatusResponse> status = {};  // empty if it did not answer
  std::optional<conclavepb::MemberVitals> vitals = {};      // also empty for earlier releases
  bool is_earlier_release = false;  // it answered that it does not know the call for its vitals
  // The least by which its clock is ahead of the diagnosing member's. Negative if it is behind.
  int64_t clock_offset_ms = 0;
};

struct SpareFacts {
  std::string name = {};
  std::string peer_url = {};
  // Has only its TLS files, and is empty if the spare did not respond.
  std::optional<conclavepb::MemberVitals> vitals = {};
};

struct AlarmFacts {
  etcdserverpb::AlarmType type = etcdserverpb::NONE;
  uint64_t member = 0;
  bool is_automatic = false;  // the cluster raised it, and clears it when the cause is gone
};

struct TreeFacts {
  int64_t nodes = 0;  // without the system nodes
  int64_t sessions = 0;
  int64_t keys = 0;  // of the store that hold the tree
};

// A staged rollout of a configuration that has not ended.
struct RolloutFacts {
  std::string name = {};     // of the configuration
  bool is_readable = true;   // the caller may read the rollout's stage
  std::string stopped = {};  // why the cluster has stopped it, or empty
  int64_t version = 0;
  int percent = 0;
  bool has_controller = false;
  bool is_baking = false;
  int64_t published_seconds = 0;  // since the Unix epoch, by the publisher's clock
  int64_t bake_seconds = 0;       // of all stages up to the current one
};

// The instances of one configuration that report a failure.
struct FailedInstances {
  std::string name = {};    // of the configuration
  bool is_readable = true;  // the caller may read the reports
  int64_t failing = 0;
  int64_t rejected = 0;
  int64_t troubled = 0;  // their readers have a fault of their own, in any state
};

struct Rollouts {
  std::vector<RolloutFacts> found = {};
  std::vector<FailedInstances> failures = {};  // with or without a rollout
  bool is_complete = true;                     // all stages and reports were read
};

// An election or lock whose prefix has a key that is not one of its candidates.
struct BlockedQueue {
  std::string name = {};
  std::string key = {};
  int64_t lease = 0;             // of that key
  std::string nested_name = {};  // of the queue to which the key belongs, or empty
  bool blocks_now = false;       // otherwise it blocks only the candidates that came after it
  int64_t other_keys = 0;        // that block too
  bool is_readable = true;       // the caller may read the prefix
};

struct Elections {
  enum class Coverage : uint8_t { kComplete, kPartial, kFailed };

  int64_t count = 0;  // of the elections and locks that have a candidate
  std::vector<BlockedQueue> blocked = {};
  Coverage coverage = Coverage::kComplete;
};

struct ClusterFacts {
  std::string own_name = {};  // of the diagnosing member
  uint64_t own_id = 0;
  int64_t now_seconds = 0;  // since the Unix epoch
  std::vector<MemberFacts> members = {};
  std::vector<SpareFacts> spares = {};
  std::vector<AlarmFacts> alarms = {};
  int64_t keys = 0;
  int64_t revision = 0;
  int64_t uncompacted_revisions = 0;
  uint64_t kept_bytes = 0;
  int64_t quota_bytes = 0;  // 0 or less if there is none
  int64_t target_size = 0;  // 0 if the cluster was not started with --join
  bool is_forming = false;  // it has not had that many voters yet
  bool is_auth_enabled = false;
  std::optional<TreeFacts> tree = {};  // empty unless the ZooKeeper tree is enabled
  Rollouts rollouts = {};
  Elections elections = {};
};

}  // namespace conclave::server::diagnosis
