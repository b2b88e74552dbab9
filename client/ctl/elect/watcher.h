// The watcher process of fast failover (client/core/watcher_link.h). It revokes a client's leases
// only after the kernel has reported the exit of that client's process.
#pragma once

namespace conclave::ctl {

// Runs `conclavectl watch-process` and returns its exit status. Call it before any thread exists.
int RunWatcher();

}  // namespace conclave::ctl
