// Deletes the keys of a load for `conclave-bench --cleanup`. Runs on the main thread after the
// measurement, and blocks until it is done.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "jepsen-style-tests/tools/bench/bench_options.h"

namespace conclave::client {

// Deletes the keys of the options' key space, and no other key between them. Retries a failed call
// for the call timeout, and then returns its error.
absl::Status DeleteLoadKeys(const BenchOptions& options, const std::string& token);

}  // namespace conclave::client
