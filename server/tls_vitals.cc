#include "server/security.h"

#include <ctime>

#include "client/credentials/issuer.h"
#include "server/metrics/tls_metrics.h"

namespace conclave::server {

void AddTlsVitals(const ExpiryMonitor& monitor, bool has_certs_dir,
                  conclavepb::MemberVitals& vitals) {
  for (const auto& [use, expiry] : monitor.Times()) {
    conclavepb::MemberVitals::Certificate& certificate = *vitals.add_certificates();
    certificate.set_use(use);
    certificate.set_expiry_seconds(expiry);
    certificate.set_reload_error(monitor.ReloadError(use));
  }
  for (const auto& [use, loaded] : monitor.Trust()) {
    conclavepb::MemberTrust& trust = *vitals.add_trust();
    trust.set_use(use);
    for (const auto& [hash, subject] : loaded->cas) {
      conclavepb::MemberTrust::Ca& ca = *trust.add_cas();
      ca.set_subject(subject);
      ca.set_sha256(hash);
    }
    trust.set_issuer(loaded->issuer);
    trust.set_has_certs_dir(has_certs_dir);
    trust.set_revoked_count(loaded->revoked_count);
    trust.set_revoked_sha256(loaded->revoked_hash);
  }
  constexpr size_t kClientsMax = 20;
  const std::time_t now = std::time(nullptr);
  const std::time_t limit = now + ExpiryMonitor::kWarnDays * credentials::kDaySeconds;
  for (const auto& certificate : monitor.clients().ExpiringBefore(limit, kClientsMax, now)) {
    conclavepb::MemberVitals::ClientCertificate& client = *vitals.add_expiring_clients();
    client.set_subject(certificate.subject);
    client.set_expiry_seconds(certificate.expiry);
  }
}

void AddTlsMetricsOf(const ExpiryMonitor& monitor, MetricRegistry& registry) {
  AddTlsMetrics(
      registry, [&monitor] { return monitor.Times(); },
      [&monitor](const std::string& use) { return !monitor.ReloadError(use).empty(); });
  if (monitor.Times().empty()) return;
  AddClientExpiryMetric(registry, [&monitor]() -> std::optional<int64_t> {
    const auto first = monitor.clients().ExpiringBefore(INT64_MAX, 1, std::time(nullptr));
    if (first.empty()) return std::nullopt;
    return first.front().expiry;
  });
}

}  // namespace conclave::server
