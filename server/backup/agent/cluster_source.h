// The Source of a real cluster, over the client library. Its errors are worded for users.
// Unavailable means that a later attempt may succeed.
#pragma once

#include <atomic>
#include <memory>

#include "conclave/client.h"
#include "server/backup/agent/source.h"

namespace conclave::backup {

// Returns a source with its own connection. Its snapshots are cancelled once `stopping` is true.
std::unique_ptr<Source> ConnectSource(const ClientOptions& options,
                                      const std::atomic<bool>& stopping);

}  // namespace conclave::backup
