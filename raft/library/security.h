// The interface behind Options::security. conclave::raft_tls implements it, so that conclave::raft
// itself needs no OpenSSL.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include "absl/status/statusor.h"
#include "base/net/transport_security.h"
#include "conclave/raft.h"

namespace conclave::raft {

class Options::Security {
 public:
  virtual ~Security() = default;

  // Returns the security of one node, or why its files are unusable. Any thread may call `log`.
  virtual absl::StatusOr<std::unique_ptr<server::TransportSecurity>> Open(
      std::function<void(std::string_view line)> log) const = 0;
};

}  // namespace conclave::raft
