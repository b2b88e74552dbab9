#include "server/bootstrap/srv_discovery.h"

#include <algorithm>

#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "server/config/flags.h"

namespace conclave::server {
namespace {

bool IsOwn(const Url& url, const ServerConfig& config, HostNames& names) {
  return std::any_of(
      config.initial_advertise_peer_urls.begin(), config.initial_advertise_peer_urls.end(),
      [&](const Url& own) { return SameUrls({url.ToString()}, {own.ToString()}, names); });
}

// Adds the members that one kind of record names.
absl::Status AddMembers(const ServerConfig& config, const std::string& scheme,
                        std::string_view service, const AskSrv& ask, HostNames& names,
                        std::vector<ClusterMember>& members) {
  const std::string suffix =
      config.discovery_srv_name.empty() ? "" : "-" + config.discovery_srv_name;
  const absl::StatusOr<std::vector<SrvRecord>> records =
      ask(fmt::format("_{}{}._tcp.{}", service, suffix, config.discovery_srv));
  if (!records.ok()) return records.status();
  for (const SrvRecord& record : *records) {
    const Url url = {.scheme = scheme, .host = record.host, .port = record.port, .path = ""};
    const std::string name =
        IsOwn(url, config, names) ? config.name : fmt::format("{}:{}", record.host, record.port);
    const auto known = std::find_if(members.begin(), members.end(),
                                    [&](const ClusterMember& other) { return other.name == name; });
    if (known == members.end()) {
      members.push_back({.name = name, .peer_urls = {url}});
    } else {
      known->peer_urls.push_back(url);
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<ClusterMember>> DiscoverCluster(const ServerConfig& config,
                                                           const AskSrv& ask, HostNames& names) {
  std::vector<ClusterMember> members;
  const absl::Status tls = AddMembers(config, "https", "etcd-server-ssl", ask, names, members);
  const absl::Status plain = AddMembers(config, "http", "etcd-server", ask, names, members);
  // To start with half of them would make another cluster.
  for (const absl::Status& status : {tls, plain}) {
    if (!status.ok()) {
      return absl::UnavailableError(fmt::format("--discovery-srv: {}", MessageOf(status)));
    }
  }
  const bool has_own = std::any_of(members.begin(), members.end(), [&](const ClusterMember& one) {
    return one.name == config.name;
  });
  if (has_own) return members;
  return absl::InvalidArgumentError(fmt::format(
      "--discovery-srv: expected an SRV record of {} that matches --initial-advertise-peer-urls "
      "({}), but there {}{}",
      config.discovery_srv, fmt::join(ToStrings(config.initial_advertise_peer_urls), ","),
      members.empty() ? "is none" : "are " + FormatInitialCluster(members), names.Unresolved()));
}

}  // namespace conclave::server
