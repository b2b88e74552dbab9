#include "server/forming/own_host.h"

#include <algorithm>

#include "server/net/address.h"
#include "server/net/this_host.h"

namespace conclave::server {
namespace {

template <typename Predicate>
bool AllAddressesOf(const Url& url, Predicate holds) {
  if (url.IsUnix()) return false;
  const auto addresses = Resolve({.host = url.host, .port = 0, .unix_path = {}});
  return addresses.ok() && std::ranges::all_of(*addresses, holds);
}

}  // namespace

std::string FindOwnHost(const std::vector<Url>& join) {
  // A single name may stand for many nodes, although it resolves only to this one at the moment.
  if (join.size() == 1 && !join.front().CanBind()) return QualifiedHostName();
  std::vector<Url> own = join;
  std::erase_if(own, [](const Url& url) { return !AllAddressesOf(url, IsOwnAddress); });
  if (own.size() != 1) {
    // DNS may be down, or lead to a NAT gateway.
    const std::string name = HostName();
    own = join;
    std::erase_if(
        own, [&](const Url& url) { return url.host != name && !url.host.starts_with(name + "."); });
  }
  return own.size() == 1 ? own.front().host : QualifiedHostName();
}

void ListenOnIpv6IfNeeded(ServerConfig& config) {
  if (config.join.empty()) return;
  const auto is_ipv6 = [](const SocketAddress& address) {
    return address.ip().find(':') != std::string::npos;
  };
  if (!AllAddressesOf(config.initial_advertise_peer_urls.front(), is_ipv6)) return;
  for (std::vector<Url>* urls : {&config.listen_peer_urls, &config.listen_client_urls}) {
    for (Url& url : *urls) {
      if (url.host == "0.0.0.0") url.host = "::";
    }
  }
}

}  // namespace conclave::server
