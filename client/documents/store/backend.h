// The interface between the code that reads and publishes configurations and the store. The client
// library implements it over the network, and a server for the calls of its own clients.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <string>

#include "absl/status/statusor.h"
#include "base/co.h"
#include "conclave/txn.h"

namespace conclave::config {

// All functions run on one executor. An object must outlive the coroutines that use it.
class Backend {
 public:
  enum class Retry {
    kSafe,        // the transaction has the same effect if it runs twice
    kExactlyOnce  // it needs a request ID to be retried
  };

  virtual ~Backend() = default;

  // Runs a transaction with the caller's permissions.
  virtual Co<absl::StatusOr<TxnResult>> Commit(Txn txn, Retry retry) = 0;
  // Runs slow work on another thread. `work` must own what it uses, because it runs to its end even
  // if the coroutine is destroyed. Fails if the work was not run.
  virtual Co<absl::Status> RunInBackground(std::function<void()> work) = 0;
  // Returns the authenticated user, or an empty string if there is none.
  virtual Co<std::string> User() = 0;
  // Returns a new random ID, by which an update recognizes that an attempt without an answer was
  // committed. A backend that never retries a transaction returns an empty string.
  virtual std::string NewUpdateId() { return ""; }
  // Returns how many bytes of stored and new texts one update may hold in memory.
  virtual std::size_t UpdateBytesMax() const { return std::numeric_limits<std::size_t>::max(); }
  virtual std::int64_t WallMilliseconds() = 0;
};

}  // namespace conclave::config
