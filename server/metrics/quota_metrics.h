// The metrics of the quotas in the limits file. Their series come and go with that file. On the
// registry's executor.
#pragma once

#include <functional>
#include <vector>

#include "kvstore/proto/usage.pb.h"
#include "server/metrics/registry.h"

namespace conclave::server {

// Adds the series conclave_quota_*. Calls `read` for each scrape.
void AddQuotaMetrics(MetricRegistry& registry,
                     std::function<std::vector<conclavepb::QuotaUsage>()> read);

}  // namespace conclave::server
