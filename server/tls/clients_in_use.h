// Tracks the client certificates that are in use, for `conclavectl doctor`. A certificate is in use
// while one of its connections is open. It also is for a day after its last handshake, unless a
// longer-lived certificate of the same subject has connected since. Thread-safe.
#pragma once

#include <compare>
#include <ctime>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace conclave::server {

class ClientsInUse {
 public:
  // Beyond this number, the certificate that expires last is forgotten.
  static constexpr size_t kCertificatesMax = 2048;

  struct Certificate {
    std::string subject;
    std::time_t expiry = 0;

    auto operator<=>(const Certificate&) const = default;
  };

  // Records a handshake. The connection must keep the result until it closes.
  std::shared_ptr<const void> OnConnected(const Certificate& certificate, std::time_t now);
  // Returns up to `count` certificates in use that expire before `limit`, the earliest first.
  std::vector<Certificate> ExpiringBefore(std::time_t limit, size_t count, std::time_t now) const;

 private:
  struct Use {
    std::weak_ptr<const void> connections;
    std::time_t recent_until = 0;

    bool IsOver(std::time_t now) const { return connections.expired() && now >= recent_until; }
  };

  mutable std::mutex mutex_;  // guards uses_
  std::map<Certificate, Use> uses_;
};

}  // namespace conclave::server
