// Rewords the errors of calls for users: the cause once, without the internals of gRPC, OpenSSL or
// Go, and the remedy. etcd's own texts stay as they are. Any thread.
#pragma once

#include <functional>
#include <string>

#include "absl/status/status.h"
#include "client/ctl/errors/server_probe.h"

namespace conclave::ctl {

inline constexpr char kWaitingNodeAdvice[] =
    "\"Why a node waits\" in membership.md has the remedy for each reason.";

struct ErrorText {
  std::string cause;
  std::string advice = "";  // may be empty
};

// Returns the text for a failed call. Calls `probe` with the endpoint if gRPC's message does not
// tell the possible causes apart.
ErrorText ExplainError(const absl::Status& status,
                       const std::function<ServerFacts(const std::string&)>& probe = ProbeServer);

}  // namespace conclave::ctl
