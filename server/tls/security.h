// TransportSecurity by TLS, for one kind of connection. Handshakes are made on the handshake lane;
// what is refused is logged with the reason, at a bounded rate. Used on the home lane.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "base/file_system.h"
#include "base/net/transport_security.h"
#include "server/tls/context.h"
#include "server/tls/expiry.h"
#include "server/tls/handshake_lane.h"
#include "server/tls/settings.h"

namespace conclave::server {

class TlsSecurity : public TransportSecurity {
 public:
  // Called from any thread.
  using LogLine = std::function<void(std::string_view line)>;

  // `lane` must outlive it, and `files` the lane. `what` is for the log: "client".
  // `expiry` may be null, and must outlive the lane.
  TlsSecurity(TlsSettings settings, std::string what, HandshakeLane* lane, FileSystem& files,
              LogLine log, ExpiryMonitor* expiry = nullptr);
  // Serves another port with the certificates and the lane of `main`, whose WatchExpiry also closes
  // this port's connections.
  TlsSecurity(TlsSettings settings, std::string what, const TlsSecurity& main, FileSystem& files);

  // Reads the files that `end` needs, so that a server does not start with bad ones. Blocks;
  // before any other call. Errors are one line that names the flag and the file.
  absl::Status CheckFiles(TlsEnd end);
  // Reloads the files of `end` every few seconds, also without connections, and reports their
  // expiry and failed reloads to the monitor under these uses. Closes the connections of revoked
  // certificates. Requires a monitor and a successful CheckFiles.
  void WatchExpiry(TlsEnd end, std::string own_use, std::string ca_use);

  void Accept(ScopedFd fd, Executor* home, Done done) override;
  void Dial(ScopedFd fd, const std::string& host, Duration limit, Executor* home,
            Done done) override;

 private:
  class Ends;

  HandshakeLane* const lane_;
  const std::shared_ptr<Ends> ends_;  // also of the handshakes under way
};

}  // namespace conclave::server
