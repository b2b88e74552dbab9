#include "server/tls/clients_in_use.h"

#include <algorithm>
#include <utility>

#include "client/credentials/issuer.h"

namespace conclave::server {

std::shared_ptr<const void> ClientsInUse::OnConnected(const Certificate& certificate,
                                                      std::time_t now) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto own = uses_.try_emplace(certificate).first;
  for (auto older =
           uses_.lower_bound({certificate.subject, std::min<std::time_t>(0, certificate.expiry)});
       older != own; ++older) {
    older->second.recent_until = 0;
  }
  std::shared_ptr<const void> connection = own->second.connections.lock();
  if (connection == nullptr) connection = std::make_shared<char>();
  own->second = {connection, now + credentials::kDaySeconds};
  if (uses_.size() > kCertificatesMax) {
    uses_.erase(std::ranges::max_element(uses_, {}, [now](const auto& entry) {
      return std::pair(entry.second.IsOver(now), entry.first.expiry);
    }));
  }
  return connection;
}

std::vector<ClientsInUse::Certificate> ClientsInUse::ExpiringBefore(std::time_t limit, size_t count,
                                                                    std::time_t now) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<Certificate> found;
  for (const auto& [certificate, use] : uses_) {
    if (certificate.expiry < limit && !use.IsOver(now)) found.push_back(certificate);
  }
  std::ranges::stable_sort(found, {}, &Certificate::expiry);
  found.resize(std::min(found.size(), count));
  return found;
}

}  // namespace conclave::server
