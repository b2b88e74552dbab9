// Tracks the loaded TLS files, their expiry and failed reloads, for the metrics and the diagnosis.
// Logs a daily warning about each certificate that has less than 21 days left. Thread-safe.
#pragma once

#include <cstdint>
#include <ctime>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>

#include "server/tls/clients_in_use.h"
#include "server/tls/openssl.h"
#include "server/tls/trust.h"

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
  // Records the CAs and revocation lists for connections of `kind`, "client" or "peer".
  void OnTrust(const std::string& kind, std::shared_ptr<const TlsTrust> trust);
  // Checks the certificate of an accepted connection. `kind` is "client", "peer" or "metrics".
  void OnAccepted(const std::string& kind, const Expiry& expiry, std::time_t now);

  // Returns the expiry of each use, in seconds since the Unix epoch.
  std::map<std::string, int64_t> Times() const;
  // Returns the last error of OnReload for `use`, or an empty string.
  std::string ReloadError(const std::string& use) const;
  // Returns the last argument of OnTrust for each kind.
  std::map<std::string, std::shared_ptr<const TlsTrust>> Trust() const;
  // Return the client certificates in use.
  ClientsInUse& clients() { return clients_; }
  const ClientsInUse& clients() const { return clients_; }

 private:
  void Warn(const std::string& what, const Expiry& expiry, std::time_t now, bool remote);

  const std::function<void(std::string_view line)> log_;
  ClientsInUse clients_;
  mutable std::mutex mutex_;  // guards the rest
  std::map<std::string, int64_t> times_;
  std::map<std::string, std::string> reload_errors_;
  std::map<std::string, std::shared_ptr<const TlsTrust>> trust_;
  std::time_t day_began_ = 0;
  std::set<std::string> logged_;  // since then
};

}  // namespace conclave::server
