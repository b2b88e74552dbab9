// Reads that a member answers from its own state, so they work without a quorum. Client::Call would
// have a member without a leader reject some of them. Any thread.
#pragma once

#include <string>
#include <string_view>

#include "client/ctl/tool.h"

namespace conclave::ctl {

// Calls `method`, such as "Cluster/MemberList" or "/conclavepb.Usage/Get", and blocks until the
// response. Retries without the user if authentication times out, because etcd needs a quorum for
// it. Returns the error of the first call if both fail.
absl::StatusOr<std::string> SendLocalCall(const Client& client, std::string_view method,
                                          std::string_view request = {});

// Returns the parsed response of SendLocalCall.
template <typename Response>
absl::StatusOr<Response> LocalCall(const Client& client, std::string_view method) {
  return Tool::Parse<Response>(method, SendLocalCall(client, method));
}

}  // namespace conclave::ctl
