// Identifies this build of Conclave. The etcd version that clients see is a different one:
// ServerConfig::reported_version. Thread-safe.
#pragma once

#include <string_view>

namespace conclave {

// Returns the version, such as "1.2.3".
std::string_view ConclaveVersion();

// Returns the first eight digits of the commit, followed by "-dirty" if the checkout had changes.
// Returns "unknown" if the source was neither a git checkout nor made by `git archive`.
std::string_view ConclaveCommit();

}  // namespace conclave
