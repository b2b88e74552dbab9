// How often each check of /livez and /readyz passed and failed, and how it went last, in the series
// that etcd has of them. Filled by the probes (server/api/maintenance/probes.h); on the registry's
// lane.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "server/metrics/registry.h"

namespace conclave::server {

class ProbeMetrics {
 public:
  explicit ProbeMetrics(MetricRegistry& registry) : registry_(registry) {}

  // `type` is "livez" or "readyz". A check has its series from when it is asked for.
  void OnCheck(std::string_view type, std::string_view name, bool passed);

 private:
  struct Series {
    Gauge* last;
    Counter* passed;
    Counter* failed;
  };

  MetricRegistry& registry_;
  std::map<std::pair<std::string, std::string>, Series> checks_;
};

}  // namespace conclave::server
