// Adapts the fixed waits for a peer to a slow network, for which the operator has raised the
// election timeout. A pure function.
#pragma once

#include <algorithm>

#include "base/time.h"

namespace conclave::server {

// Returns `wait`, which suits an election timeout of 1 s, in proportion to a longer one.
constexpr Duration NetworkWait(Duration wait, Duration election_timeout) {
  return std::max(wait, wait / 1000 * ToMilliseconds(election_timeout));
}

}  // namespace conclave::server
