#include "server/membership/startup/own_host.h"

#include <algorithm>
#include <optional>
#include <string>

#include "base/net/address.h"
#include "base/net/this_host.h"
#include "server/bootstrap/identity.h"

namespace conclave::server {
namespace {

std::vector<SocketAddress> AddressesOf(const Url& url) {
  if (url.IsUnix()) return {};
  return Resolve({.host = url.host, .port = 0, .unix_path = {}})
      .value_or(std::vector<SocketAddress>());
}

// Debian maps a machine's own name to 127.0.1.1, which says nothing about its real addresses.
std::vector<SocketAddress> ExternalAddressesOf(const Url& url) {
  std::vector<SocketAddress> addresses = AddressesOf(url);
  std::erase_if(addresses, [](const auto& address) {
    return address.ip().starts_with("127.") || address.ip() == "::1";
  });
  return addresses;
}

bool IsThisMachine(const Url& url) {
  const std::vector<SocketAddress> addresses = AddressesOf(url);
  return !addresses.empty() && std::ranges::all_of(addresses, IsOwnAddress);
}

bool IsNamed(const Url& url, const std::string& name) {
  return url.host == name || url.host.starts_with(name + ".");
}

std::optional<std::string> OwnEntryOf(const std::vector<Url>& join) {
  std::vector<Url> own = join;
  std::erase_if(own, [](const Url& url) { return !IsThisMachine(url); });
  if (own.size() != 1) {
    // DNS may be down, or lead to a NAT gateway.
    own = join;
    std::erase_if(own, [name = HostName()](const Url& url) { return !IsNamed(url, name); });
  }
  return own.size() == 1 ? std::optional(own.front().host) : std::nullopt;
}

// Returns the peer URL that the member in the data directory last had in the member list.
std::optional<Url> LastListedUrl(FileSystem& fs, const ServerConfig& config) {
  const auto read = [&](const char* name) {
    return ReadFile(fs, config.data_dir + name).value_or("");
  };
  const absl::StatusOr<Identity> identity = DecodeIdentity(read("/member/identity.json"));
  const auto members = DecodeMemberList(read("/member/last_members.json"));
  if (!identity.ok() || !members.ok()) return std::nullopt;
  const auto self = std::ranges::find(*members, identity->member_id, &InitialMember::id);
  if (self == members->end() || self->peer_urls.empty()) return std::nullopt;
  const absl::StatusOr<Url> url = ParseUrl(self->peer_urls.front());
  return url.ok() ? std::optional(*url) : std::nullopt;
}

std::string AddressTowards(const std::vector<Url>& join) {
  for (const Url& url : join) {
    for (const SocketAddress& address : ExternalAddressesOf(url)) {
      std::string source = SourceAddressFor(address.WithPort(url.port));
      if (!source.empty()) return source;
    }
  }
  return "";
}

}  // namespace

OwnHost FindOwnHost(FileSystem& fs, const ServerConfig& config, const std::vector<Url>& join) {
  // A single name may stand for many nodes, although it resolves only to this one at the moment.
  const bool one_name = join.size() == 1 && !join.front().CanBind();
  if (const auto entry = one_name ? std::nullopt : OwnEntryOf(join)) return {*entry};
  const std::string name = QualifiedHostName();
  if (const std::optional<Url> listed = LastListedUrl(fs, config)) {
    const bool in_join = std::ranges::count(join, listed->host, &Url::host) != 0;
    if (IsNamed(*listed, name) || (in_join && AddressesOf(*listed).empty())) return {listed->host};
    if (!ExternalAddressesOf(*listed).empty() && IsThisMachine(*listed))
      return {name, listed->host};
  }
  // Certificates from another CA usually have only names, and a pod keeps only its name.
  const bool own_certificates = !config.peer_cert_file.empty() || !config.cert_file.empty();
  if (own_certificates || (one_name && !ExternalAddressesOf({"http", name, 0, ""}).empty()))
    return {name};
  return {name, AddressTowards(join)};
}

void ListenOnIpv6IfNeeded(ServerConfig& config) {
  if (config.join.empty()) return;
  std::vector<SocketAddress> addresses =
      ExternalAddressesOf(config.initial_advertise_peer_urls.front());
  const std::vector<Url> join = JoinUrlsOf(config).value();
  for (const Url& url : join) {
    if (addresses.empty()) addresses = ExternalAddressesOf(url);
  }
  const auto is_ipv6 = [](const SocketAddress& address) {
    return address.ip().find(':') != std::string::npos;
  };
  if (addresses.empty() || !std::ranges::all_of(addresses, is_ipv6)) return;
  for (std::vector<Url>* urls : {&config.listen_peer_urls, &config.listen_client_urls}) {
    for (Url& url : *urls) {
      if (url.host == "0.0.0.0") url.host = "::";
    }
  }
}

}  // namespace conclave::server
