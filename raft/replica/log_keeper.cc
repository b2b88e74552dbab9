#include "raft/replica/log_keeper.h"

#include <algorithm>
#include <utility>

#include "base/probe.h"
#include "base/seeded_bug.h"

namespace conclave::server {

LogKeeper::LogKeeper(const LogKeeperOptions& options, Executor* lane, Executor* background,
                     StateMachine* machine, Compacted compacted,
                     const raft::RecoveredState& recovered)
    : options_(options),
      lane_(lane),
      background_(background),
      machine_(machine),
      compacted_(std::move(compacted)) {
  if (!recovered.entries.empty()) flushed_ = recovered.entries.front().index;
  for (const raft::Entry& entry : recovered.entries) {
    if (entry.index <= recovered.applied) inherited_bytes_ += raft::EntryBytes(entry);
  }
}

LogKeeper::~LogKeeper() { *alive_ = false; }

void LogKeeper::OnApplied(raft::LogIndex index, size_t bytes) {
  bytes_ += bytes;
  applied_ = index;
  if (flushed_ == raft::LogIndex(0)) flushed_ = index;  // the log was empty: count from here
  if (flushing_) {
    SIM_REACHED("stages.log.applied_during_flush");
    return;
  }
  // A flush would free no log now, and the snapshot's chunks would wait behind it.
  if (held_ && *held_ <= durable_) return;
  const size_t logged = inherited_bytes_ + bytes_;
  if (logged < options_.bytes_max && index - flushed_ < options_.entries_max) return;
  StartFlush(index);
}

void LogKeeper::FlushSoon() {
  if (applied_ == raft::LogIndex(0)) return;
  flush_wanted_ = true;
  if (!flushing_) StartFlush(applied_);
}

void LogKeeper::OnInstalled(raft::LogIndex index) {
  bytes_ = 0;
  inherited_bytes_ = 0;
  applied_ = index;
  flushed_ = index;
  OnDurable(index);
}

void LogKeeper::Hold(std::optional<raft::LogIndex> index) {
  held_ = index;
  if (durable_ != raft::LogIndex(0)) OnDurable(durable_);
}

void LogKeeper::StartFlush(raft::LogIndex index) {
  flushing_ = true;
  flush_wanted_ = false;
  inherited_bytes_ = 0;
  flushing_bytes_ = std::exchange(bytes_, 0);
  flushed_ = index;
  // The background lane must not touch this object: it may be gone by then.
  background_->Post(
      [this, alive = alive_, flush = machine_->Flush(), lane = lane_, index]() mutable {
        const bool durable = SEEDED_BUG(kLogReleasedBeforeFlush) || flush().ok();
        flush = nullptr;  // if the state was replaced meanwhile, this may be its end, which blocks
        lane->Post([this, alive, index, durable] {
          if (!*alive) return;
          flushing_ = false;
          if (durable) OnDurable(index);
          if (flush_wanted_) StartFlush(applied_);
        });
      });
}

void LogKeeper::OnDurable(raft::LogIndex index) {
  durable_ = std::max(durable_, index);
  if (held_ && *held_ < durable_) SIM_REACHED("stages.log.held_back");
  compacted_(std::min(durable_, held_.value_or(durable_)));
}

}  // namespace conclave::server
