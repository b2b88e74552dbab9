// Detects a copy of a cluster onto itself. Equal cluster IDs do not prove one, because the ID is a
// hash of the peer URLs and the token: all single members with default flags have the same ID.
#pragma once

#include <functional>

#include "conclave/client.h"

namespace conclave::ctl {

// Returns true if both clients reach one cluster. Grants a temporary lease at the destination, and
// changes no key or revision. `check` as in Patience. Throws Failure if a cluster does not answer.
bool IsSameCluster(const Client& source, const Client& destination,
                   const std::function<void()>& check = {});

}  // namespace conclave::ctl
