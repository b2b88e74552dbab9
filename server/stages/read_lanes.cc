#include "server/stages/read_lanes.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace conclave::server {

ReadLanes::ReadLanes(Executor* lane, const std::vector<Executor*>& lanes,
                     std::shared_ptr<kv::Engine>* engine)
    : lane_(lane), engine_(engine) {
  CHECK(!lanes.empty());
  for (Executor* const executor : lanes) lanes_.push_back({executor});
}

void ReadLanes::Run(Task read, Task done) {
  Lane& least = *std::ranges::min_element(lanes_, {}, &Lane::under_way);
  ++least.under_way;
  least.executor->Post([&least, alive = alive_, lane = lane_, engine = *engine_,
                        read = std::move(read), done = std::move(done)]() mutable {
    read();
    // Before the engine it reads, and both here: the one that takes its place may wait for that.
    read = nullptr;
    engine = nullptr;
    lane->Post([&least, alive, done = std::move(done)]() mutable {
      if (!*alive) return;
      --least.under_way;
      done();
    });
  });
}

size_t ReadLanes::least() const {
  return std::ranges::min_element(lanes_, {}, &Lane::under_way)->under_way;
}

// From lane to lane: each runs in order what it was given.
void RunAfterAll(std::vector<Executor*> lanes, Task task) {
  Executor* const last = lanes.back();
  lanes.pop_back();
  last->Post([lanes = std::move(lanes), task = std::move(task)]() mutable {
    if (lanes.empty()) return task();
    RunAfterAll(std::move(lanes), std::move(task));
  });
}

}  // namespace conclave::server
