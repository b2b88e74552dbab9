#include "conclave/options.h"

#include <chrono>
#include <cstdlib>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/time/time.h"
#include "base/text.h"
#include "client/credentials/files.h"
#include "client/transport/endpoint.h"
#include "fmt/format.h"

namespace conclave {
namespace {

std::string VariableOr(const char* name, const std::string& fallback = "") {
  const char* const value = std::getenv(name);
  std::string text = value == nullptr ? "" : value;
  if (text.ends_with('\r')) text.pop_back();  // from a file with CRLF line endings
  return text.empty() ? fallback : text;
}

absl::Status InvalidVariable(std::string_view name, std::string_view problem) {
  return absl::InvalidArgumentError(fmt::format("{}: {}", name, problem));
}

absl::Status ReadSwitchVariable(const char* name, bool& value) {
  const std::string text = VariableOr(name);
  if (text.empty() || absl::SimpleAtob(text, &value)) return absl::OkStatus();
  return InvalidVariable(name, "expected true or false");
}

// A program that ignored these would connect differently from the tools in the same shell.
absl::Status RejectUnsupportedVariables() {
  for (const char* const name : {"CONCLAVE_CONTEXT", "ETCDCTL_DISCOVERY_SRV"}) {
    if (VariableOr(name).empty()) continue;
    return InvalidVariable(name, "not supported here; unset it and set ETCDCTL_ENDPOINTS");
  }
  constexpr char kSkipVerify[] = "ETCDCTL_INSECURE_SKIP_TLS_VERIFY";
  bool skip = false;
  absl::Status status = ReadSwitchVariable(kSkipVerify, skip);
  if (!skip) return status;
  return InvalidVariable(kSkipVerify, "not supported; unset it and set ETCDCTL_CACERT");
}

absl::Status ReadEndpointVariables(ClientOptions& options) {
  constexpr char kName[] = "ETCDCTL_ENDPOINTS";
  bool insecure = true;
  absl::Status status = ReadSwitchVariable("ETCDCTL_INSECURE_TRANSPORT", insecure);
  if (!status.ok()) return status;
  for (const std::string& endpoint : core::SplitEndpoints(VariableOr(kName, "127.0.0.1:2379"))) {
    status = core::ParseEndpoint(endpoint).status();
    if (!status.ok()) return InvalidVariable(kName, MessageOf(status));
    options.endpoints.push_back(core::ApplyTlsDefault(endpoint, !insecure));
  }
  if (options.endpoints.empty()) return InvalidVariable(kName, "expected at least one endpoint");
  return absl::OkStatus();
}

absl::Status ReadTlsVariables(TlsOptions& tls) {
  const std::string folder = VariableOr("ETCDCTL_CERTS_DIR");
  if (!folder.empty()) tls = TlsOptionsFromFolder(folder);
  tls.ca_file = VariableOr("ETCDCTL_CACERT", tls.ca_file);
  tls.cert_file = VariableOr("ETCDCTL_CERT", tls.cert_file);
  tls.key_file = VariableOr("ETCDCTL_KEY", tls.key_file);
  if (tls.cert_file.empty() == tls.key_file.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError("ETCDCTL_CERT and ETCDCTL_KEY must be set together");
}

absl::Status ReadUserVariables(ClientOptions& options) {
  options.token = VariableOr("ETCDCTL_AUTH_JWT_TOKEN");
  if (!options.token.empty()) return absl::OkStatus();
  options.user = VariableOr("ETCDCTL_USER");
  options.password = VariableOr("ETCDCTL_PASSWORD");
  if (options.user.empty() == options.password.empty()) return absl::OkStatus();
  if (options.user.empty()) return InvalidVariable("ETCDCTL_PASSWORD", "set ETCDCTL_USER too");
  const size_t colon = options.user.find(':');
  if (colon == 0 || colon == std::string::npos) {
    return InvalidVariable("ETCDCTL_USER", "expected NAME:PASSWORD, or NAME and ETCDCTL_PASSWORD");
  }
  options.password = options.user.substr(colon + 1);
  options.user.resize(colon);
  return absl::OkStatus();
}

absl::Status ReadTimeoutVariable(ClientOptions& options) {
  constexpr char kName[] = "ETCDCTL_COMMAND_TIMEOUT";
  const std::string text = VariableOr(kName);
  if (text.empty()) return absl::OkStatus();
  absl::Duration timeout;
  if (!absl::ParseDuration(text, &timeout) || timeout <= absl::ZeroDuration()) {
    return InvalidVariable(kName, "expected a positive duration, such as 5s");
  }
  options.timeout = absl::ToChronoMilliseconds(absl::Ceil(timeout, absl::Milliseconds(1)));
  return absl::OkStatus();
}

}  // namespace

TlsOptions TlsOptionsFromFolder(std::string_view folder) {
  const std::string path(folder);
  return {.ca_file = path + credentials::kServerCa,
          .cert_file = path + credentials::kClientCertificate,
          .key_file = path + credentials::kClientKey};
}

absl::StatusOr<ClientOptions> OptionsFromEnvironment() { return OptionsFromEnvironment(nullptr); }

absl::StatusOr<ClientOptions> OptionsFromEnvironment(Namespace* keys) {
  ClientOptions options;
  absl::Status status = RejectUnsupportedVariables();
  status.Update(ReadEndpointVariables(options));
  status.Update(ReadTlsVariables(options.tls));
  status.Update(ReadUserVariables(options));
  status.Update(ReadTimeoutVariable(options));
  if (!status.ok()) return status;
  std::string prefix = VariableOr("ETCDCTL_NAMESPACE");
  if (prefix.empty()) return options;
  if (keys == nullptr) {
    return InvalidVariable("ETCDCTL_NAMESPACE",
                           "this program does not support a namespace; unset the variable, or "
                           "pass a Namespace to OptionsFromEnvironment");
  }
  *keys = Namespace(std::move(prefix));
  return options;
}

}  // namespace conclave
