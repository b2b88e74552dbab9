#include "server/backup/restore/zookeeper/zoo_cfg_conversion.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <limits>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "base/file_system.h"
#include "base/text.h"
#include "base/time.h"
#include "client/documents/text/fault.h"
#include "kvstore/roster.h"
#include "nlohmann/json.hpp"
#include "server/backup/restore/zookeeper/zoo_cfg.h"
#include "server/config/duration.h"
#include "server/config/flags.h"
#include "server/config/url.h"

namespace conclave::server::zoocfg {
namespace {

constexpr int64_t kJavaIntMax = std::numeric_limits<int32_t>::max();

bool IsWildcardHost(const std::string& host) {
  return host.find_first_not_of("0.:") == std::string::npos;
}

// Returns the same text for hosts that are certainly on one machine.
std::string_view MachineOf(std::string_view host) {
  return host.starts_with("127.") || host == "::1" ? "localhost" : host;
}

std::string HostAndPort(const std::string& host, int64_t port) {
  return host.find(':') == std::string::npos ? fmt::format("{}:{}", host, port)
                                             : fmt::format("[{}]:{}", host, port);
}

std::string Below(std::string directory, std::string_view name) {
  while (directory.ends_with('/')) directory.pop_back();
  return fmt::format("{}/{}", directory, name);
}

// JSON's scalars are valid YAML, so no value can change the structure of the file.
std::string YamlOf(const nlohmann::ordered_json& settings, std::string_view indent = "") {
  std::string yaml;
  for (const auto& item : settings.items()) {
    const nlohmann::ordered_json& value = item.value();
    const std::string text =
        value.is_object()
            ? "\n" + YamlOf(value, "  ")
            : " " + value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
    yaml += fmt::format("{}{}:{}", indent, item.key(), text);
  }
  return yaml;
}

class Converter {
 public:
  Converter(const ConversionOptions& options, const FileReader& read_file)
      : options_(options), read_file_(read_file) {}

  absl::StatusOr<Conversion> Run() {
    if (absl::Status status = ReadFiles(); !status.ok()) return status;
    servers_ = TakeServers(cfg_);
    if (!cfg_.status().ok()) return cfg_.status();
    ConvertDirectories();
    if (absl::Status status = FindOwnServer(); !status.ok()) return status;
    ConvertListeners();
    ConvertEnsemble();
    ConvertLimits();
    ConvertAuthentication();
    ConvertMonitoring();
    if (!cfg_.status().ok()) return cfg_.status();
    Conversion result{.yaml = YamlOf(settings_)};
    const absl::StatusOr<ParseOutcome> accepted = ParseCommandLine(
        {"--config-file=the result"}, {}, [&result](const std::string&) { return result.yaml; });
    if (!accepted.ok()) {
      return absl::InvalidArgumentError(
          fmt::format("the server would reject the settings of {}: {}",
                      config::Escaped(options_.path), MessageOf(accepted.status())));
    }
    for (Line& line : cfg_.lines()) {
      if (!line.used) line.notes.push_back(WhyNoCounterpart(line));
      for (const std::string& note : line.notes) {
        result.notes.push_back(
            fmt::format("{}: {} {}", line.place, config::Escaped(line.key), note));
      }
    }
    result.notes.insert(result.notes.end(), other_notes_.begin(), other_notes_.end());
    return result;
  }

 private:
  absl::Status ReadFiles() {
    absl::StatusOr<std::string> bytes = read_file_(options_.path);
    if (!bytes.ok()) return bytes.status();
    if (absl::Status status = cfg_.AddFile(options_.path, *bytes); !status.ok()) return status;
    if (cfg_.TakeText("dataDir").empty()) {
      return absl::InvalidArgumentError(
          fmt::format("{} sets no dataDir, in that spelling and case; name the zoo.cfg that "
                      "ZooKeeper starts with",
                      config::Escaped(options_.path)));
    }
    const Line* const dynamic = cfg_.Take("dynamicConfigFile");
    if (dynamic == nullptr) return absl::OkStatus();
    // Both files may have been copied from the server.
    const std::string name = dynamic->value.substr(dynamic->value.rfind('/') + 1);
    for (const std::string& path : {dynamic->value, Below(DirectoryOf(options_.path), name)}) {
      bytes = read_file_(path);
      if (bytes.ok()) return cfg_.AddFile(path, *bytes);
      if (!absl::IsNotFound(bytes.status())) return bytes.status();
    }
    cfg_.Fail(*dynamic, fmt::format("cannot find {}; copy it to the directory of zoo.cfg",
                                    config::Quoted(dynamic->value)));
    return cfg_.status();
  }

  // ZooKeeper's files stay untouched beside the new ones.
  void ConvertDirectories() {
    const std::string data = Below(cfg_.Take("dataDir")->value, "");
    const std::string log = cfg_.TakeText("dataLogDir");
    settings_["data-dir"] = Below(data, "conclave");
    if (!log.empty() && Below(log, "") != data) settings_["wal-dir"] = Below(log, "conclave-wal");
  }

  // The ID is needed only if the members' settings differ.
  absl::Status FindOwnServer() {
    if (servers_.empty()) {
      if (options_.myid || !options_.advertise_host.empty()) {
        other_notes_.emplace_back(
            "--myid and --advertise-host have no effect without server lines");
      }
      return absl::OkStatus();
    }
    const std::string myid_path = Below(cfg_.Take("dataDir")->value, "myid");
    std::optional<int64_t> id = options_.myid;
    if (!id) {
      id = ParseInteger(read_file_(myid_path).value_or(""), 0, std::numeric_limits<int64_t>::max());
    }
    if (!id && servers_.size() == 1) id = servers_.front().id;
    if (!id) {
      if (options_.advertise_host.empty() && ServersAreAlike()) return absl::OkStatus();
      return absl::InvalidArgumentError(
          fmt::format("the settings differ between the servers, and {} does not give this "
                      "server's ID; pass --myid",
                      config::Quoted(myid_path)));
    }
    const auto own = std::ranges::find(servers_, *id, &ServerLine::id);
    if (own == servers_.end()) {
      return absl::InvalidArgumentError(
          fmt::format("{} has no line server.{}; pass one of its IDs as --myid",
                      config::Escaped(options_.path), *id));
    }
    own_ = &*own;
    if (!options_.advertise_host.empty()) own_->host = options_.advertise_host;
    return absl::OkStatus();
  }

  bool ServersAreAlike() const {
    const ServerLine& first = servers_.front();
    std::vector<std::string_view> hosts;
    for (const ServerLine& server : servers_) {
      if (server.observer || IsWildcardHost(server.host) || server.client != first.client ||
          server.secure_client != first.secure_client) {
        return false;
      }
      hosts.push_back(MachineOf(server.host));
    }
    std::ranges::sort(hosts);
    return std::ranges::adjacent_find(hosts) == hosts.end();
  }

  // `key` is the line of the host, for a note.
  std::string ListenUrl(std::string_view scheme, std::string host, int64_t port,
                        std::string_view key) {
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    if (!host.empty() && !Url{"http", host, 0, ""}.CanBind()) {
      cfg_.Note(key,
                "names a host, but a member listens only on IP addresses; replace 0.0.0.0 "
                "in the result with the address of that host");
      host.clear();
    }
    return fmt::format("{}://{}", scheme, HostAndPort(host.empty() ? "0.0.0.0" : host, port));
  }

  // ZooKeeper opens no listener for the port 0, where Conclave would choose a free port.
  std::optional<int64_t> TakePort(const std::string& key) {
    const std::optional<int64_t> port = cfg_.TakeInteger(key, 0, 65535);
    return port == 0 ? std::nullopt : port;
  }

  // Adds the URL from the server's line, or else from `key`. Returns the key of the line that has
  // the port, or "" if there is none.
  std::string AddListener(std::string_view scheme, const std::string& key,
                          ClientAddress ServerLine::*field, std::vector<std::string>& urls) {
    const std::string host_key = key + "Address";
    const std::string host = cfg_.TakeText(host_key);
    const std::optional<int64_t> port = TakePort(key);
    const ServerLine* const server = own_ != nullptr || servers_.empty() ? own_ : &servers_.front();
    if (server == nullptr || (server->*field).port == 0) {
      if (port) urls.push_back(ListenUrl(scheme, host, *port, host_key));
      return port ? key : "";
    }
    const ClientAddress& address = server->*field;
    const bool has_host = host.empty() || !IsWildcardHost(address.host);
    urls.push_back(ListenUrl(scheme, has_host ? address.host : host, address.port,
                             has_host ? server->line->key : host_key));
    if (port && port != address.port) {
      cfg_.Note(key, fmt::format("is overridden by {}", server->line->place));
    }
    return server->line->key;
  }

  void ConvertListeners() {
    std::vector<std::string> urls;
    AddListener("http", "clientPort", &ServerLine::client, urls);
    const std::string secure =
        AddListener("https", "secureClientPort", &ServerLine::secure_client, urls);
    if (!secure.empty()) {
      ConvertTls("ssl.", secure, "client-transport-security");
    } else {
      NoteUnusedTls("ssl.", "there is no secureClientPort");
    }
    if (urls.empty()) {
      urls.emplace_back("http://127.0.0.1:2181");
      other_notes_.emplace_back("There is no clientPort, so the result listens on 127.0.0.1:2181");
    }
    settings_["listen-zookeeper-urls"] = fmt::format("{}", fmt::join(urls, ","));
  }

  void NoteUnusedTls(const std::string& prefix, std::string_view reason) {
    for (Line& line : cfg_.lines()) {
      if (line.used || !line.key.starts_with(prefix) ||
          (prefix == "ssl." && line.key.starts_with("ssl.quorum."))) {
        continue;
      }
      cfg_.Note(line.key, fmt::format("has no counterpart and needs none: {}", reason));
    }
  }

  // Returns the PEM file for a key store or a trust store. `cause` is the line that enables TLS.
  std::string PemFile(const std::string& store, std::string_view cause, std::string_view content) {
    const std::string location = cfg_.TakeText(store + ".location");
    const std::string type = absl::AsciiStrToUpper(cfg_.TakeText(store + ".type"));
    for (const char* key : {".password", ".passwordPath"}) {
      cfg_.Note(store + key, "has no counterpart: the PEM file must not be encrypted");
    }
    if (type == "PEM" || (type.empty() && location.ends_with(".pem"))) {
      if (!location.empty()) return location;
    }
    std::string file =
        location.empty() ? fmt::format("/etc/conclave/{}.pem", store) : location + ".pem";
    cfg_.Note(location.empty() ? std::string(cause) : store + ".location",
              fmt::format("needs a PEM file: save {} as {}", content, config::Quoted(file)));
    return file;
  }

  void ConvertTls(const std::string& prefix, std::string_view cause, const char* section) {
    nlohmann::ordered_json tls;
    const std::string keys = PemFile(prefix + "keyStore", cause, "the certificate and its key");
    tls["cert-file"] = keys;
    tls["key-file"] = keys;
    const std::string mode_key = prefix + "clientAuth";
    const std::string mode = absl::AsciiStrToLower(cfg_.TakeText(mode_key, "need"));
    if (mode != "need" && mode != "want" && mode != "none") {
      cfg_.Fail(*cfg_.Take(mode_key), "expected need, want or none");
    }
    if (mode == "none" && prefix == "ssl.") {
      NoteUnusedTls("ssl.trustStore.", "clients present no certificates");
    } else {
      tls["trusted-ca-file"] = PemFile(prefix + "trustStore", cause, "the trusted certificates");
      tls["client-cert-auth"] = true;
      if (mode != "need") cfg_.Note(mode_key, "has no counterpart: certificates are required");
    }
    settings_[section] = std::move(tls);
  }

  void ConvertEnsemble() {
    const bool observer = absl::AsciiStrToLower(cfg_.TakeText("peerType")) == "observer";
    const bool tls = cfg_.TakeBoolean("sslQuorum");
    if (servers_.size() < 2) {
      if (tls) cfg_.Note("sslQuorum", "has no counterpart and needs none: there is one server");
      NoteUnusedTls("ssl.quorum.", "there is one server");
      return;
    }
    std::vector<std::string> voters;
    for (const ServerLine& server : servers_) {
      if (server.observer && &server != own_) continue;
      if (IsWildcardHost(server.host)) {
        cfg_.Fail(*server.line,
                  "other members cannot connect to a wildcard address; pass that "
                  "server's --myid, and its host as --advertise-host");
      }
      if (!server.observer) voters.push_back(HostAndPort(server.host, server.port));
    }
    if (voters.empty()) return cfg_.Fail(*servers_.front().line, "all servers are observers");
    settings_["join"] = fmt::format("{}", fmt::join(voters, ","));
    if (own_ != nullptr && own_->observer) {
      settings_["replica"] = true;
    } else {
      if (observer) cfg_.Note("peerType", "is overridden by the server's line, as in ZooKeeper");
      const auto size = std::min<size_t>(voters.size(), kv::kClusterSizeMax);
      settings_["cluster-size"] = size;
      if (size < voters.size()) {
        other_notes_.push_back(fmt::format(
            "A cluster has at most {} voters, so the other servers become spares", size));
      }
    }
    ConvertOwnAddresses(tls);
    if (tls) return ConvertTls("ssl.quorum.", "sslQuorum", "peer-transport-security");
    NoteUnusedTls("ssl.quorum.", "sslQuorum is off");
    settings_["join-insecure"] = true;
    other_notes_.emplace_back(
        "Without sslQuorum the result has join-insecure, so any host that reaches a peer port can "
        "copy all data; see --certs-dir");
  }

  void ConvertOwnAddresses(bool tls) {
    int64_t etcd_port = 2379;
    if (own_ != nullptr) {
      settings_["name"] = fmt::format("server-{}", own_->id);
      settings_["initial-advertise-peer-urls"] =
          fmt::format("{}://{}", tls ? "https" : "http", HostAndPort(own_->host, own_->port));
      // Servers that share a machine need different ports.
      etcd_port += 10 * std::ranges::count_if(servers_, [this](const ServerLine& server) {
                     return MachineOf(server.host) == MachineOf(own_->host) && server.id < own_->id;
                   });
    }
    const std::string url = fmt::format("http://127.0.0.1:{}", etcd_port);
    settings_["listen-client-urls"] = url;
    settings_["advertise-client-urls"] = url;
    other_notes_.push_back(fmt::format(
        "etcd's API ignores ACLs, so the result serves it only on {}; enable users before you "
        "widen that",
        url));
  }

  // `key` is the line that gave the value, for a note.
  int64_t Clamp(std::string_view flag_name, int64_t value, std::string_view key) {
    const Flag& flag = *FindFlag(flag_name);
    const int64_t clamped = std::clamp(value, flag.min, flag.max);
    if (clamped != value) {
      cfg_.Note(key,
                fmt::format("is outside the range of --{}, so the result has the nearest value",
                            flag_name));
    }
    return clamped;
  }

  void SetDuration(const char* flag_name, int64_t milliseconds, std::string_view key) {
    settings_[flag_name] =
        FormatDuration(Duration(Clamp(flag_name, Milliseconds(milliseconds).count(), key)));
  }

  void ConvertLimits() {
    const int64_t tick = cfg_.TakeInteger("tickTime", 1, kJavaIntMax).value_or(3000);
    const auto timeout = [&](const char* key, const char* flag_name, int64_t ticks) {
      const int64_t given = cfg_.TakeInteger(key, -1, kJavaIntMax).value_or(-1);
      SetDuration(flag_name, given == -1 ? ticks * tick : given, given == -1 ? "tickTime" : key);
    };
    timeout("minSessionTimeout", "zookeeper-min-session-timeout", 2);
    timeout("maxSessionTimeout", "zookeeper-max-session-timeout", 20);
    constexpr std::string_view kReapKey = "znode.container.checkIntervalMs";
    if (const std::optional<int64_t> interval = cfg_.TakeInteger(kReapKey, 1, kJavaIntMax)) {
      SetDuration("zookeeper-reap-interval", *interval, kReapKey);
    }
    if (Line* const line = cfg_.Take("jute.maxbuffer"); line && line->value.starts_with("0x")) {
      // Java's properties may be hexadecimal, and ZooKeeper's manual writes this one so.
      int64_t number = 0;
      const char* const end = line->value.data() + line->value.size();
      if (std::from_chars(line->value.data() + 2, end, number, 16).ptr == end) {
        line->value = std::to_string(number);
      }
    }
    if (const std::optional<int64_t> bytes = cfg_.TakeInteger("jute.maxbuffer", 1, kJavaIntMax)) {
      const int64_t frame =
          Clamp("zookeeper-max-frame-bytes", Clamp("max-request-bytes", *bytes, "jute.maxbuffer"),
                "jute.maxbuffer");
      settings_["zookeeper-max-frame-bytes"] = frame;
      if (frame > ServerConfig().max_request_bytes) settings_["max-request-bytes"] = frame;
    }
  }

  void CopyText(std::string_view key, const char* flag_name) {
    const std::string value = cfg_.TakeText(key);
    if (value.empty()) return;
    if (!settings_.contains(flag_name)) settings_[flag_name] = value;
    if (settings_[flag_name].get<std::string>() != value) {
      cfg_.Note(key, fmt::format("has no counterpart: --{} takes only one value", flag_name));
    }
  }

  void ConvertAuthentication() {
    CopyText("DigestAuthenticationProvider.superDigest", "zookeeper-super-digest");
    CopyText("superUser", "zookeeper-super-user");
    CopyText("X509AuthenticationProvider.superUser", "zookeeper-super-user");
    for (const Line* const line : cfg_.TakeWithPrefix("superUser.")) {
      CopyText(line->key, "zookeeper-super-user");
    }
    if (cfg_.TakeText("sasl.serverconfig", "Server") != "Server") {
      cfg_.Note("sasl.serverconfig",
                "has no counterpart: give members a copy of the JAAS file with only that section, "
                "renamed to Server");
    }
    CopyText("java.security.auth.login.config", "zookeeper-sasl-users-file");
    CopyText("security.auth_to_local", "zookeeper-kerberos-auth-to-local");
    for (const auto& [key, flag_name] :
         {std::pair("kerberos.removeHostFromPrincipal", "zookeeper-kerberos-remove-host"),
          std::pair("kerberos.removeRealmFromPrincipal", "zookeeper-kerberos-remove-realm")}) {
      if (cfg_.TakeText(key) == "true") {
        settings_[flag_name] = true;
      } else if (cfg_.TakeBoolean(key)) {
        cfg_.Note(key, "counts as false, as in ZooKeeper, because it is not in lower case");
      }
    }
    for (const char* key : {"sessionRequireClientSASLAuth", "enforce.auth.enabled"}) {
      if (cfg_.TakeBoolean(key)) settings_["zookeeper-require-auth"] = "true";
    }
    if (cfg_.TakeBoolean("sessionRequireClientSASLAuth")) {
      cfg_.Note("sessionRequireClientSASLAuth",
                "is weaker in the result: a trusted client certificate or the super digest also "
                "admits a client; protect nodes with sasl ACLs");
    }
    std::vector<Line*> providers = cfg_.TakeWithPrefix("authProvider.");
    constexpr std::string_view kPackage = "org.apache.zookeeper.server.auth.";
    for (Line* const line : providers) {
      const std::string name =
          line->value.starts_with(kPackage) ? line->value.substr(kPackage.size()) : "";
      if (name == "SASLAuthenticationProvider") {
        if (settings_.contains("zookeeper-sasl-users-file")) continue;
        line->notes.emplace_back(
            "needs the JAAS file: add zookeeper-sasl-users-file, with the path from ZooKeeper's "
            "-Djava.security.auth.login.config");
      } else if (name != "X509AuthenticationProvider" && name != "IPAuthenticationProvider" &&
                 name != "DigestAuthenticationProvider") {
        line->notes.emplace_back("has no counterpart: custom providers are not supported");
      }
    }
  }

  void ConvertMonitoring() {
    if (cfg_.TakeBoolean("audit.enable")) settings_["audit-log"] = "stderr";
    const std::string provider = cfg_.TakeText("metricsProvider.className");
    if (!provider.ends_with(".PrometheusMetricsProvider")) {
      return cfg_.Note("metricsProvider.className",
                       "has no counterpart: metrics are served for Prometheus, at /metrics");
    }
    const int64_t port = cfg_.TakeInteger("metricsProvider.httpPort", 0, 65535).value_or(7000);
    settings_["listen-metrics-urls"] = ListenUrl("http", cfg_.TakeText("metricsProvider.httpHost"),
                                                 port, "metricsProvider.httpHost");
    cfg_.Note("metricsProvider.className", "is converted, but the metrics have other names");
  }

  const ConversionOptions& options_;
  const FileReader& read_file_;
  ZooCfg cfg_;
  std::vector<ServerLine> servers_;
  ServerLine* own_ = nullptr;  // null without server lines, or if the ID is unknown
  nlohmann::ordered_json settings_ = nlohmann::ordered_json::object();
  std::vector<std::string> other_notes_;
};

}  // namespace

absl::StatusOr<Conversion> ConvertZooCfg(const ConversionOptions& options,
                                         const FileReader& read_file) {
  return Converter(options, read_file).Run();
}

}  // namespace conclave::server::zoocfg
