#include "server/zookeeper/port.h"

#include <memory>
#include <string>
#include <utility>

namespace conclave::server::zookeeper {

void AddMetrics(MetricRegistry& registry, std::function<Reading()> read) {
  const auto reading = std::make_shared<Reading>();
  registry.BeforeRender([reading, read = std::move(read)] { *reading = read(); });
  const auto gauge = [&](const std::string& name, std::string_view help, auto value) {
    registry.BeforeRender([series = registry.AddGauge("conclave_zookeeper_" + name, help), reading,
                           value] { series->Set(static_cast<double>(value(*reading))); });
  };
  const auto counter = [&](const std::string& name, std::string_view help, MetricLabels labels,
                           auto value) {
    Counter* const series =
        registry.AddCounter("conclave_zookeeper_" + name, help, std::move(labels));
    registry.BeforeRender(
        [series, reading, value] { series->SetTotal(static_cast<double>(value(reading->stats))); });
  };
  gauge("serving", "1 while this member accepts ZooKeeper clients.",
        [](const Reading& r) { return r.serving; });
  gauge("connections", "ZooKeeper connections to this member.",
        [](const Reading& r) { return r.connections; });
  gauge("watches", "Watches of this member's ZooKeeper connections.",
        [](const Reading& r) { return r.watches; });
  gauge("nodes", "Nodes in the ZooKeeper tree.", [](const Reading& r) { return r.nodes; });
  gauge("sessions", "ZooKeeper sessions in the cluster.",
        [](const Reading& r) { return r.sessions; });
  gauge("outstanding_requests", "ZooKeeper requests that this member has not answered yet.",
        [](const Reading& r) { return r.stats.outstanding; });
  constexpr std::string_view kRequests = "Answered ZooKeeper requests, by kind: write or other.";
  counter("requests_total", kRequests, {{"kind", "write"}},
          [](const Stats& s) { return s.writes; });
  counter("requests_total", kRequests, {{"kind", "other"}},
          [](const Stats& s) { return s.replies - s.writes; });
  counter("request_seconds_total", "Total time from the arrival of ZooKeeper requests to replies.",
          {}, [](const Stats& s) { return ToSeconds(s.latency_sum); });
  counter("notifications_total", "Watch notifications for ZooKeeper clients.", {},
          [](const Stats& s) { return s.notifications; });
  for (size_t i = 0; i < kCloseReasonNames.size(); ++i) {
    counter("connections_closed_total", "Closed ZooKeeper connections, by reason.",
            {{"reason", std::string(kCloseReasonNames[i])}},
            [i](const Stats& s) { return s.closed[i]; });
  }
  for (size_t i = 0; i < kRejectionNames.size(); ++i) {
    counter("requests_rejected_total",
            "ZooKeeper requests that failed at a limit, by reason: no_space, quota, rate_limit or "
            "reply_too_large.",
            {{"reason", std::string(kRejectionNames[i])}},
            [i](const Stats& s) { return s.rejected[i]; });
  }
}

}  // namespace conclave::server::zookeeper
