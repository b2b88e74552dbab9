// The executors that a member runs on. The server backs each with a thread, and the simulator and
// the tests run all of them on one thread.
#pragma once

#include <vector>

#include "base/executor.h"

namespace conclave::server {

// None of the executors is owned, and all must outlive the member. Each runs one task at a time,
// and all but `main` may block. The read executors post to `background`, which must outlive them.
struct Executors {
  // Returns a set in which `executor` does all the work.
  static Executors AllOn(Executor* executor) {
    return {executor, executor, {executor}, executor, {executor}};
  }

  Executor* main = nullptr;                // the main event loop
  Executor* background = nullptr;          // engine flushes and snapshots
  std::vector<Executor*> reads = {};       // long reads, at least one
  Executor* extra_reads = nullptr;         // a second executor for a long read that runs alone
  std::vector<Executor*> disk_reads = {};  // lookups that miss the cache, at least one
  // Reads values for peers that repair their stores. All other executors may be waiting for such a
  // read by a peer. If it is null, `main` reads them.
  Executor* peer_reads = nullptr;
};

}  // namespace conclave::server
