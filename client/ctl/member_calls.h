// Calls that address one member, and the names by which a command line selects it. They run on the
// command's thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "client/ctl/tool.h"

namespace conclave::ctl {

// ---- local_call.cc ----
// Reads that a member answers from its own state, so they work without a quorum. Client::Call would
// have a member without a leader reject some of them. Any thread.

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

// ---- member_names.cc ----
// Resolves the argument that names a member, which is its hexadecimal ID or its name.
// One thread.

// Returns the ID that `word` means. A member's ID takes precedence over another member's name. A
// hexadecimal word that matches nothing is returned as an ID, for the server to reject. Throws
// Failure if a name is unknown or belongs to several members.
std::uint64_t FindMemberId(const wire::MemberListResponse& list, const std::string& word);

// Fetches the member list if `word` may be a name, and returns FindMemberId. Throws Failure.
std::uint64_t ResolveMemberId(Tool& tool, const std::string& word);

}  // namespace conclave::ctl
