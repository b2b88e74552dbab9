// The Health call between members (peer-protocol.md). A safeguard uses it to learn whether another
// member would do better, before it acts. Owned by Replica; main event loop.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "base/executor.h"
#include "raft/core/core.h"
#include "raft/transport/peer_calls.h"

namespace conclave::server {

struct HealthReport {
  raft::Term term;
  raft::LogIndex last_index;
  raft::LogIndex applied;
  size_t backlog_bytes = 0;
  Duration disk_latency{};  // see LogWatchdog::latency
  bool can_lead = false;
  bool leader_is_late = false;     // see Takeover::LeaderIsLate
  bool leader_is_stalled = false;  // see Takeover::LeaderIsStalled
  uint64_t leader_capacity = 0;    // see Takeover::LeaderCapacity
};

struct HealthAnswer {
  std::optional<HealthReport> report;  // releases up to e0efcbb0 send none
  Duration took{};
};

// The peers that responded in time.
using HealthAnswers = std::map<raft::NodeId, HealthAnswer>;

class PeerHealth {
 public:
  struct Hooks {
    std::function<HealthReport()> report;
    // Runs when `to` asks for the leadership of `term`.
    std::function<void(raft::NodeId to, raft::Term term)> hand_over;
  };
  struct Question {
    std::set<raft::NodeId> peers;
    Duration timeout;
    size_t padding_bytes = 0;  // to measure the bandwidth
  };
  using Done = absl::AnyInvocable<void(const HealthAnswers& answers)>;

  // Nothing is owned.
  PeerHealth(raft::NodeId member, Executor* executor, PeerCalls* peers, const raft::Core* core,
             Hooks hooks);
  ~PeerHealth();
  PeerHealth(const PeerHealth&) = delete;
  PeerHealth& operator=(const PeerHealth&) = delete;

  // Calls `done` once all peers have responded or failed, unless this object is destroyed first.
  void Ask(const Question& question, Done done);
  // Asks a leader to transfer its leadership to this member, or a follower to campaign. There is
  // no result.
  void AskForLeadership(raft::NodeId peer, raft::Term term, Duration timeout);

  HealthReport OwnReport() const { return hooks_.report(); }
  std::set<raft::NodeId> OtherVoters() const;
  // Returns true if `members` are a majority of every current voter set.
  bool IsQuorum(const std::set<raft::NodeId>& members) const;

 private:
  void Answer(std::string_view request, PeerCalls::Answer answer) const;

  const raft::NodeId member_;
  Executor* const executor_;
  PeerCalls* const peers_;
  const raft::Core* const core_;
  const Hooks hooks_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
