#include "server/config/validate.h"

#include <algorithm>

#include "fmt/format.h"

namespace conclave::server {

void CheckAuth(ServerConfig& config, std::vector<std::string>& warnings) {
  const ServerConfig defaults;
  if (config.bcrypt_cost < 4 || config.bcrypt_cost > 31) {
    warnings.push_back(fmt::format("--bcrypt-cost: expected 4 to 31, not {}; using {}",
                                   config.bcrypt_cost, defaults.bcrypt_cost));
    config.bcrypt_cost = defaults.bcrypt_cost;
  }
  if (config.auth_token_ttl == 0) config.auth_token_ttl = defaults.auth_token_ttl;
  if (std::find(config.cors.begin(), config.cors.end(), "*") != config.cors.end()) {
    warnings.push_back(
        "--cors=*: any web site can write to this cluster through its visitors' browsers");
  }
  if (!config.console_hosts.empty() && (config.console == "off" || !config.enable_grpc_gateway)) {
    warnings.push_back("--console-hosts: ignored, because the console is off");
    config.console_hosts.clear();
  }
  if (config.config_cert_auth && !config.enable_grpc_gateway) {
    warnings.push_back("--config-cert-auth: ignored, because the JSON gateway is off");
  } else if (config.config_cert_auth && !config.client_cert_auth && config.certs_dir.empty()) {
    warnings.push_back("--config-cert-auth: ignored without --certs-dir or --client-cert-auth");
  }
  if (config.audit_log_values && config.audit_log.empty()) {
    warnings.push_back("--audit-log-values: ignored, because --audit-log is not set");
  }
}

}  // namespace conclave::server
