// Lets the raft log go: when enough has been applied it has the state machine make everything
// durable on a background lane, and then tells raft that the log up to there may be forgotten, but
// for what a snapshot's session holds. The state's own durability is lazy, so this is also what
// bounds the replay after a crash. On the raft lane.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/functional/any_invocable.h"
#include "base/executor.h"
#include "base/types.h"
#include "raft/core/core.h"
#include "raft/replica/state_machine.h"

namespace conclave::server {

struct LogKeeperOptions {
  uint64_t entries_max = 100'000;  // applied since the last flush
  size_t bytes_max = 28 << 20;     // likewise
};

class LogKeeper {
 public:
  using Compacted = absl::AnyInvocable<void(raft::LogIndex)>;

  // The entries that earlier runs left in `recovered` count toward the limits.
  LogKeeper(const LogKeeperOptions& options, Executor* lane, Executor* background,
            StateMachine* machine, Compacted compacted, const raft::RecoveredState& recovered = {});
  ~LogKeeper();
  LogKeeper(const LogKeeper&) = delete;
  LogKeeper& operator=(const LogKeeper&) = delete;

  void OnApplied(raft::LogIndex index, size_t bytes);
  // Flushes all applied entries without waiting for the limits, after the flush under way if any.
  // Only a flush frees the space of deleted data, and an idle cluster never reaches the limits.
  void FlushSoon();
  // The state is another one, which is durable as of `index`.
  void OnInstalled(raft::LogIndex index);
  // Compacts the log after the state has become durable up to `index`, by a flush or otherwise.
  void OnDurable(raft::LogIndex index);

  // The log after `index` is kept until the next call; nothing lets it go again. The limits start
  // no flush while the state is durable up to `index`.
  void Hold(std::optional<raft::LogIndex> index);

  // True while a flush is under way on the background lane.
  bool flushing() const { return flushing_; }
  // Returns the bytes of the applied entries that may not be flushed yet.
  size_t unflushed_bytes() const { return bytes_ + (flushing_ ? flushing_bytes_ : 0); }

 private:
  void StartFlush(raft::LogIndex index);

  const LogKeeperOptions options_;
  Executor* const lane_;
  Executor* const background_;
  StateMachine* const machine_;
  Compacted compacted_;
  raft::LogIndex applied_;  // in this run; 0 if nothing was
  raft::LogIndex flushed_;  // as of the latest flush, which may be under way
  raft::LogIndex durable_;
  std::optional<raft::LogIndex> held_;
  size_t bytes_ = 0;
  size_t inherited_bytes_ = 0;  // applied in earlier runs; 0 after the first flush
  size_t flushing_bytes_ = 0;
  bool flushing_ = false;
  bool flush_wanted_ = false;  // since the flush under way began
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
