// Lookups of single keys that wait for the disk, many at a time, as a disk likes it. Runs on the
// node's lane.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/executor.h"
#include "kvstore/store.h"
#include "server/stages/read_lanes.h"

namespace conclave::server {

class DiskReads {
 public:
  // As of ReadLanes.
  DiskReads(Executor* lane, const std::vector<Executor*>& lanes,
            std::shared_ptr<kv::Engine>* engine);
  ~DiskReads() { *alive_ = false; }
  DiskReads(const DiskReads&) = delete;
  DiskReads& operator=(const DiskReads&) = delete;

  // Runs all of them, each on one of the lanes, then `done` on the node's; never before it returns.
  void Run(std::vector<kv::ColdRead> reads, Task done);
  // Of which `done` has not run.
  size_t under_way() const { return under_way_; }
  // Reads so far.
  uint64_t total() const { return total_; }

 private:
  // Reads that end together.
  struct Group {
    size_t left = 0;
    Task done;
  };

  void OnRead(Group& group);

  Executor* const lane_;
  ReadLanes lanes_;
  size_t under_way_ = 0;
  uint64_t total_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
