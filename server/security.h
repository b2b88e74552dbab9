// TLS for the whole member, as its settings want it: who listens and dials gets what it needs from
// here. Made by main before anything connects and destroyed after the last connection is gone; on
// the loop's lane.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/file_system.h"
#include "base/net/transport_security.h"
#include "kvstore/proto/diagnosis.pb.h"
#include "server/config/config.h"
#include "server/metrics/registry.h"
#include "server/tls/expiry.h"
#include "server/tls/handshake_lane.h"
#include "server/tls/security.h"

namespace conclave::server {

class ServerSecurity {
 public:
  // Reads what listening needs, signs certificates if it is to, and logs a warning if others can
  // connect without TLS. Errors are one line that names the flag and the file. Nothing is owned.
  static absl::StatusOr<std::unique_ptr<ServerSecurity>> Make(const ServerConfig& config,
                                                              const Clock* clock,
                                                              FileSystem& files);

  // For https URLs of --listen-client-urls, --listen-client-http-urls and --listen-metrics-urls.
  TransportSecurity* clients() { return &clients_; }
  TransportSecurity* http_only() { return &http_only_; }
  TransportSecurity* metrics() { return &metrics_; }
  // Of members; also dials https URLs where this one has none itself.
  TransportSecurity* peers() { return &peers_; }
  // Returns the DNS names that the certificate for clients had at start-up.
  const std::vector<std::string>& client_names() const { return client_names_; }
  // Returns the expiry times of the loaded certificates and CAs.
  const ExpiryMonitor& expiry() const { return expiry_; }

 private:
  ServerSecurity(TlsSettings clients, TlsSettings peers, const Clock* clock, FileSystem& files);

  ExpiryMonitor expiry_;  // outlives the lanes
  // Members must find each other while thousands of clients connect again.
  HandshakeLane client_lane_;
  HandshakeLane peer_lane_;
  TlsSecurity clients_;
  TlsSecurity http_only_;
  TlsSecurity metrics_;
  TlsSecurity peers_;
  std::vector<std::string> client_names_;
};

// ---- tls_vitals.cc ----
// Reports a member's certificates, CAs and revocation lists for a diagnosis. It reads no files, so
// the main event loop may call it.

// Adds the fields `certificates`, `trust` and `expiring_clients`.
void AddTlsVitals(const ExpiryMonitor& monitor, bool has_certs_dir,
                  conclavepb::MemberVitals& vitals);

// Adds the metrics of expiry and failed reloads. `monitor` must outlive the registry.
void AddTlsMetricsOf(const ExpiryMonitor& monitor, MetricRegistry& registry);

}  // namespace conclave::server
