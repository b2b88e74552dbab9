// What an observer has found out about a cluster. The observer is a member, or `conclavectl status`
// if the servers are etcd or an earlier release.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace conclave::health {

struct CatchUp {
  enum class Kind { kLog, kSnapshot, kRepair };  // as in diagnosis.proto

  Kind kind = Kind::kLog;
  std::string progress = {};  // as ProgressText returns it
};

struct Member {
  uint64_t id = 0;
  std::string name = {};  // its ID in hexadecimal if it has not started
  bool has_started = true;
  bool votes = true;
  bool is_replica = false;
  bool answers = false;
  std::string silence = {};  // why it does not answer, if that is known
  // The rest is the member's answer.
  uint64_t leader = 0;
  uint64_t term = 0;
  bool is_stalled = false;  // it stores no writes, because its disk is full or hangs
  bool disk_hangs = false;
  bool has_figures = false;  // the indexes and sizes are known
  uint64_t commit_index = 0;
  uint64_t applied_index = 0;
  int64_t used_bytes = 0;
  int64_t quota_bytes = 0;               // 0 or less if there is none
  std::vector<std::string> errors = {};  // that no other fact describes
  std::optional<CatchUp> catch_up = {};
};

struct Alarm {
  enum class Type { kNoSpace, kCorrupt };

  Type type = Type::kNoSpace;
  uint64_t member = 0;
  bool is_automatic = false;  // the cluster raised it, and clears it when the cause is gone
  bool is_disk_full = false;
  bool is_contradicted = false;  // the member has committed entries that the leader lacks
};

struct WaitingNode {
  enum class State { kSpare, kWaiting, kBlocked };

  std::string name = {};
  State state = State::kWaiting;
  std::string reason = {};
};

struct Cluster {
  std::string observer = {};  // a member's name, or the name of the command
  std::vector<Member> members = {};
  bool has_member_list = true;  // if not, `members` are only those that the user has named
  // A quorum is known to work, even if the observer cannot reach its members.
  bool is_quorum_confirmed = false;
  std::vector<Alarm> alarms = {};
  std::vector<WaitingNode> waiting = {};
  std::optional<bool> uses_join = {};  // empty if it is not known
  int64_t target_size = 0;             // 0 if there is none, or it is not known
  bool is_forming = false;             // it has not had that many voters yet
  bool has_tree = false;               // the ZooKeeper tree is enabled
};

}  // namespace conclave::health
