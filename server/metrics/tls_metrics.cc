#include "server/metrics/tls_metrics.h"

#include <utility>

namespace conclave::server {

void AddTlsMetrics(MetricRegistry& registry, std::function<std::map<std::string, int64_t>()> read) {
  registry.BeforeRender(
      [&registry, read = std::move(read), gauges = std::map<std::string, Gauge*>()]() mutable {
        for (const auto& [use, time] : read()) {
          Gauge*& gauge = gauges[use];
          if (gauge == nullptr) {
            gauge = registry.AddGauge(
                "conclave_tls_certificate_expiry_timestamp_seconds",
                "Unix time at which a loaded certificate or CA expires. The earliest in its file.",
                {{"use", use}});
          }
          gauge->Set(static_cast<double>(time));
        }
      });
}

}  // namespace conclave::server
