// metrics.md, made from what the classes of server/metrics add to a registry. Tests only:
// pages_test.cc holds the page against it.
#pragma once

#include <string>
#include <vector>

#include "server/metrics/registry.h"

namespace conclave::server {

std::string MetricsPage();

// Each that a member can have, by name.
std::vector<MetricFamily> AllMetricFamilies();

}  // namespace conclave::server
