// How much of a burst of requests is taken at first, while the log's disk has nothing to do.
// Clients that wait for answers send again all at once, and then disk, hot thread and clients would
// take turns: so the disk begins with the first of a burst while the rest is parsed, and from then
// on the answers to one part leave while the next part is written. With 64 puts in flight that
// makes a fifth more of them a second. A pure function.
#pragma once

#include <cstddef>

#include "base/time.h"

namespace conclave::server {

// Bytes of one connection in one turn, at most `bytes_max`: about as many as are worked through
// while the disk takes its usual time for a write and sync. With less the disk would be waited for
// twice instead of once, with more there would be nothing left to do meanwhile.
size_t FirstOfBurstBytes(Duration usual_sync, size_t bytes_max);

}  // namespace conclave::server
