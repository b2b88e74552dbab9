// Lanes for reads of the engine that may take long or wait for the disk: the lane on which
// everybody else would wait with them runs none. Runs on the node's lane.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "base/executor.h"
#include "kvstore/engine/engine.h"

namespace conclave::server {

class ReadLanes {
 public:
  // `lanes` are for nothing else, or for other reads; at least one. `engine` is MemberStorage's.
  ReadLanes(Executor* lane, const std::vector<Executor*>& lanes,
            std::shared_ptr<kv::Engine>* engine);
  ~ReadLanes() { *alive_ = false; }
  ReadLanes(const ReadLanes&) = delete;
  ReadLanes& operator=(const ReadLanes&) = delete;

  // Runs `read` on the lane that has the least to do, and lets go of it there; then `done` on the
  // node's lane, unless these lanes have gone. The present engine stays until `read` has.
  void Run(Task read, Task done);
  // How many reads are under way on the lane that has the least to do.
  size_t least() const;

 private:
  struct Lane {
    Executor* executor;
    size_t under_way = 0;  // reads of which `done` has not run
  };

  Executor* const lane_;
  std::vector<Lane> lanes_;
  std::shared_ptr<kv::Engine>* const engine_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

// Runs `task`, on one of the lanes, once all that was begun before on any of them is over, and with
// it the engines that it held.
void RunAfterAll(std::vector<Executor*> lanes, Task task);

}  // namespace conclave::server
