// The port of --listen-zookeeper-urls: it connects the flags, the sockets and the metrics to a
// member's service. On the main event loop.
#pragma once

#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/file_system.h"
#include "raft/transport/peer_calls.h"
#include "server/config/config.h"
#include "server/http2/server.h"
#include "server/metrics/registry.h"
#include "server/zookeeper/options.h"
#include "server/zookeeper/socket_session.h"
#include "server/zookeeper/stats.h"

namespace conclave::server::zookeeper {

class Service;

// Returns the options that the flags give. Fails if the JAAS file or the keytab cannot be used.
absl::StatusOr<Options> OptionsOf(const ServerConfig& config, FileSystem& files);

class Port {
 public:
  // Nothing is owned, and all must outlive the port.
  struct Parts {
    Service* service;
    const PeerCalls* peers;
    TransportSecurity* security;
    MetricRegistry* metrics;
  };

  // Listens with the event loop and the connection limit of `clients`. Returns null if the flag is
  // not set. An error names the flag.
  static absl::StatusOr<std::unique_ptr<Port>> Open(const ServerConfig& config,
                                                    const ServerContext& clients,
                                                    const Parts& parts);

  // Stops listening and closes the connections, so that clients move to other members.
  void Close(Instant deadline) {
    server_.Shutdown(deadline, [] {});
  }

 private:
  Port(SocketContext sockets, const ServerContext& clients);

  const SocketContext sockets_;
  Http2Server server_;
};

// ---- sasl_setup.cc ----
// Turns the JAAS file and the Kerberos flags into options.
// Used at startup, when it may still block.

// Sets `sasl_users` and `kerberos`, and warns of settings that have less effect than in ZooKeeper.
// InvalidArgument names the flag or the file.
absl::Status SetUpSasl(const ServerConfig& config, FileSystem& files, Options& options);

// ---- metrics.cc ----
// The metrics of the ZooKeeper listener. A member without the listener has none of them.
// Used on the executor of the registry.

// Calls `read` at each scrape.
void AddMetrics(MetricRegistry& registry, std::function<Reading()> read);

}  // namespace conclave::server::zookeeper
