// What conclave-bench asks the cluster before a load begins: a token for its user, and who leads.
// Each call has a loop of its own and waits for the answer.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "jepsen-style-tests/tools/bench/bench_options.h"

namespace conclave::client {

inline const std::string kSignInMethod = "/etcdserverpb.Auth/Authenticate";

// A serialised AuthenticateRequest for "NAME:PASSWORD"; a password may have colons.
std::string SignInRequest(std::string_view user);

// The token that the user's calls carry; empty if the options have no user.
absl::StatusOr<std::string> SignIn(const BenchOptions& options);

// The endpoint whose member leads.
absl::StatusOr<std::string> FindLeader(const BenchOptions& options, const std::string& token);

}  // namespace conclave::client
