// Runs another program of this installation, with this process's environment and standard error.
// Used at start-up only.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace conclave::server {

// Runs `program` from this program's directory, or else from PATH. Calls `wait` repeatedly until it
// exits, and terminates it if `wait` returns false. Returns an error unless its exit status is 0.
absl::Status RunCompanion(const std::string& program, std::vector<std::string> arguments,
                          const std::function<bool()>& wait);

}  // namespace conclave::server
