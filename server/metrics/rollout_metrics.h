// The metrics of rollouts and of the instances that read configurations. Clients choose the names
// of both, so no label has one. On the registry's executor.
#pragma once

#include <cstdint>
#include <memory>

#include "server/metrics/registry.h"

namespace conclave::server {

struct RolloutCounts {
  int64_t running = 0;
  int64_t stalled = 0;
  int64_t stopped = 0;
  int64_t failing_instances = 0;
  int64_t rejected_instances = 0;
  bool is_complete = false;
};

// Adds the series conclave_config_*. Reads `counts` for each scrape.
inline void AddRolloutMetrics(MetricRegistry& registry,
                              const std::shared_ptr<const RolloutCounts>& counts) {
  const auto bind = [&](Gauge* gauge, auto field) {
    registry.BeforeRender(
        [gauge, counts, field] { gauge->Set(static_cast<double>((*counts).*field)); });
  };
  const auto rollouts = [&](const char* state) {
    return registry.AddGauge("conclave_config_rollouts",
                             "Rollouts that are running, stopped, or stalled for lack of evidence "
                             "or of a controller.",
                             {{"state", state}});
  };
  const auto instances = [&](const char* state) {
    return registry.AddGauge(
        "conclave_config_failed_instances",
        "Instances that report failing or rejected, summed over all configurations.",
        {{"state", state}});
  };
  bind(rollouts("running"), &RolloutCounts::running);
  bind(rollouts("stalled"), &RolloutCounts::stalled);
  bind(rollouts("stopped"), &RolloutCounts::stopped);
  bind(instances("failing"), &RolloutCounts::failing_instances);
  bind(instances("rejected"), &RolloutCounts::rejected_instances);
  bind(registry.AddGauge("conclave_config_scan_complete",
                         "1 if the last count of rollouts and instances was complete. It runs "
                         "every 5 seconds, and leaves out namespaces."),
       &RolloutCounts::is_complete);
}

}  // namespace conclave::server
