#include "server/metrics/tls_metrics.h"

#include <limits>
#include <utility>

namespace conclave::server {

void AddTlsMetrics(MetricRegistry& registry, std::function<std::map<std::string, int64_t>()> read,
                   std::function<bool(const std::string& use)> reload_failed) {
  registry.BeforeRender(
      [&registry, read = std::move(read), reload_failed = std::move(reload_failed),
       failed = static_cast<Gauge*>(nullptr), gauges = std::map<std::string, Gauge*>()]() mutable {
        bool any_failed = false;
        for (const auto& [use, time] : read()) {
          Gauge*& gauge = gauges[use];
          if (gauge == nullptr) {
            gauge = registry.AddGauge(
                "conclave_tls_certificate_expiry_timestamp_seconds",
                "Unix time at which a loaded certificate or CA expires. The earliest in its file.",
                {{"use", use}});
          }
          gauge->Set(static_cast<double>(time));
          any_failed = any_failed || reload_failed(use);
        }
        if (gauges.empty()) return;
        if (failed == nullptr) {
          failed = registry.AddGauge(
              "conclave_tls_reload_failed",
              "1 while this member cannot use its TLS files, and keeps the previous ones.");
        }
        failed->Set(any_failed ? 1 : 0);
      });
}

void AddClientExpiryMetric(MetricRegistry& registry, std::function<std::optional<int64_t>()> read) {
  Gauge* const gauge = registry.AddGauge(
      "conclave_tls_client_expiry_timestamp_seconds",
      "Unix time at which the first client certificate in use expires, or +Inf if none is in use.");
  registry.BeforeRender([gauge, read = std::move(read)] {
    const std::optional<int64_t> expiry = read();
    gauge->Set(expiry ? static_cast<double>(*expiry) : std::numeric_limits<double>::infinity());
  });
}

}  // namespace conclave::server
