// Finds the state of the connection (conclave/connection.h) by probing the cluster with a small
// request. An open connection alone proves nothing: the member may be paused or have no leader.
// Lane only; one coroutine reads.
#pragma once

#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "conclave/connection.h"

namespace conclave::core {

class ConnectionMonitor {
 public:
  explicit ConnectionMonitor(Core* core) : core_(core) {}

  // Returns the current status on the first call, and then the next one with another state.
  Co<absl::StatusOr<ConnectionStatus>> Next();

 private:
  // Waits until the next probe is due. Returns a status if the connection is lost before that.
  Co<std::optional<ConnectionStatus>> Pause();
  Co<ConnectionStatus> Probe();

  Core* const core_;
  std::optional<ConnectionState> reported_;
  std::optional<Instant> failing_since_;
  std::weak_ptr<Link> link_;  // that answered last
};

}  // namespace conclave::core
