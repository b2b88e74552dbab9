#include "client/transport/grpc_tls.h"

#include <grpcpp/security/credentials.h>
#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/security/tls_credentials_options.h>

#include <algorithm>
#include <atomic>
#include <functional>
#include <utility>
#include <vector>

#include "client/transport/tls_files.h"
#include "fmt/format.h"

namespace conclave::core {
namespace {

// The alerts by which a server rejects a client's certificate, in OpenSSL's words.
constexpr const char* kCertificateAlerts[] = {
    "certificate required",    "certificate expired", "certificate revoked", "certificate unknown",
    "unsupported certificate", "bad certificate",     "unknown ca",          "handshake failure"};

// gRPC's reasons for a connection that closes between the handshake and the server's first frame.
constexpr std::string_view kClosedReasons[] = {"Endpoint read failed", "Socket closed",
                                               "Connection reset by peer", "Broken pipe",
                                               "Unwrap failed"};

// The last alert in gRPC's log that no failure has reported yet.
std::atomic<const char*> logged_alert = nullptr;

const char* FindCertificateAlert(std::string_view text) {
  for (const char* const alert : kCertificateAlerts) {
    if (text.find(std::string(" alert ") + alert) != std::string_view::npos) return alert;
  }
  return nullptr;
}

// Checks the server's name in place of gRPC, which still verifies the chain.
class HostVerifier final : public grpc::experimental::ExternalCertificateVerifier {
 public:
  explicit HostVerifier(std::string host) : host_(std::move(host)) {}

  bool Verify(grpc::experimental::TlsCustomVerificationCheckRequest* request,
              std::function<void(grpc::Status)>, grpc::Status* result) override {
    const grpc::string_ref pem = request->peer_cert();
    *result = IsPemValidForHost({pem.data(), pem.size()}, host_)
                  ? grpc::Status::OK
                  : grpc::Status(grpc::StatusCode::UNAUTHENTICATED,
                                 fmt::format("Peer name {} is not in peer certificate", host_));
    return true;  // the result is ready
  }
  void Cancel(grpc::experimental::TlsCustomVerificationCheckRequest*) override {}

 private:
  const std::string host_;
};

std::shared_ptr<grpc::ChannelCredentials> CredentialsWithHostVerifier(const TlsFiles& files,
                                                                      const std::string& host) {
  namespace api = grpc::experimental;
  api::TlsChannelCredentialsOptions options;
  std::vector<api::IdentityKeyCertPair> identity;
  if (!files.key.empty()) identity.push_back({files.key, files.certificate});
  if (!files.authorities.empty() || !identity.empty()) {
    options.set_certificate_provider(
        std::make_shared<api::StaticDataCertificateProvider>(files.authorities, identity));
  }
  if (!files.authorities.empty()) options.watch_root_certs();
  if (!identity.empty()) options.watch_identity_key_cert_pairs();
  options.set_certificate_verifier(api::ExternalCertificateVerifier::Create<HostVerifier>(host));
  options.set_check_call_host(false);  // it would repeat gRPC's own comparison for each call
  return api::TlsCredentials(options);
}

}  // namespace

absl::StatusOr<std::shared_ptr<grpc::ChannelCredentials>> MakeTlsCredentials(
    const TlsOptions& tls, TlsFileReader& reader, const std::string& host) {
  absl::StatusOr<TlsFiles> files = reader.Read(tls);
  if (!files.ok()) return files.status();
  // gRPC does not match `etcd-0.etcd` with `*.etcd`. Only names of two labels are affected, so all
  // others stay with gRPC's stable API.
  const std::string& name = tls.server_name.empty() ? host : tls.server_name;
  if (std::count(name.begin(), name.end(), '.') == 1 && !name.ends_with('.') &&
      name.find(':') == std::string::npos) {
    return CredentialsWithHostVerifier(*files, name);
  }
  return grpc::SslCredentials({.pem_root_certs = std::move(files->authorities),
                               .pem_private_key = std::move(files->key),
                               .pem_cert_chain = std::move(files->certificate)});
}

void RecordTlsAlert(std::string_view log_message) {
  // An alert during the handshake is part of the status.
  if (log_message.starts_with("Handshake failed")) return;
  if (const char* const alert = FindCertificateAlert(log_message)) logged_alert = alert;
}

std::string ExplainTlsFailure(std::string_view reason, bool has_certificate) {
  const bool closed =
      std::any_of(std::begin(kClosedReasons), std::end(kClosedReasons),
                  [&](std::string_view text) { return reason.find(text) != reason.npos; });
  const char* const alert = closed ? logged_alert.exchange(nullptr) : FindCertificateAlert(reason);
  if (alert == nullptr && !closed) return std::string(reason);
  const std::string_view name = alert == nullptr ? "" : alert;
  // Only TLS 1.3 has an alert for a missing certificate, and "handshake failure" has other causes.
  if (name.empty() || name == "handshake failure") {
    return fmt::format("{} (TLS: the server may {})", reason,
                       has_certificate ? "have rejected the client certificate"
                                       : "require a client certificate, and none is configured");
  }
  return fmt::format("{} (TLS alert: {})",
                     has_certificate
                         ? "the server rejected the client certificate"
                         : "the server requires a client certificate, and none is configured",
                     name);
}

}  // namespace conclave::core
