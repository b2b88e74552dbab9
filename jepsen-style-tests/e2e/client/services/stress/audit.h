// Watches the whole store for the whole run, and compares its history with the results that the
// writers got. Tests only. Any thread.
//
// If a key contains "data/", its value starts with the unique number of its write. A counter's
// value continues with a space and the count.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "conclave/client.h"
#include "jepsen-style-tests/e2e/client/services/stress/replica.h"

namespace conclave::stress {

inline constexpr char kCounters[] = "data/counters/";

// The result of one write, as its caller saw it.
struct Write {
  enum class Outcome { kAcknowledged, kMayBeApplied, kNotApplied };

  int64_t number = 0;
  const char* operation = "";
  Outcome outcome = Outcome::kMayBeApplied;
  int64_t revision = 0;  // if acknowledged
  absl::Status status = {};
};

class Audit {
 public:
  // Starts to watch, and blocks until the first state has arrived.
  explicit Audit(const Client& client);

  // Returns the revision up to which it has seen everything. Older history may be compacted.
  int64_t revision() const { return revision_.load(std::memory_order_relaxed); }

  // Waits until the watcher has caught up with the store, stops it, and checks that its state is
  // the store's and that each write was applied as often as its result says.
  void Finish(const std::vector<Write>& writes);

 private:
  void OnChanges(const absl::StatusOr<Changes>& changes);
  void OnWrite(const KeyValue& pair);
  void CheckWrites(const std::vector<Write>& writes) const;

  const Client client_;
  Replica replica_;
  std::unordered_map<int64_t, int64_t> applied_;  // revisions by the number of the write
  std::atomic<int64_t> revision_ = 0;
  Watcher watcher_;
};

// Returns the count in a counter's value.
int64_t CountOf(const std::string& value);

}  // namespace conclave::stress
