// Client::PutWithTtl, which reuses a key's lease when the key is written again with the same TTL
// (docs/internals/leases.md). Lane only.
#pragma once

#include <string>

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "conclave/kv.h"

namespace conclave::core {

// Writes the key on a lease that lasts for `ttl` from now. Fails as Client::PutWithTtl does.
Co<absl::StatusOr<Written>> PutWithTtl(Core& core, std::string key, std::string value, Duration ttl,
                                       Duration timeout);

}  // namespace conclave::core
