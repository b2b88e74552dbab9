#include "server/metrics/probe_metrics.h"

namespace conclave::server {

void ProbeMetrics::OnCheck(std::string_view type, std::string_view name, bool passed) {
  const auto [check, fresh] = checks_.try_emplace({std::string(type), std::string(name)});
  Series& series = check->second;
  if (fresh) {
    const MetricLabels labels = {{"type", std::string(type)}, {"name", std::string(name)}};
    const auto total = [&](const char* status) {
      MetricLabels with_status = labels;
      with_status.emplace_back("status", status);
      return registry_.AddCounter("etcd_server_healthchecks_total",
                                  "Checks of /livez and /readyz, by result.", with_status);
    };
    series = {.last = registry_.AddGauge("etcd_server_healthcheck",
                                         "1 if the last run of a /livez or /readyz check passed.",
                                         labels),
              .passed = total("success"),
              .failed = total("error")};
  }
  series.last->Set(passed ? 1 : 0);
  (passed ? series.passed : series.failed)->Add();
}

}  // namespace conclave::server
