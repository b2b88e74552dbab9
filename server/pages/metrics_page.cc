#include "server/pages/metrics_page.h"

#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "server/metrics/grpc_metrics.h"
#include "server/metrics/probe_metrics.h"
#include "server/metrics/process_metrics.h"
#include "server/metrics/quota_metrics.h"
#include "server/metrics/registry.h"
#include "server/metrics/rollout_metrics.h"
#include "server/metrics/server_metrics.h"
#include "server/metrics/tls_metrics.h"
#include "server/metrics/waiting_metrics.h"
#include "server/zookeeper/port.h"

namespace conclave::server {
namespace {

constexpr std::string_view kBegin =
    "# Metrics\n\n"
    "A member serves these Prometheus metrics at `/metrics`, on its client URLs and on "
    "`--listen-metrics-urls`.\n"
    "A name that ends in `_total` is a counter and any other a gauge, unless its description "
    "begins with a type. Labels are in braces.\n\n"
    "This page is generated from the programs. See also "
    "[the dashboard and alerts](../operations/monitoring.md).\n";

std::string Section(std::string_view title, const std::vector<MetricFamily>& families) {
  std::string text = fmt::format("\n## {}\n\n| Metric | Description |\n|---|---|\n", title);
  for (const MetricFamily& family : families) {
    const bool is_implied = family.kind == (family.name.ends_with("_total") ? "counter" : "gauge");
    const std::string labels = fmt::format("{{{}}}", fmt::join(family.labels, ","));
    text += fmt::format("| `{}{}` | {}{} |\n", family.name, family.labels.empty() ? "" : labels,
                        is_implied ? "" : fmt::format("({}) ", family.kind), family.help);
  }
  return text;
}

}  // namespace

std::vector<MetricFamily> AllMetricFamilies() {
  MetricRegistry registry;
  const Method method = {.path = "/service/Method", .on_request = {}, .on_start = {}};
  const GrpcMetrics grpc(registry, {&method}, /*histograms=*/true);
  const ServerMetrics server(registry, {raft::NodeId(1), "3.6.14", "0.1.0", "0a9ce963"}, [] {
    ServerReading reading;
    reading.peers = {{.peer = raft::NodeId(2)}};
    return reading;
  });
  ProbeMetrics(registry).OnCheck("readyz", "serializable_read", true);
  AddProcessMetrics(registry);
  AddQuotaMetrics(registry, [] {
    conclavepb::QuotaUsage quota;
    quota.set_keys_limit(1);
    quota.set_bytes_limit(1);
    return std::vector{quota};
  });
  AddRolloutMetrics(registry, std::make_shared<RolloutCounts>());
  AddWaitingMetrics(registry, [] { return false; });
  AddTlsMetrics(
      registry,
      [] {
        return std::map<std::string, int64_t>{{"server", 0}};
      },
      [](const std::string&) { return false; });
  AddClientExpiryMetric(registry, [] { return std::nullopt; });
  zookeeper::AddMetrics(registry, [] { return zookeeper::Reading(); });
  registry.Render();
  return registry.Families();
}

std::string MetricsPage() {
  std::vector<MetricFamily> own;
  std::vector<MetricFamily> etcd;
  for (const MetricFamily& family : AllMetricFamilies()) {
    (family.name.starts_with("conclave_") ? own : etcd).push_back(family);
  }
  return std::string(kBegin) + Section("Conclave metrics", own) +
         Section("etcd-compatible metrics", etcd);
}

}  // namespace conclave::server
