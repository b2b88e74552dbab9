// The interface between a client with fast failover and its watcher process. The two may come from
// different releases, so these values and layouts must not change.
//
// The client sends its settings as one message of NAME=VALUE fields, each followed by a NUL. The
// watcher ignores unknown names, and answers with kReady. The leases are in a shared file that the
// watcher reads only at the end, so a paused watcher neither blocks the client nor misses a lease.
#pragma once

#include <cstdint>

namespace conclave::watcher_link {

// The process does not have conclavectl's name, so that `pkill conclavectl` spares it.
inline constexpr char kProcessName[] = "conclave-watch";
inline constexpr char kCommand[] = "watch-process";

// The watcher's descriptors.
inline constexpr int kSocket = 3;   // SOCK_SEQPACKET
inline constexpr int kProcess = 4;  // a pidfd of the client's process
inline constexpr int kLeases = 5;   // an array of Slot
inline constexpr int kFirstUnused = 6;

// Messages of one byte. After kWorkStarted, the death of the client's process proves nothing until
// kWorkEnded arrives, because other processes act under its leases.
inline constexpr char kReady = 'r';
inline constexpr char kWorkStarted = '+';
inline constexpr char kWorkEnded = '-';

struct Slot {
  int64_t lease = 0;  // 0 if the slot is free
  int64_t ttl_s = 0;
};

}  // namespace conclave::watcher_link
