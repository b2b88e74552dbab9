// The library's side door, for the test kit: that is a library of its own, which sees of this one
// only what is exported.
#pragma once

#include <memory>

#include "client/core/environment.h"
#include "conclave/client.h"

namespace conclave::internal {

// A client in another environment than a process of its own (core/threads.h).
__attribute__((visibility("default"))) Client BeginIn(
    std::shared_ptr<core::Environment> environment, const ClientOptions& options,
    const Namespace& keys = Namespace());

}  // namespace conclave::internal
