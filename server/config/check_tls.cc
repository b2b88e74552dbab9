#include "server/config/check_tls.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <variant>

#include "fmt/format.h"
#include "fmt/ranges.h"
#include "server/config/flags.h"

namespace conclave::server {
namespace {

template <typename... Parts>
absl::Status Error(fmt::format_string<Parts...> format, Parts&&... parts) {
  return absl::InvalidArgumentError(fmt::format(format, std::forward<Parts>(parts)...));
}

// What the flags of clients and those of members have in common.
struct Side {
  std::string prefix;  // of the flags' names
  std::string what;
  const std::string& cert_file;
  const std::string& key_file;
  const std::string& client_cert_file;
  const std::string& client_key_file;
  const std::string& trusted_ca_file;
  const std::string& crl_file;
  bool client_cert_auth;
  bool auto_tls;
  const std::vector<std::string>& allowed_cn;
  const std::vector<std::string>& allowed_hostname;

  bool AsksForCertificates() const { return client_cert_auth || !trusted_ca_file.empty(); }
};

Side ClientsOf(const ServerConfig& c) {
  return {"",
          "client",
          c.cert_file,
          c.key_file,
          c.client_cert_file,
          c.client_key_file,
          c.trusted_ca_file,
          c.client_crl_file,
          c.client_cert_auth,
          c.auto_tls,
          c.client_cert_allowed_cn,
          c.client_cert_allowed_hostname};
}

Side PeersOf(const ServerConfig& c) {
  return {"peer-",
          "peer",
          c.peer_cert_file,
          c.peer_key_file,
          c.peer_client_cert_file,
          c.peer_client_key_file,
          c.peer_trusted_ca_file,
          c.peer_crl_file,
          c.peer_client_cert_auth,
          c.peer_auto_tls,
          c.peer_cert_allowed_cn,
          c.peer_cert_allowed_hostname};
}

void CheckPair(const std::string& cert_flag, const std::string& cert, const std::string& key_flag,
               const std::string& key, Problems& problems) {
  if (cert.empty() == key.empty()) return;
  const std::string& missing = cert.empty() ? cert_flag : key_flag;
  const std::string& given = cert.empty() ? key_flag : cert_flag;
  problems.Add("--" + missing, Error("expected a file, because --{} is set: certificate and key "
                                     "must both be present or both absent",
                                     given));
}

// Of a side that has an https URL. `listens`: which of its own flags has one, and the URL.
void CheckSide(const ServerConfig& config, const Side& side, const std::string& flag,
               const Url* listens, std::vector<std::string>& warnings, Problems& problems) {
  const std::string& prefix = side.prefix;
  CheckPair(prefix + "cert-file", side.cert_file, prefix + "key-file", side.key_file, problems);
  CheckPair(prefix + "client-cert-file", side.client_cert_file, prefix + "client-key-file",
            side.client_key_file, problems);
  if (listens != nullptr && side.cert_file.empty() && side.key_file.empty() && !side.auto_tls) {
    problems.Add(flag,
                 Error("TLS key/cert (--{0}cert-file, --{0}key-file) must be provided for {1} "
                       "url {2} with HTTPS scheme, or --{0}auto-tls",
                       prefix, side.what, listens->ToString()));
  }
  if (side.auto_tls && !side.cert_file.empty()) {
    warnings.push_back(
        fmt::format("--{0}auto-tls: ignored, because --{0}cert-file is set", prefix));
  } else if (side.auto_tls && config.self_signed_cert_validity <= 0) {
    problems.Add("--self-signed-cert-validity", Error("expected a number of years above 0"));
  }
  const std::string allowed = prefix.empty() ? "client-cert-allowed-" : "peer-cert-allowed-";
  if (!side.allowed_cn.empty() && !side.allowed_hostname.empty()) {
    problems.Add(
        fmt::format("--{}cn", allowed),
        Error("expected either this flag or --{}hostname: they are mutually exclusive", allowed));
  }
  const bool has_rules =
      !side.allowed_cn.empty() || !side.allowed_hostname.empty() || !side.crl_file.empty();
  if (has_rules && !side.AsksForCertificates()) {
    warnings.push_back(
        fmt::format("--{0}client-cert-auth is not set: certificates are not requested, so "
                    "revocation lists and allowed names have no effect",
                    prefix));
  }
}

void CheckVersions(const ServerConfig& config, Problems& problems) {
  const auto known = [](const std::string& version) {
    return version == "TLS1.2" || version == "TLS1.3";
  };
  const auto check = [&](const char* flag, const std::string& version) {
    if (known(version)) return;
    problems.Add(flag,
                 Error("unexpected TLS version \"{}\" (must be one of: TLS1.2, TLS1.3)", version));
  };
  check("--tls-min-version", config.tls_min_version);
  if (!config.tls_max_version.empty()) check("--tls-max-version", config.tls_max_version);
  if (config.tls_min_version == "TLS1.3" && config.tls_max_version == "TLS1.2") {
    problems.Add("--tls-min-version",
                 Error("min version (TLS1.3) is greater than max version (TLS1.2)"));
  }
  if (config.cipher_suites.empty()) return;
  if (config.tls_min_version == "TLS1.3") {
    problems.Add("--cipher-suites",
                 Error("cipher suites cannot be configured when only TLS1.3 is enabled"));
    return;
  }
  const auto required = [](const std::string& name) {
    return name == "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256" ||
           name == "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
  };
  if (std::none_of(config.cipher_suites.begin(), config.cipher_suites.end(), required)) {
    problems.Add(
        "--cipher-suites",
        Error("expected the list to include TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 or "
              "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, because HTTP/2 requires one of them"));
  }
}

const Url* FindTls(const std::vector<Url>& urls) {
  const auto found = std::find_if(urls.begin(), urls.end(), [](const Url& u) { return u.IsTls(); });
  return found == urls.end() ? nullptr : &*found;
}

// The flags about TLS that are not at their default, in the table's order.
std::vector<std::string_view> GivenFlags(const ServerConfig& config) {
  const ServerConfig defaults;
  std::vector<std::string_view> given;
  for (const Flag& flag : AllFlags()) {
    if (flag.group != FlagGroup::kSecurity || std::holds_alternative<OnlyDefault>(flag.target)) {
      continue;
    }
    if (FlagText(flag, config) != FlagText(flag, defaults)) given.push_back(flag.name);
  }
  return given;
}

bool IsLoopback(const Url& url) {
  return url.IsUnix() || url.host == "localhost" || url.host == "::1" ||
         url.host.starts_with("127.");
}

void CheckCertsDir(const ServerConfig& config, Problems& problems) {
  constexpr std::string_view kCompatible[] = {"certs-dir",
                                              "client-cert-auth",
                                              "client-crl-file",
                                              "client-cert-allowed-cn",
                                              "client-cert-allowed-hostname",
                                              "peer-client-cert-auth",
                                              "peer-skip-client-san-verification",
                                              "self-signed-cert-validity",
                                              "cipher-suites",
                                              "tls-min-version",
                                              "tls-max-version"};
  std::vector<std::string_view> conflicts = GivenFlags(config);
  std::erase_if(conflicts,
                [&](std::string_view name) { return std::ranges::count(kCompatible, name) > 0; });
  if (!conflicts.empty()) {
    problems.Add("--certs-dir",
                 Error("expected either this flag or --{}, because the folder provides all "
                       "certificates and CAs",
                       fmt::join(conflicts, ", --")));
  }
  const std::pair<const char*, const std::vector<Url>&> flags[] = {
      {"--listen-client-urls", config.listen_client_urls},
      {"--advertise-client-urls", config.advertise_client_urls},
      {"--listen-peer-urls", config.listen_peer_urls},
      {"--initial-advertise-peer-urls", config.initial_advertise_peer_urls}};
  for (const auto& [flag, urls] : flags) {
    if (FindTls(urls) != nullptr) continue;
    problems.Add(flag, Error("expected an https URL, because --certs-dir is set"));
  }
  CheckVersions(config, problems);
}

}  // namespace

void ApplyCertsDir(ServerConfig& config) {
  if (config.certs_dir.empty()) return;
  const std::pair<const char*, std::vector<Url>&> flags[] = {
      {"listen-client-urls", config.listen_client_urls},
      {"advertise-client-urls", config.advertise_client_urls},
      {"listen-peer-urls", config.listen_peer_urls},
      {"initial-advertise-peer-urls", config.initial_advertise_peer_urls}};
  for (const auto& [flag, urls] : flags) {
    if (config.IsGiven(flag)) continue;
    for (Url& url : urls) url.scheme = "https";
  }
}

bool ClientCertificatesAreOptional(const ServerConfig& config) {
  return !config.certs_dir.empty() && config.IsGiven("client-cert-auth") &&
         !config.client_cert_auth;
}

void CheckTls(const ServerConfig& config, std::vector<std::string>& warnings, Problems& problems) {
  if (!config.certs_dir.empty()) return CheckCertsDir(config, problems);
  const Url* const clients = FindTls(config.listen_client_urls);
  const Url* const http = FindTls(config.listen_client_http_urls);
  const Url* const metrics = FindTls(config.listen_metrics_urls);
  const Url* const zookeeper = FindTls(config.listen_zookeeper_urls);
  const Url* const peers = FindTls(config.listen_peer_urls);
  const bool dials =
      std::any_of(config.initial_cluster.begin(), config.initial_cluster.end(),
                  [](const ClusterMember& member) { return FindTls(member.peer_urls) != nullptr; });
  if (clients == nullptr && http == nullptr && metrics == nullptr && zookeeper == nullptr &&
      peers == nullptr && !dials) {
    const std::vector<std::string_view> given = GivenFlags(config);
    if (given.empty()) return;
    warnings.push_back(fmt::format(
        "--{}: ignored, because no URL uses TLS: clients and members connect in plain text",
        fmt::join(given, ", --")));
    return;
  }
  CheckVersions(config, problems);
  if (clients != nullptr) {
    CheckSide(config, ClientsOf(config), "--listen-client-urls", clients, warnings, problems);
  } else if (http != nullptr) {
    CheckSide(config, ClientsOf(config), "--listen-client-http-urls", http, warnings, problems);
  } else if (metrics != nullptr) {
    CheckSide(config, ClientsOf(config), "--listen-metrics-urls", metrics, warnings, problems);
  } else if (zookeeper != nullptr) {
    CheckSide(config, ClientsOf(config), "--listen-zookeeper-urls", zookeeper, warnings, problems);
  }
  if (peers != nullptr || dials) {
    CheckSide(config, PeersOf(config), "--listen-peer-urls", peers, warnings, problems);
  }
  if (config.peer_auto_tls && config.peer_cert_file.empty() &&
      PeersOf(config).AsksForCertificates()) {
    warnings.push_back(
        "--peer-auto-tls: members use self-signed certificates and do not verify each other: "
        "--peer-client-cert-auth and --peer-trusted-ca-file are ignored");
  }
}

std::string WarningOfOpenGateway(const ServerConfig& config) {
  const std::vector<Url>& urls = config.listen_client_http_urls;
  const auto plain =
      std::find_if(urls.begin(), urls.end(), [](const Url& u) { return !u.IsTls(); });
  if (plain == urls.end() || !config.enable_grpc_gateway ||
      (!ClientsOf(config).AsksForCertificates() && config.certs_dir.empty())) {
    return "";
  }
  return fmt::format(
      "--listen-client-http-urls {}: the JSON gateway accepts reads and writes there without a "
      "client certificate; use https or set --enable-grpc-gateway=false",
      plain->ToString());
}

std::string WarningOfPlainText(const ServerConfig& config) {
  const std::pair<const char*, const std::vector<Url>&> flags[] = {
      {"--listen-client-urls", config.listen_client_urls},
      {"--listen-client-http-urls", config.listen_client_http_urls},
      {"--listen-zookeeper-urls", config.listen_zookeeper_urls},
      {"--listen-peer-urls", config.listen_peer_urls}};
  std::vector<std::string> open;
  for (const auto& [flag, urls] : flags) {
    const auto found = std::find_if(
        urls.begin(), urls.end(), [](const Url& url) { return !url.IsTls() && !IsLoopback(url); });
    if (found != urls.end()) open.push_back(fmt::format("{} {}", flag, found->ToString()));
  }
  if (open.empty()) return "";
  return fmt::format(
      "{}: other machines connect without TLS: an attacker on the network can read and change all "
      "traffic",
      fmt::join(open, ", "));
}

}  // namespace conclave::server
