#include "server/metrics/quota_metrics.h"

#include <cstdint>
#include <string_view>
#include <utility>

namespace conclave::server {
namespace {

using conclavepb::QuotaUsage;

struct QuotaGauge {
  std::string_view name;
  std::string_view help;
  int64_t (QuotaUsage::*value)() const;
  bool is_limit;  // which has no series if it is not set
};

constexpr QuotaGauge kQuotaGauges[] = {
    {"conclave_quota_used_keys", "Live keys or ZooKeeper nodes under a prefix that has a quota.",
     &QuotaUsage::keys, false},
    {"conclave_quota_used_bytes", "Size of the live keys under a prefix that has a quota.",
     &QuotaUsage::bytes, false},
    {"conclave_quota_limit_keys", "Limit on the keys under a prefix, if it has one.",
     &QuotaUsage::keys_limit, true},
    {"conclave_quota_limit_bytes", "Limit on the bytes under a prefix, if it has one.",
     &QuotaUsage::bytes_limit, true}};
constexpr std::string_view kQuotaRejections = "conclave_quota_rejections_total";

void AddSeriesOf(const QuotaUsage& quota, MetricRegistry& registry) {
  const MetricLabels labels = {{"prefix", quota.name()},
                               {"protocol", quota.is_zookeeper() ? "zookeeper" : "etcd"}};
  for (const QuotaGauge& gauge : kQuotaGauges) {
    const int64_t value = (quota.*gauge.value)();
    if (gauge.is_limit && value == 0) continue;
    registry.AddGauge(gauge.name, gauge.help, labels)->Set(static_cast<double>(value));
  }
  registry.AddCounter(kQuotaRejections, "Writes that the quota of a prefix has rejected.", labels)
      ->SetTotal(static_cast<double>(quota.rejected()));
}

}  // namespace

void AddQuotaMetrics(MetricRegistry& registry, std::function<std::vector<QuotaUsage>()> read) {
  registry.BeforeRender([&registry, read = std::move(read)] {
    for (const QuotaGauge& gauge : kQuotaGauges) registry.RemoveSeries(gauge.name);
    registry.RemoveSeries(kQuotaRejections);
    for (const QuotaUsage& quota : read()) AddSeriesOf(quota, registry);
  });
}

}  // namespace conclave::server
