// Collects the evidence for RevisionAfterRestore from the flags and from a source's files. These
// functions block.
#pragma once

#include <string>

#include "base/file_system.h"
#include "kvstore/revision_clock.h"
#include "server/config/config.h"

namespace conclave::server {

// Records that this release has served the member's data with a quorum. Ignores errors and does not
// sync, because a restore without the mark only takes a higher revision.
void MarkSlowClock(FileSystem& fs, const ServerConfig& config);

// Returns true if `member`, the folder of that name in a data directory, has the mark.
bool HasSlowClockMark(FileSystem& fs, const std::string& member);

// Returns the clock for restoring `source` now, which is a snapshot file or a member's folder.
kv::RestoreClock ClockOfSource(FileSystem& fs, const ServerConfig& config,
                               const std::string& source);

}  // namespace conclave::server
