#include "server/config/join_flags.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "base/text.h"
#include "base/utf8.h"
#include "fmt/format.h"
#include "kvstore/roster.h"

namespace conclave::server {
namespace {

constexpr uint16_t kDefaultClientPort = 2379;
constexpr uint16_t kDefaultPeerPort = 2380;
// A join request must fit into one frame of a joining member (peer_options.h).
constexpr size_t kIntroductionBytesMax = 900;

constexpr Flag kJoinFlags[] = {
    {.name = "join",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::join,
     .help = "Comma-separated HOST[:PEER_PORT] of all voters and spares. The cluster then forms "
             "and heals by itself.",
     .differs = kNotInEtcd},
    {.name = "cluster-size",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::cluster_size,
     .help = "Number of voters of a new cluster. Required with --join, except on a replica.",
     .differs = kNotInEtcd,
     .min = 0,
     .max = kv::kClusterSizeMax},
    {.name = "advertise-host",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::advertise_host,
     .help =
         "Host in this node's URLs. Default: this machine's entry in --join, or its own address.",
     .differs = kNotInEtcd},
    {.name = "bootstrap-member",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::bootstrap_member,
     .help = "Name of the only node that may create the cluster, or none. Default: the first of "
             "--join.",
     .differs = kNotInEtcd},
    {.name = "bootstrap-from",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::bootstrap_from,
     .help = "Snapshot file, backup archive or stopped member's data directory from which a new "
             "cluster gets its data.",
     .differs = kNotInEtcd},
    {.name = "bootstrap-time",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::bootstrap_time,
     .help = "Restore the archive of --bootstrap-from to this time. Default: the newest state.",
     .differs = kNotInEtcd},
    {.name = "bootstrap-revision",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::bootstrap_revision,
     .help = "Restore the archive of --bootstrap-from to this revision. 0: the newest.",
     .differs = kNotInEtcd,
     .min = 0},
    {.name = "bootstrap-wal-dir",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::bootstrap_wal_dir,
     .help = "WAL of the data directory in --bootstrap-from, if its member used --wal-dir.",
     .differs = kNotInEtcd},
    {.name = "bootstrap-dry-run",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::bootstrap_dry_run,
     .help = "Check the source in --bootstrap-from, print what it holds, and exit.",
     .differs = kNotInEtcd},
    {.name = "revision-clock",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::revision_clock,
     .help = "Revisions after a restore: slow (fit for Lua clients), microseconds, or auto (slow "
             "if fencing tokens allow).",
     .differs = kNotInEtcd,
     .choices = "auto|slow|microseconds"},
    {.name = "bootstrap-auth",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::bootstrap_auth,
     .help = "Enable authentication in a new cluster, as --certs-dir does. Needs "
             "--client-cert-auth.",
     .differs = kNotInEtcd},
    {.name = "join-insecure",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::join_insecure,
     .help = "Allow --join without mutual TLS. Any host that reaches a peer port can then copy all "
             "data.",
     .differs = kNotInEtcd},
    {.name = "replace-after",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::replace_after,
     .help = "Time after which a spare replaces an unreachable voter, or an unreachable replica is "
             "removed. 0: never.",
     .differs = kNotInEtcd,
     .min = 0},
    {.name = "zone",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::zone,
     .help = "Failure domain of this node, such as a rack. The cluster prefers voters in different "
             "zones.",
     .differs = kNotInEtcd},
    {.name = "replica",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::replica,
     .help = "Join as a read replica, which serves all client calls but never votes.",
     .differs = kNotInEtcd},
    {.name = "max-replicas",
     .group = FlagGroup::kClustering,
     .target = &ServerConfig::max_replicas,
     .help = "Maximum number of read replicas in the cluster.",
     .differs = kNotInEtcd,
     .min = 0,
     .max = 32},
    {.name = "recover",
     .group = FlagGroup::kUnsafe,
     .target = &ServerConfig::recover,
     .help = "CLUSTER_ID:MEMBER_ID of the member that restarts the cluster after a permanent loss "
             "of quorum.",
     .differs = kNotInEtcd},
};

absl::Status BadFlag(std::string_view flag, std::string_view problem) {
  return absl::InvalidArgumentError(fmt::format("--{}: {}", flag, problem));
}

bool IsAddress(const std::string& host) {
  return host != "localhost" && Url{"http", host, 0, ""}.CanBind();
}

bool IsWildcard(const std::string& host) { return host == "0.0.0.0" || host == "::"; }

// Accepts a URL, or a host with an optional port. An IPv6 address needs brackets only with a port.
absl::StatusOr<Url> ParseHost(std::string_view scheme, std::string text) {
  if (text.find("://") != std::string::npos) return ParseUrl(text);
  if (std::ranges::count(text, ':') > 1 && !text.starts_with('[')) text = "[" + text + "]";
  if (text.ends_with(']') || text.find(':') == std::string::npos) {
    text += fmt::format(":{}", kDefaultPeerPort);
  }
  return ParseUrl(fmt::format("{}://{}", scheme, text));
}

std::string PeerScheme(const ServerConfig& config) {
  if (config.IsGiven("listen-peer-urls")) return config.listen_peer_urls.front().scheme;
  if (config.IsGiven("initial-advertise-peer-urls")) {
    return config.initial_advertise_peer_urls.front().scheme;
  }
  const bool tls =
      !config.certs_dir.empty() || !config.peer_cert_file.empty() || config.peer_auto_tls;
  return tls ? "https" : "http";
}

bool VerifiesPeers(const ServerConfig& config) {
  const bool has_ca = !config.certs_dir.empty() ||
                      (!config.peer_trusted_ca_file.empty() && !config.peer_cert_file.empty());
  return has_ca && std::ranges::all_of(config.listen_peer_urls, &Url::IsTls);
}

// Returns the host that the flags give, or an empty string.
std::string GivenHost(const ServerConfig& config) {
  if (!config.advertise_host.empty()) return config.advertise_host;
  if (config.IsGiven("initial-advertise-peer-urls")) {
    return config.initial_advertise_peer_urls.front().host;
  }
  const std::string& bound = config.listen_peer_urls.front().host;
  return config.IsGiven("listen-peer-urls") && !IsWildcard(bound) ? bound : "";
}

// Derives the listen URLs and the advertised URLs from each other, or both from `own`.
void CompleteUrls(Url own, bool listen_given, std::vector<Url>& listen, bool advertised_given,
                  std::vector<Url>& advertised) {
  if (listen_given || advertised_given) {
    const Url& given = listen_given ? listen.front() : advertised.front();
    own.scheme = given.scheme;
    own.port = given.port;
    if (!IsWildcard(given.host)) own.host = given.host;
    own.path = given.path;
  }
  if (!advertised_given) advertised = {own};
  if (listen_given) return;
  // Any other address may belong to a NAT gateway, and cannot be bound.
  const bool loopback = own.host == "localhost" || own.host == "::1" ||
                        (IsAddress(own.host) && own.host.starts_with("127."));
  if (!loopback && !own.IsUnix()) {
    own.host = own.host.find(':') == std::string::npos ? "0.0.0.0" : "::";
  }
  listen = {own};
}

absl::Status CheckBootstrapFlags(const ServerConfig& config) {
  const bool has_time = !config.bootstrap_time.empty();
  if (has_time && config.bootstrap_revision != 0) {
    return BadFlag("bootstrap-time", "expected either this flag or --bootstrap-revision");
  }
  if (config.bootstrap_from.empty() &&
      (has_time || config.bootstrap_revision != 0 || !config.bootstrap_wal_dir.empty() ||
       config.bootstrap_dry_run)) {
    return BadFlag("bootstrap-from",
                   "expected a source, because --bootstrap-time, --bootstrap-revision, "
                   "--bootstrap-wal-dir or --bootstrap-dry-run is set");
  }
  return absl::OkStatus();
}

absl::Status CheckWithoutJoin(const ServerConfig& config) {
  const ServerConfig defaults;
  for (const Flag& flag : kJoinFlags) {
    if (flag.name == "recover" || flag.name == "revision-clock") continue;
    if (FlagText(flag, config) != FlagText(flag, defaults)) {
      return BadFlag(flag.name, "expected --join as well, without which this flag has no effect");
    }
  }
  return absl::OkStatus();
}

absl::Status CheckWithJoin(const ServerConfig& config) {
  for (const char* flag : {"initial-cluster", "discovery-srv"}) {
    if (config.IsGiven(flag)) {
      return BadFlag(flag, "expected either this flag or --join, because both list the members");
    }
  }
  if (config.force_new_cluster) {
    return BadFlag(
        "force-new-cluster",
        "expected --recover instead, because with --join the other members would give up "
        "their data and join this one");
  }
  if (config.zone.size() > 63 || !std::ranges::all_of(config.zone, absl::ascii_isgraph)) {
    return BadFlag("zone", "expected at most 63 ASCII characters without spaces");
  }
  if (config.replica) return absl::OkStatus();
  if (config.cluster_size == 0) {
    return BadFlag("cluster-size", "expected the number of voters, such as 3, because of --join");
  }
  if (config.cluster_size > 1 && config.join.size() == 1 && config.bootstrap_member.empty()) {
    return BadFlag("bootstrap-member",
                   "expected the name of the node that may create the cluster, or none, because "
                   "--join has only one entry");
  }
  return absl::OkStatus();
}

absl::Status CompleteRecover(ServerConfig& config) {
  if (config.recover.empty()) return absl::OkStatus();
  const size_t colon = config.recover.find(':');
  const auto id = [](const std::string& text) -> std::optional<uint64_t> {
    uint64_t value = 0;
    const char* end = text.data() + text.size();
    const auto [stop, error] = std::from_chars(text.data(), end, value, 16);
    return error == std::errc() && stop == end ? std::optional(value) : std::nullopt;
  };
  const auto cluster = id(config.recover.substr(0, colon));
  const auto member = id(colon == std::string::npos ? "" : config.recover.substr(colon + 1));
  if (!cluster || !member) {
    return BadFlag("recover", fmt::format("expected CLUSTER_ID:MEMBER_ID in hexadecimal, as the "
                                          "surviving member logs it, not \"{}\"",
                                          config.recover));
  }
  config.recover = RecoverText(*cluster, *member);
  return absl::OkStatus();
}

absl::Status CheckCompleted(const ServerConfig& config) {
  if (!config.join_insecure && !VerifiesPeers(config)) {
    return BadFlag("join",
                   "expected mutual TLS between the members, because a node that joins gets a copy "
                   "of all data; set --certs-dir (see conclavectl cert init), or --join-insecure "
                   "on a trusted network");
  }
  if (config.bootstrap_auth && !config.client_cert_auth && config.certs_dir.empty()) {
    return BadFlag("bootstrap-auth",
                   "expected --client-cert-auth, because root can authenticate only with a "
                   "certificate at first");
  }
  size_t bytes = config.name.size() + config.initial_cluster_token.size();
  for (const Url& url : config.initial_advertise_peer_urls) bytes += url.ToString().size() + 3;
  if (bytes > kIntroductionBytesMax || !IsUtf8(config.initial_cluster_token)) {
    return BadFlag("join", fmt::format("expected the name, the peer URLs and the cluster token to "
                                       "be at most {} bytes of UTF-8 together",
                                       kIntroductionBytesMax));
  }
  return absl::OkStatus();
}

}  // namespace

std::span<const Flag> JoinFlags() { return kJoinFlags; }

std::string DefaultNameOf(const std::string& host) {
  return IsAddress(host) ? host : host.substr(0, host.find('.'));
}

std::string RecoverText(uint64_t cluster_id, uint64_t member_id) {
  return fmt::format("{}:{}", HexId(cluster_id), HexId(member_id));
}

absl::StatusOr<std::vector<Url>> JoinUrlsOf(const ServerConfig& config) {
  std::vector<Url> urls;
  for (const std::string& entry : config.join) {
    absl::StatusOr<Url> url = ParseHost(PeerScheme(config), entry);
    if (!url.ok() || url->port == 0 || IsWildcard(url->host)) {
      return BadFlag("join", fmt::format("expected HOST or HOST:PEER_PORT, not \"{}\"", entry));
    }
    urls.push_back(*std::move(url));
  }
  return urls;
}

absl::Status CompleteJoinFlags(ServerConfig& config, const OwnHostFinder& own_host) {
  if (absl::Status status = CompleteRecover(config); !status.ok()) return status;
  if (absl::Status status = CheckBootstrapFlags(config); !status.ok()) return status;
  if (config.bootstrap_dry_run) return absl::OkStatus();
  if (config.join.empty()) return CheckWithoutJoin(config);
  if (absl::Status status = CheckWithJoin(config); !status.ok()) return status;
  const absl::StatusOr<std::vector<Url>> join = JoinUrlsOf(config);
  if (!join.ok()) return join.status();

  // The host can change between starts, and the data must stay where it is.
  if (config.data_dir.empty()) config.data_dir = config.name + ".etcd";
  OwnHost found{GivenHost(config)};
  if (found.host.empty()) {
    found = own_host ? own_host(config, *join) : OwnHost{"localhost"};
  } else {
    config.given.insert("advertise-host");
  }
  const std::string& host = found.host;
  const absl::StatusOr<Url> parsed = ParseHost(PeerScheme(config), host);
  if (!parsed.ok() || IsWildcard(parsed->host) ||
      (parsed->host != host && "[" + parsed->host + "]" != host)) {
    return BadFlag(
        "advertise-host",
        fmt::format("expected a host name or IP address without a port, not \"{}\"", host));
  }
  Url peer = *parsed;
  if (const auto own = std::ranges::find(*join, peer.host, &Url::host); own != join->end()) {
    peer.port = own->port;
  }
  if (!config.IsGiven("name")) config.name = DefaultNameOf(peer.host);
  if (!found.address.empty()) peer.host = found.address;
  const bool client_tls = !config.certs_dir.empty() || !config.cert_file.empty() || config.auto_tls;
  CompleteUrls(peer, config.IsGiven("listen-peer-urls"), config.listen_peer_urls,
               config.IsGiven("initial-advertise-peer-urls"), config.initial_advertise_peer_urls);
  CompleteUrls({client_tls ? "https" : "http", peer.host, kDefaultClientPort, ""},
               config.IsGiven("listen-client-urls"), config.listen_client_urls,
               config.IsGiven("advertise-client-urls"), config.advertise_client_urls);
  config.given.insert({"listen-peer-urls", "initial-advertise-peer-urls", "listen-client-urls",
                       "advertise-client-urls"});
  return CheckCompleted(config);
}

}  // namespace conclave::server
