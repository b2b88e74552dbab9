// Turns the flags into the options of a member.
// Used by Server at start-up, when it may still block.
#pragma once

#include <cstdint>

#include "absl/status/statusor.h"
#include "server/api/member.h"
#include "server/config/config.h"
#include "server/storage.h"

namespace conclave::server {

// Leaves the optional parts of the result empty. Fails if a file that a flag names cannot be used.
// `passwords` is the executor that hashes passwords.
absl::StatusOr<MemberOptions> MemberOptionsOf(const ServerConfig& config, const Storage& storage,
                                              Executor* passwords, const Clock* clock,
                                              uint64_t seed);

// Returns the error with which a member would fail to start because of its rate limits, token keys,
// SASL users or audit log. A node checks this before it asks for a voter's place.
absl::Status CheckMemberFiles(const ServerConfig& config, FileSystem& files, const Clock* clock);

}  // namespace conclave::server
