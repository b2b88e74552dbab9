// Implements conclave::raft::MutualTls with the server's TLS.
#include "conclave/raft_tls.h"
#include <utility>
#include "base/posix_clock.h"
#include "base/posix_file_system.h"
#include "raft/library/security.h"
#include "server/tls/security.h"

namespace conclave::raft {

namespace {

// A base class, so that it exists before the TlsSecurity that uses it.
struct Handshakes {
  PosixClock clock;
  PosixFileSystem files;
  server::HandshakeLane lane{&clock, "raft-tls"};
};

class NodeTls : private Handshakes, public server::TlsSecurity {
 public:
  NodeTls(const server::TlsSettings& settings, LogLine log)
      : TlsSecurity(settings, "peer", &lane, files, std::move(log)) {}
};

class Tls : public Options::Security {
 public:
  explicit Tls(TlsOptions options) {
    settings_.cert_file = std::move(options.cert_file);
    settings_.key_file = std::move(options.key_file);
    settings_.trusted_ca_file = std::move(options.trusted_ca_file);
    settings_.allowed_common_names = std::move(options.allowed_common_names);
    settings_.wants_client_certificate = true;
  }

  absl::StatusOr<std::unique_ptr<server::TransportSecurity>> Open(
      NodeTls::LogLine log) const override {
    if (settings_.cert_file.empty() || settings_.key_file.empty() ||
        settings_.trusted_ca_file.empty()) {
      return absl::InvalidArgumentError("MutualTls needs cert_file, key_file and trusted_ca_file");
    }
    auto tls = std::make_unique<NodeTls>(settings_, std::move(log));
    absl::Status status = tls->CheckFiles(server::TlsEnd::kAcceptor);
    status.Update(tls->CheckFiles(server::TlsEnd::kDialer));
    if (!status.ok()) return status;
    return tls;
  }

 private:
  server::TlsSettings settings_;
};

}  // namespace

std::shared_ptr<const Options::Security> MutualTls(TlsOptions options) {
  return std::make_shared<Tls>(std::move(options));
}

}  // namespace conclave::raft
