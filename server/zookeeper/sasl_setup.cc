#include "server/zookeeper/port.h"

#include <memory>
#include <string>
#include <utility>

#include "base/text.h"
#include "client/documents/text/encoding.h"
#include "fmt/format.h"
#include "server/kerberos/keytab_acceptor.h"
#include "server/zookeeper/jaas.h"

namespace conclave::server::zookeeper {
namespace {

absl::StatusOr<JaasServer> ReadJaas(const std::string& path, FileSystem& files) {
  if (path.empty()) return JaasServer{};
  absl::StatusOr<std::string> text = ReadFile(files, path);
  if (text.ok()) text = conclave::config::DecodeUnicode(*text);
  absl::StatusOr<JaasServer> server = text.ok() ? ParseJaas(*text) : text.status();
  if (server.ok()) return server;
  return absl::InvalidArgumentError(
      fmt::format("--zookeeper-sasl-users-file: {}: {}", path, MessageOf(server.status())));
}

absl::StatusOr<std::shared_ptr<kerberos::Acceptor>> OpenKerberos(const ServerConfig& config,
                                                                 JaasServer::Kerberos named) {
  const bool from_flag = !config.zookeeper_kerberos_keytab.empty();
  const auto invalid = [from_flag](std::string_view why) {
    return absl::InvalidArgumentError(fmt::format(
        "{}: {}", from_flag ? "--zookeeper-kerberos-keytab" : "--zookeeper-sasl-users-file", why));
  };
  if (from_flag) named.keytab = config.zookeeper_kerberos_keytab;
  if (!config.zookeeper_kerberos_principal.empty()) {
    named.principal = config.zookeeper_kerberos_principal;
  }
  if (named.keytab.empty()) {
    return invalid("Krb5LoginModule has no keyTab; add it, or set --zookeeper-kerberos-keytab");
  }
  if ((named.keytab + named.principal).find("${") != std::string::npos) {
    return invalid(
        "the keytab or the principal has a ${...} property; set --zookeeper-kerberos-keytab and "
        "--zookeeper-kerberos-principal to their values");
  }
  absl::StatusOr<kerberos::NameRules> rules = kerberos::NameRules::Parse(
      config.zookeeper_kerberos_auth_to_local, {.host = config.zookeeper_kerberos_remove_host,
                                                .realm = config.zookeeper_kerberos_remove_realm});
  if (!rules.ok()) {
    return absl::InvalidArgumentError(
        fmt::format("--zookeeper-kerberos-auth-to-local: {}", MessageOf(rules.status())));
  }
  absl::StatusOr<std::shared_ptr<kerberos::Acceptor>> acceptor = kerberos::OpenKeytabAcceptor(
      {.keytab = named.keytab,
       .principal = named.principal == "*" ? "" : named.principal,
       .replay_cache = config.data_dir + "/member/kerberos-replay-cache"},
      *std::move(rules));
  if (!acceptor.ok()) return invalid(MessageOf(acceptor.status()));
  return acceptor;
}

bool TunesKerberos(const ServerConfig& config) {
  return !config.zookeeper_kerberos_principal.empty() || config.zookeeper_kerberos_remove_host ||
         config.zookeeper_kerberos_remove_realm ||
         config.IsGiven("zookeeper-kerberos-auth-to-local");
}

}  // namespace

absl::Status SetUpSasl(const ServerConfig& config, FileSystem& files, Options& options) {
  absl::StatusOr<JaasServer> jaas = ReadJaas(config.zookeeper_sasl_users_file, files);
  if (!jaas.ok()) return jaas.status();
  options.sasl_users = std::move(jaas->users);
  if (!options.listening) return absl::OkStatus();
  if (options.sasl_users.contains("super") && options.super_user != "super") {
    options.warn(
        "the SASL user super has no special rights, although ZooKeeper lets it pass every sasl "
        "ACL; set --zookeeper-super-user super to let it pass all ACLs");
  }
  const bool has_keytab_flag = !config.zookeeper_kerberos_keytab.empty();
  if (!jaas->kerberos && !has_keytab_flag) {
    if (TunesKerberos(config)) {
      options.warn("the Kerberos flags have no effect without --zookeeper-kerberos-keytab");
    }
    return absl::OkStatus();
  }
  absl::StatusOr<std::shared_ptr<kerberos::Acceptor>> acceptor =
      OpenKerberos(config, jaas->kerberos.value_or(JaasServer::Kerberos{}));
  if (acceptor.ok()) {
    options.kerberos = *std::move(acceptor);
    options.log("accepting Kerberos logins from ZooKeeper clients");
    return absl::OkStatus();
  }
  if (options.sasl_users.empty() || has_keytab_flag || TunesKerberos(config)) {
    return acceptor.status();
  }
  // Release 0a9ce963 took the users of such a file and ignored the rest, so the member must start.
  options.warn(fmt::format("Kerberos is disabled: {}", MessageOf(acceptor.status())));
  return absl::OkStatus();
}

}  // namespace conclave::server::zookeeper
