// The process of a node that is not a member yet, because it has no data or may not use its data.
// It answers the other nodes and the health probes. Called by main.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "base/net/event_loop.h"
#include "base/net/transport_security.h"
#include "server/bootstrap/identity.h"
#include "server/config/config.h"
#include "server/membership/startup/member_locator.h"
#include "server/metrics/registry.h"

namespace conclave::server {

struct WaitingOptions {
  uint64_t seed = 0;
  TransportSecurity* peer_security = nullptr;
  TransportSecurity* client_security = nullptr;
  TransportSecurity* metrics_security = nullptr;
  std::function<absl::Status()> check_files;  // called once the data directory exists
  std::function<std::string()> vitals;        // returns a conclavepb.MemberVitals
  std::function<void(MetricRegistry&)> add_metrics;
  std::function<void()> listening;    // called once all ports are open
  std::function<bool()> stop_wanted;  // asked after each turn of the loop
};

// Runs `loop` until a cluster has admitted this node or this node may create one, however long that
// takes, and returns its identity. A founder with --bootstrap-from has restored its data directory
// by then. Returns Cancelled if it was stopped. Other errors are one line for the user.
absl::StatusOr<Identity> WaitForCluster(const ServerConfig& config, FileSystem& fs, EventLoop* loop,
                                        const WaitingOptions& options);

// Runs `loop` until the locator lets the member start or finds it removed, however long that takes.
// Opens the ports only if the member has to wait. Returns the errors of WaitForCluster.
absl::Status WaitUntilMayStart(const ServerConfig& config, MemberLocator& locator, EventLoop* loop,
                               const WaitingOptions& options);

}  // namespace conclave::server
