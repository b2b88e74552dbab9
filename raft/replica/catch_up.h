// Whether this member may serve clients yet. One that has just started lacks what was committed
// while it was away, and one that joins lacks everything: it would answer serializable reads with
// what was true long ago, or with nothing at all. So it serves once it has applied all that was
// committed when it started, which it learns as a linearizable read does. Without a quorum nobody
// can tell it: after a while a member that had caught up before serves what needs no leader. On the
// raft lane.
#pragma once

#include <memory>

#include "absl/functional/any_invocable.h"
#include "base/executor.h"
#include "raft/replica/read_gate.h"

namespace conclave::server {

struct CatchUpOptions {
  Duration patience = Seconds(3);  // of three election timeouts, as elsewhere (leader_guard.h)
  Duration retry_after = Milliseconds(50);
  // It had caught up in an earlier run: its state has the name that it publishes then.
  bool before = false;
  // It is one of those that the cluster is started with, and its log is empty.
  bool founder = false;
};

class CatchUp {
 public:
  struct Seams {
    // A linearizable read.
    absl::AnyInvocable<void(ReadGate::Done)> read;
    absl::AnyInvocable<bool()> leader_known;
    // It may serve from now on. Once.
    absl::AnyInvocable<void()> over;
  };

  CatchUp(const CatchUpOptions& options, Executor* lane, Seams seams);
  ~CatchUp();
  CatchUp(const CatchUp&) = delete;
  CatchUp& operator=(const CatchUp&) = delete;

  void Start();
  // Ends it at once: what may be served is judged otherwise from here on.
  void End();

  bool is_over() const { return over_; }

 private:
  void Ask();
  void OnPatienceOver();

  const CatchUpOptions options_;
  Executor* const lane_;
  Seams seams_;
  bool over_ = false;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
