// The agent's metrics in the text format of Prometheus, and the HTTP listener that serves them
// together with /livez and /readyz (docs/reference/backup.md).
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>

#include "absl/status/statusor.h"
#include "server/backup/agent/agent.h"

namespace conclave::backup {

// Returns the page /metrics. The counters were 0 at `started_ms`.
std::string MetricsPage(const Agent& agent, int64_t started_ms);

// Serves up to 64 connections on its own thread, with one request each. A further connection
// replaces the oldest one.
class MetricsListener {
 public:
  // Listens on "HOST:PORT". `agent` must outlive the listener. Fails with FailedPrecondition.
  static absl::StatusOr<std::unique_ptr<MetricsListener>> Start(const std::string& address,
                                                                const Agent& agent);
  ~MetricsListener();

 private:
  MetricsListener(int socket, const Agent& agent);
  void Serve();

  const int socket_;
  const Agent& agent_;
  const int64_t started_ms_;
  std::atomic<bool> stopping_ = false;
  std::thread thread_;
};

}  // namespace conclave::backup
