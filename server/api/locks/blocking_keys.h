// Searches this member's store for keys that block elections and locks, for a diagnosis. It finds
// the candidates through the keys of the leases, so its cost does not depend on the other keys. The
// main event loop only takes a view, and a read executor does the rest.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "kvstore/engine/engine.h"
#include "server/api/common/service.h"
#include "server/diagnosis/facts.h"

namespace conclave::server {

// docs/reference/diagnostics.md lists these limits. A row counts once more for every 256 bytes.
struct ElectionScanLimits {
  int64_t leased_keys = 100'000;
  int64_t first_keys_per_lease = 16;  // are read of every lease, before the rest of any
  int64_t names = 5000;
  int64_t queue_keys = 100'000;  // of all names together
  int64_t keys_per_queue = 10'000;
};

// Returns the blocked queues in `engine`, and checks no permissions. Blocks on the disk.
diagnosis::Elections ScanElections(const kv::EngineReader& engine, bool has_tree,
                                   const ElectionScanLimits& limits = {});

// Runs ScanElections for the diagnoses of one member. Every open console asks every 2 seconds, so
// concurrent calls share one scan, and a slow scan's result is reused. On the main event loop.
class BlockingKeyFinder : public std::enable_shared_from_this<BlockingKeyFinder> {
 public:
  using Done = std::function<void(diagnosis::Elections)>;

  // Calls `done` once, within `timeout`, and possibly at once. After an error or the timeout, the
  // coverage is kFailed. It notes which queues the caller of `call` may read.
  void Find(const ApiContext& context, const CallRef& call, Duration timeout, Done done);

 private:
  using Waiter = std::function<void(const diagnosis::Elections&)>;

  void StartScan(Node& node);

  std::map<uint64_t, Waiter> waiters_;  // each leaves at its timeout
  uint64_t next_waiter_ = 0;
  bool is_scanning_ = false;
  diagnosis::Elections latest_;
  Instant reuse_until_{};
};

}  // namespace conclave::server
