#include "client/ctl/top/metrics_page.h"

#include <algorithm>
#include <charconv>
#include <map>

#include "client/ctl/direct_socket.h"

namespace conclave::ctl {

std::optional<MemberCounts> ParseMetrics(std::string_view page) {
  static const std::map<std::string_view, double MemberCounts::*> kCountOfSeries{
      {"conclave_server_is_replica", &MemberCounts::is_replica},
      {"etcd_mvcc_range_total", &MemberCounts::reads},
      {"etcd_mvcc_put_total", &MemberCounts::writes},
      {"etcd_mvcc_delete_total", &MemberCounts::writes},
      {"etcd_disk_wal_fsync_duration_seconds_count", &MemberCounts::syncs},
      {"etcd_disk_wal_fsync_duration_seconds_sum", &MemberCounts::sync_seconds},
      {"etcd_debugging_mvcc_watcher_total", &MemberCounts::watchers},
      {"etcd_mvcc_db_total_size_in_bytes", &MemberCounts::store_bytes},
      {"etcd_server_quota_backend_bytes", &MemberCounts::quota_bytes}};
  static const std::map<std::string_view, std::string MemberCounts::*> kLabels{
      {"conclave_version{version=\"", &MemberCounts::conclave_version},
      {"conclave_build_info{commit=\"", &MemberCounts::commit}};
  MemberCounts counts;
  bool any = false;
  while (!page.empty()) {
    const std::string_view line = page.substr(0, page.find('\n'));
    page.remove_prefix(std::min(page.size(), line.size() + 1));
    for (const auto& [start, label] : kLabels) {
      if (!line.starts_with(start)) continue;
      const std::string_view rest = line.substr(start.size());
      counts.*label = rest.substr(0, rest.find('"'));
    }
    const auto series = kCountOfSeries.find(line.substr(0, line.find(' ')));
    if (series == kCountOfSeries.end()) continue;
    double value = 0;
    const char* const begin = line.data() + line.find(' ') + 1;
    if (std::from_chars(begin, line.data() + line.size(), value).ec != std::errc()) continue;
    counts.*series->second += value;
    any = true;
  }
  if (!any) return std::nullopt;
  return counts;
}

std::optional<MemberCounts> FetchMetrics(const std::string& endpoint, const TlsOptions& tls) {
  const std::string answer = FetchPage(endpoint, tls, "/metrics");
  if (answer.find(" 200 ") != std::string_view("HTTP/1.0").size()) return std::nullopt;
  return ParseMetrics(answer);
}

}  // namespace conclave::ctl
