#include "client/ctl/top/metrics_page.h"

#include <openssl/ssl.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <memory>

#include "client/ctl/direct_socket.h"
#include "client/transport/tls_context.h"

namespace conclave::ctl {
namespace {

using Tls = std::unique_ptr<SSL, decltype(&SSL_free)>;

// A TLS connection to the member that the address names, or none.
Tls Shake(const DirectSocket& socket, const SocketAddress& address, const TlsOptions& options) {
  Tls none(nullptr, SSL_free);
  const absl::StatusOr<std::shared_ptr<SSL_CTX>> context = core::MakeTlsContext(options);
  if (!context.ok()) return none;
  Tls tls(SSL_new(context->get()), SSL_free);
  core::ExpectServerName(tls.get(),
                         options.server_name.empty() ? address.host : options.server_name);
  SSL_set_fd(tls.get(), socket.fd());
  return SSL_connect(tls.get()) == 1 ? std::move(tls) : std::move(none);
}

}  // namespace

std::optional<MemberCounts> ParseMetrics(std::string_view page) {
  static const std::map<std::string_view, double MemberCounts::*> kSeries{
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
    const auto series = kSeries.find(line.substr(0, line.find(' ')));
    if (series == kSeries.end()) continue;
    double value = 0;
    const char* const begin = line.data() + line.find(' ') + 1;
    if (std::from_chars(begin, line.data() + line.size(), value).ec != std::errc()) continue;
    counts.*series->second += value;
    any = true;
  }
  if (!any) return std::nullopt;
  return counts;
}

std::string FetchPage(const std::string& endpoint, const TlsOptions& tls, const char* path) {
  const std::optional<SocketAddress> address = ParseSocketAddress(endpoint);
  if (!address) return "";
  const DirectSocket socket(*address);
  if (socket.fd() < 0) return "";
  BlockSigpipe();
  Tls secure(nullptr, SSL_free);
  if (address->tls) {
    secure = Shake(socket, *address, tls);
    if (!secure) return "";
  }
  return HttpGet(socket, secure.get(), *address, path);
}

std::optional<MemberCounts> FetchMetrics(const std::string& endpoint, const TlsOptions& tls) {
  const std::string answer = FetchPage(endpoint, tls, "/metrics");
  if (answer.find(" 200 ") != std::string_view("HTTP/1.0").size()) return std::nullopt;
  return ParseMetrics(answer);
}

}  // namespace conclave::ctl
