// The expiry times of the loaded certificates and CAs, and failed reloads. On the registry's lane.
// A member without TLS has no such series.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "server/metrics/registry.h"

namespace conclave::server {

// Calls `read` at each scrape. It returns a Unix time for each value of the label `use`.
// `reload_failed` returns true if the files of a use cannot be reloaded.
void AddTlsMetrics(MetricRegistry& registry, std::function<std::map<std::string, int64_t>()> read,
                   std::function<bool(const std::string& use)> reload_failed);

// Calls `read` at each scrape. It returns the earliest expiry of a client certificate in use.
void AddClientExpiryMetric(MetricRegistry& registry, std::function<std::optional<int64_t>()> read);

}  // namespace conclave::server
