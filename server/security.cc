#include "server/security.h"

#include <algorithm>
#include <ctime>
#include <string>
#include <utility>
#include <vector>

#include "base/net/container_limits.h"
#include "base/net/this_host.h"
#include "base/text.h"
#include "fmt/format.h"
#include "server/config/check_tls.h"
#include "server/config/join_flags.h"
#include "server/logging/log.h"
#include "server/tls/certificates.h"
#include "server/tls/member_certificate.h"
#include "server/tls/self_signed.h"

namespace conclave::server {

namespace {

constexpr int64_t kYearDays = 365;
// More would outrun the main event loop, which accepts and registers each connection.
constexpr size_t kHandshakeThreadsMax = 8;

TlsSettings CommonOf(const ServerConfig& config) {
  TlsSettings settings;
  settings.min_version = config.tls_min_version;
  settings.max_version = config.tls_max_version;
  settings.cipher_suites = config.cipher_suites;
  return settings;
}

TlsSettings ClientsOf(const ServerConfig& config) {
  TlsSettings settings = CommonOf(config);
  settings.cert_file = config.cert_file;
  settings.key_file = config.key_file;
  settings.trusted_ca_file = config.trusted_ca_file;
  settings.crl_file = config.client_crl_file;
  settings.wants_client_certificate = config.client_cert_auth || !config.trusted_ca_file.empty();
  settings.allowed_common_names = config.client_cert_allowed_cn;
  settings.allowed_hostnames = config.client_cert_allowed_hostname;
  settings.protocols = {"h2", "http/1.1"};
  return settings;
}

TlsSettings HttpOnlyOf(TlsSettings clients) {
  clients.protocols = {"http/1.1"};
  return clients;
}

TlsSettings MetricsOf(TlsSettings clients) {
  clients.checks_remote_address = true;
  return clients;
}

TlsSettings PeersOf(const ServerConfig& config) {
  TlsSettings settings = CommonOf(config);
  settings.flags_prefix = "peer-";
  settings.cert_file = config.peer_cert_file;
  settings.key_file = config.peer_key_file;
  settings.client_cert_file = config.peer_client_cert_file;
  settings.client_key_file = config.peer_client_key_file;
  if (config.peer_auto_tls && config.peer_cert_file.empty()) {
    settings.verifies_servers = false;
    return settings;
  }
  settings.trusted_ca_file = config.peer_trusted_ca_file;
  settings.crl_file = config.peer_crl_file;
  settings.wants_client_certificate =
      config.peer_client_cert_auth || !config.peer_trusted_ca_file.empty();
  settings.checks_remote_address = !config.peer_skip_client_san_verification;
  settings.allowed_common_names = config.peer_cert_allowed_cn;
  settings.allowed_hostnames = config.peer_cert_allowed_hostname;
  return settings;
}

bool HasTls(const std::vector<Url>& urls) {
  return std::any_of(urls.begin(), urls.end(), [](const Url& url) { return url.IsTls(); });
}

bool DialsWithTls(const ServerConfig& config) {
  return HasTls(config.listen_peer_urls) ||
         std::any_of(config.initial_cluster.begin(), config.initial_cluster.end(),
                     [](const ClusterMember& member) { return HasTls(member.peer_urls); });
}

// Fills in a certificate for the hosts of `urls` if one is to be signed here.
absl::Status SignIfWanted(const ServerConfig& config, bool wanted, const std::string& name,
                          const std::vector<Url>& urls, FileSystem& files, TlsSettings& settings) {
  if (!wanted || !settings.cert_file.empty() || !HasTls(urls)) return absl::OkStatus();
  std::vector<std::string> hosts;
  for (const Url& url : urls) {
    if (!url.host.empty() && std::find(hosts.begin(), hosts.end(), url.host) == hosts.end()) {
      hosts.push_back(url.host);
    }
  }
  const absl::StatusOr<SelfSigned> pair =
      EnsureSelfSigned(files, config.data_dir + "/fixtures/" + name, hosts,
                       config.self_signed_cert_validity * kYearDays);
  if (!pair.ok()) {
    return absl::UnavailableError(
        fmt::format("--{}auto-tls: {}", settings.flags_prefix, MessageOf(pair.status())));
  }
  settings.cert_file = pair->cert_file;
  settings.key_file = pair->key_file;
  return absl::OkStatus();
}

// Returns the hosts under which clients may reach this member.
std::vector<std::string> CertificateHosts(const ServerConfig& config) {
  std::vector<std::string> hosts;
  for (const std::vector<Url>* urls :
       {&config.advertise_client_urls, &config.initial_advertise_peer_urls,
        &config.listen_client_urls, &config.listen_client_http_urls, &config.listen_metrics_urls,
        &config.listen_peer_urls, &config.listen_zookeeper_urls}) {
    for (const Url& url : *urls) hosts.push_back(url.host);
  }
  hosts.insert(hosts.end(), config.console_hosts.begin(), config.console_hosts.end());
  if (const absl::StatusOr<std::vector<Url>> join = JoinUrlsOf(config); join.ok()) {
    for (const Url& url : *join) hosts.push_back(url.host);
  }
  hosts.insert(hosts.end(), {config.advertise_host, HostName()});
  return hosts;
}

void UseCertsDir(const ServerConfig& config, TlsSettings& clients, TlsSettings& peers) {
  clients.member_certificate = peers.member_certificate = std::make_shared<MemberCertificate>(
      config.certs_dir, CertificateHosts(config),
      [](std::string_view line) { Log(LogLevel::kInfo, line); });
  clients.wants_client_certificate = peers.wants_client_certificate = true;
  clients.client_certificate_optional = ClientCertificatesAreOptional(config);
  peers.trusts_member_ca = true;
  // Every member holds the CA's key, so the names in a peer's certificate prove nothing more.
  peers.checks_server_name = peers.checks_remote_address = false;
}

absl::StatusOr<std::string> ReadOwnCertificate(const TlsSettings& settings, FileSystem& files) {
  if (settings.member_certificate == nullptr) return ReadFile(files, settings.cert_file);
  const absl::StatusOr<TlsFiles> issued =
      settings.member_certificate->Current(files, settings.trusts_member_ca, std::time(nullptr));
  if (!issued.ok()) return issued.status();
  return issued->certificate.content;
}

// Returns no names if the file cannot be read. CheckFiles reports that where the file is needed.
std::vector<std::string> DnsNamesIn(const TlsSettings& settings, FileSystem& files) {
  const absl::StatusOr<std::string> pem = ReadOwnCertificate(settings, files);
  if (!pem.ok()) return {};
  const absl::StatusOr<std::vector<CertificatePtr>> chain = ParseCertificates(*pem);
  if (!chain.ok()) return {};
  return NamesOf(chain->front().get()).dns_names;
}

void LogWarning(std::string_view line) { Log(LogLevel::kWarn, line); }

}  // namespace

absl::StatusOr<std::unique_ptr<ServerSecurity>> ServerSecurity::Make(const ServerConfig& config,
                                                                     const Clock* clock,
                                                                     FileSystem& files) {
  if (const std::string warning = WarningOfPlainText(config); !warning.empty()) {
    LogWarning(warning);
  }
  if (const std::string warning = WarningOfOpenGateway(config); !warning.empty()) {
    LogWarning(warning);
  }
  TlsSettings clients = ClientsOf(config);
  TlsSettings peers = PeersOf(config);
  if (!config.certs_dir.empty()) UseCertsDir(config, clients, peers);
  std::vector<Url> client_urls = config.listen_client_urls;
  for (const std::vector<Url>* urls : {&config.listen_client_http_urls, &config.listen_metrics_urls,
                                       &config.listen_zookeeper_urls}) {
    client_urls.insert(client_urls.end(), urls->begin(), urls->end());
  }
  absl::Status status =
      SignIfWanted(config, config.auto_tls, "client", client_urls, files, clients);
  if (status.ok()) {
    status =
        SignIfWanted(config, config.peer_auto_tls, "peer", config.listen_peer_urls, files, peers);
  }
  if (!status.ok()) return status;
  std::vector<std::string> client_names = DnsNamesIn(clients, files);
  std::unique_ptr<ServerSecurity> security(
      new ServerSecurity(std::move(clients), std::move(peers), clock, files));
  security->client_names_ = std::move(client_names);
  if (HasTls(client_urls)) status = security->clients_.CheckFiles(TlsEnd::kAcceptor);
  if (HasTls(config.listen_peer_urls))
    status.Update(security->peers_.CheckFiles(TlsEnd::kAcceptor));
  if (DialsWithTls(config)) status.Update(security->peers_.CheckFiles(TlsEnd::kDialer));
  if (!status.ok()) return status;
  if (HasTls(client_urls)) security->clients_.WatchExpiry(TlsEnd::kAcceptor, "server", "client-ca");
  if (HasTls(config.listen_peer_urls)) {
    security->peers_.WatchExpiry(TlsEnd::kAcceptor, "peer", "peer-ca");
  }
  if (DialsWithTls(config)) {
    security->peers_.WatchExpiry(
        TlsEnd::kDialer, config.peer_client_cert_file.empty() ? "peer" : "peer-client", "peer-ca");
  }
  return security;
}

ServerSecurity::ServerSecurity(TlsSettings clients, TlsSettings peers, const Clock* clock,
                               FileSystem& files)
    : expiry_(LogWarning),
      client_lane_(clock, "tls-clients", std::min(UsableCores(), kHandshakeThreadsMax),
                   Scheduling::kBulk),
      peer_lane_(clock, "tls-peers"),
      clients_(clients, "client", &client_lane_, files, LogWarning, &expiry_),
      http_only_(HttpOnlyOf(clients), "client", clients_, files),
      metrics_(MetricsOf(HttpOnlyOf(clients)), "metrics", clients_, files),
      peers_(std::move(peers), "peer", &peer_lane_, files, LogWarning, &expiry_) {}

}  // namespace conclave::server
