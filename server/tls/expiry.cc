#include "server/tls/expiry.h"

#include <utility>

#include "client/credentials/issuer.h"
#include "fmt/format.h"
#include "server/tls/certificates.h"

namespace conclave::server {

Expiry ExpiryOf(const X509* certificate) {
  std::tm parts{};
  const bool valid = ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &parts) == 1;
  return {valid ? timegm(&parts) : 0, DescribeCertificate(certificate, /*with_dates=*/false)};
}

ExpiryMonitor::ExpiryMonitor(std::function<void(std::string_view line)> log)
    : log_(std::move(log)) {}

void ExpiryMonitor::OnLoaded(const std::string& use, const Expiry& expiry, std::time_t now) {
  const std::lock_guard<std::mutex> lock(mutex_);
  times_[use] = expiry.time;
  Warn(fmt::format("the {} certificate", use), expiry, now, /*remote=*/false);
}

void ExpiryMonitor::OnReload(const std::string& use, std::string_view error) {
  const std::lock_guard<std::mutex> lock(mutex_);
  reload_errors_[use] = error;
}

void ExpiryMonitor::OnTrust(const std::string& kind, std::shared_ptr<const TlsTrust> trust) {
  const std::lock_guard<std::mutex> lock(mutex_);
  trust_[kind] = std::move(trust);
}

std::map<std::string, std::shared_ptr<const TlsTrust>> ExpiryMonitor::Trust() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return trust_;
}

void ExpiryMonitor::OnAccepted(const std::string& kind, const Expiry& expiry, std::time_t now) {
  const std::lock_guard<std::mutex> lock(mutex_);
  Warn(fmt::format("a {} connection's certificate", kind), expiry, now, /*remote=*/true);
}

std::map<std::string, int64_t> ExpiryMonitor::Times() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return times_;
}

std::string ExpiryMonitor::ReloadError(const std::string& use) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = reload_errors_.find(use);
  return found == reload_errors_.end() ? "" : found->second;
}

void ExpiryMonitor::Warn(const std::string& what, const Expiry& expiry, std::time_t now,
                         bool remote) {
  if (expiry.time - now >= kWarnDays * credentials::kDaySeconds) return;
  if (now < day_began_ - 60 || now - day_began_ >= credentials::kDaySeconds) {
    day_began_ = now;
    logged_.clear();
  }
  if (remote && logged_.size() >= kRemoteWarningsMax) return;
  const std::string line =
      fmt::format("{} ({}) {} on {}: renew it", what, expiry.subject,
                  expiry.time < now ? "expired" : "expires", credentials::DateOf(expiry.time));
  if (logged_.insert(line).second) log_(line);
}

}  // namespace conclave::server
