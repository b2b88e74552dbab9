// Shortens the election that follows an interruption of all links, which a service's leader has to
// outlast. It only repeats and delays messages, as the network may, so it cannot affect safety.
// Owned by RaftStage; main event loop.
//
// The core sends a pre-vote request once in one to two election timeouts. If the links were down,
// the cluster would stay without a leader for that long after they return. So the pacer repeats
// each unanswered request at the heartbeat interval while its connection is down or new. All voters
// then campaign at about the same time, and would split the vote. So a pre-candidate that hears of
// a better rival, with a later log or else a lower ID, holds back the grants for itself for a
// moment, once in each attempt.
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "base/executor.h"
#include "raft/core/core.h"
#include "raft/transport/peer_calls.h"
#include "raft/transport/transport.h"

namespace conclave::server {

class PreVotePacer {
 public:
  using Deliver = std::function<void(raft::Message message)>;

  // `deliver` takes the grants that were held back. Nothing is owned.
  PreVotePacer(Executor* executor, const raft::Core* core, raft::Transport* transport,
               const PeerCalls* peers, Deliver deliver);
  ~PreVotePacer();
  PreVotePacer(const PreVotePacer&) = delete;
  PreVotePacer& operator=(const PreVotePacer&) = delete;

  // Notes the pre-vote requests among `messages`, which are about to be sent.
  void OnSending(const std::vector<raft::Message>& messages);
  // Returns true if the core may receive `message` now. Otherwise delivers it later.
  bool Admit(const raft::Message& message);

 private:
  struct Attempt {
    raft::Term asked;
    std::map<raft::NodeId, raft::Message> unanswered = {};
    bool has_yielded = false;
  };

  // Returns true while the core is a pre-candidate in `attempt_`.
  bool IsCurrent() const;
  void OnRival(raft::NodeId rival, const raft::VoteRequest& request);
  void RepeatAfter(Duration delay);
  void Repeat();
  void Release();

  Executor* const executor_;
  const raft::Core* const core_;
  raft::Transport* const transport_;
  const PeerCalls* const peers_;
  const Deliver deliver_;
  Attempt attempt_;
  std::map<raft::NodeId, raft::Message> held_;  // the latest grant of each voter
  TimerId repeat_timer_ = 0;
  TimerId release_timer_ = 0;  // grants are held back while it is pending
};

}  // namespace conclave::server
