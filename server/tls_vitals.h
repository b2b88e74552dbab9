// Reports a member's certificates, CAs and revocation lists for a diagnosis. It reads no files, so
// the main event loop may call it.
#pragma once

#include "kvstore/proto/diagnosis.pb.h"
#include "server/metrics/registry.h"
#include "server/tls/expiry.h"

namespace conclave::server {

// Adds the fields `certificates`, `trust` and `expiring_clients`.
void AddTlsVitals(const ExpiryMonitor& monitor, bool has_certs_dir,
                  conclavepb::MemberVitals& vitals);

// Adds the metrics of expiry and failed reloads. `monitor` must outlive the registry.
void AddTlsMetricsOf(const ExpiryMonitor& monitor, MetricRegistry& registry);

}  // namespace conclave::server
