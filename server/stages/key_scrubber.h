// Runs kv::KeyCheck on one store in the background, until it finds a contradiction. Owned by
// RepairStage, on the main event loop.
#pragma once

#include <functional>

#include "kvstore/mvcc/key_check.h"
#include "server/stages/executors.h"
#include "server/stages/member_storage.h"
#include "server/stages/read_lanes.h"
#include "server/stages/scrub_pace.h"

namespace conclave::server {

class KeyScrubber {
 public:
  using OnStep = std::function<void(const kv::KeyCheck::Result&)>;

  // `storage` must outlive this. `pause` is the least time between two passes.
  KeyScrubber(const Executors& executors, MemberStorage* storage, Duration pause, OnStep on_step);
  ~KeyScrubber();
  KeyScrubber(const KeyScrubber&) = delete;
  KeyScrubber& operator=(const KeyScrubber&) = delete;

  // Begins a new pass now, and checks its totals at the full rate. Does nothing after a
  // contradiction.
  void Restart();

 private:
  void Schedule(Duration pause);
  void Step();
  void ScheduleAfter(const kv::KeyCheck::Result& result);

  Executor* const main_;
  MemberStorage* const storage_;
  const Duration pause_;
  const OnStep on_step_;
  ReadLanes background_;
  kv::KeyCheck check_;
  ScrubPace pace_;
  bool totals_checked_ = false;
  bool restarts_ = false;  // with the next step
  Duration waited_{};      // for the present compaction
  TimerId timer_ = 0;
};

}  // namespace conclave::server
