// --bootstrap-from: fills the data directory of a new cluster's founder from a snapshot file, a
// backup archive or another data directory. The other members then fetch the data from it.
#pragma once

#include <functional>

#include "absl/status/status.h"
#include "base/file_system.h"
#include "base/net/event_loop.h"
#include "server/bootstrap/identity.h"
#include "server/config/config.h"

namespace conclave::server {

// Restores the data directory, and runs `loop` meanwhile so that probes are answered. After an
// error, which is one line for the user, the directory holds no member.
absl::Status BootstrapFrom(const ServerConfig& config, const Identity& identity, FileSystem& fs,
                           EventLoop* loop, const std::function<bool()>& stop_wanted);

// --bootstrap-dry-run: prints what the source holds, and the warnings of a restore. Writes only to
// a temporary directory. Returns an error if the source cannot be restored.
absl::Status PrintBootstrapSource(const ServerConfig& config, FileSystem& fs);

// Logs a warning if --bootstrap-from is set on a node that has data.
void WarnIfBootstrapIgnored(const ServerConfig& config, FileSystem& fs);

}  // namespace conclave::server
