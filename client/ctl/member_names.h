// Resolves the argument that names a member, which is its hexadecimal ID or its name.
// One thread.
#pragma once

#include <cstdint>
#include <string>

#include "client/ctl/tool.h"

namespace conclave::ctl {

// Returns the ID that `word` means. A member's ID takes precedence over another member's name. A
// hexadecimal word that matches nothing is returned as an ID, for the server to reject. Throws
// Failure if a name is unknown or belongs to several members.
std::uint64_t FindMemberId(const wire::MemberListResponse& list, const std::string& word);

// Fetches the member list if `word` may be a name, and returns FindMemberId. Throws Failure.
std::uint64_t ResolveMemberId(Tool& tool, const std::string& word);

}  // namespace conclave::ctl
