// Tracks when the loaded certificates expire and whether they can be reloaded, for the metrics, and
// logs a daily warning about each certificate that has less than 21 days left. Thread-safe.
#pragma once

#include <cstdint>
#include <ctime>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

#include "server/tls/openssl.h"

namespace conclave::server {

struct Expiry {
  std::time_t time = 0;
  std::string subject;
};

// Returns the end of the certificate's validity, and its subject.
Expiry ExpiryOf(const X509* certificate);

class ExpiryMonitor {
 public:
  static constexpr int64_t kWarnDays = 21;
  // Further certificates of clients and peers are not logged on the same day.
  static constexpr size_t kRemoteWarningsMax = 100;

  explicit ExpiryMonitor(std::function<void(std::string_view line)> log);

  // Records the loaded certificate for `use`, such as "server" or "client-ca".
  void OnLoaded(const std::string& use, const Expiry& expiry, std::time_t now);
  // Records why the files of `use` cannot be reloaded. An empty `error` means that they can.
  void OnReload(const std::string& use, std::string_view error);
  // Checks the certificate of an accepted connection. `kind` is "client", "peer" or "metrics".
  void OnAccepted(const std::string& kind, const Expiry& expiry, std::time_t now);

  // Returns the expiry of each use, in seconds since the Unix epoch.
  std::map<std::string, int64_t> Times() const;
  // Returns the last error of OnReload for `use`, or an empty string.
  std::string ReloadError(const std::string& use) const;

 private:
  void Warn(const std::string& what, const Expiry& expiry, std::time_t now, bool remote);

  const std::function<void(std::string_view line)> log_;
  mutable std::mutex mutex_;  // guards the rest
  std::map<std::string, int64_t> times_;
  std::map<std::string, std::string> reload_errors_;
  std::time_t day_began_ = 0;
  std::set<std::string> logged_;  // since then
};

}  // namespace conclave::server
