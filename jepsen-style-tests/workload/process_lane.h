// The lane of a simulated process that uses the client library. Its tasks go with it, before what
// they refer to does: those of a MemberLane stay with the scheduler until their time comes. One
// thread.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "base/executor.h"
#include "jepsen-style-tests/simulator/world/member_lane.h"

namespace conclave::sim {

class ProcessLane : public Executor {
 public:
  explicit ProcessLane(MemberLane* lane) : lane_(lane) {}
  ~ProcessLane() override { Clear(); }
  ProcessLane(const ProcessLane&) = delete;
  ProcessLane& operator=(const ProcessLane&) = delete;

  void Post(Task task) override {
    if (lane_->silent()) return;
    const uint64_t id = Keep(std::move(task));
    lane_->Post([this, id] { Run(id); });
  }
  TimerId RunAt(Instant when, Task task) override {
    if (lane_->silent()) return 0;
    const uint64_t id = Keep(std::move(task));
    kept_[id].timer = lane_->RunAt(when, [this, id] { Run(id); });
    return id;
  }
  void CancelTimer(TimerId timer) override {
    const auto kept = kept_.extract(timer);
    if (!kept.empty()) lane_->CancelTimer(kept.mapped().timer);
  }
  Instant Now() const override { return lane_->Now(); }

  // Once the process is dead.
  void Clear() {
    while (!kept_.empty()) kept_.extract(kept_.begin());
  }

 private:
  struct Kept {
    Task task = nullptr;
    TimerId timer = 0;
  };

  uint64_t Keep(Task task) {
    kept_[++last_id_].task = std::move(task);
    return last_id_;
  }
  void Run(uint64_t id) {
    auto kept = kept_.extract(id);
    if (!kept.empty()) kept.mapped().task();
  }

  MemberLane* const lane_;
  uint64_t last_id_ = 0;
  std::map<uint64_t, Kept> kept_;
};

}  // namespace conclave::sim
