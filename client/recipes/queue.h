// The one algorithm behind elections and locks: keys under a name, each on the lease of its
// process, ordered by their create_revision. Who comes first owns, and that revision is the fencing
// token. The layout for elections and mutexes is that of etcd's Go package concurrency. Lane only.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "client/core/lease.h"
#include "client/proto/rpc.pb.h"
#include "client/recipes/place.h"

namespace conclave::core {

struct QueueRules {
  std::string name;
  std::string own_folder = "";  // own keys are name/own_folder/LEASE: "" or "read/" or "write/"
  std::string ahead = "";       // only older keys under name/ahead count
  int64_t places = 1;           // so many own at a time
  std::string value = "";       // of the own key at first
  bool is_semaphore = false;    // all must have the same value, and each writes a marker key
};

struct SessionChoice {
  std::shared_ptr<Lease> shared = nullptr;  // null: one of its own, opened for each attempt
  Duration ttl = Seconds(10);
  Duration timeout = Seconds(5);  // of single calls
};

// Returns why a key under NAME/ blocks the queue although it is no holder's or waiter's, with the
// remedy. Returns an empty string for the keys that elections and locks write themselves.
std::string BlockageOf(const std::string& name, const std::string& key, int64_t lease);

// Stands in the queue until it owns, through lost sessions. Destroyed before, it leaves no key.
Co<absl::StatusOr<std::shared_ptr<Holding>>> WaitForTurn(Core& core, QueueRules rules,
                                                         SessionChoice session);
// Null if somebody else owns.
Co<absl::StatusOr<std::shared_ptr<Holding>>> TryTurn(Core& core, QueueRules rules,
                                                     SessionChoice session);

}  // namespace conclave::core
