// Counts for the metrics and the four-letter commands, since the member started.
// Plain values, updated on the main event loop.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "raft/base/time.h"

namespace conclave::server::zookeeper {

enum class CloseReason : uint8_t {
  kClient,        // the client closed the connection or its session
  kSessionEnded,  // or moved to another connection
  kNotServing,    // the handshake was rejected, or the member stopped serving
  kNoQuorum,      // a renewal, a write or a sync did not complete
  kProtocol,
  kAuth,
  kLimit,
};
inline constexpr std::array<std::string_view, 7> kCloseReasonNames = {
    "client", "session_ended", "not_serving", "no_quorum", "protocol", "auth", "limit"};

struct Stats {
  uint64_t received = 0;  // requests, without handshakes
  uint64_t replies = 0;
  uint64_t writes = 0;  // among the replies
  uint64_t notifications = 0;
  uint64_t outstanding = 0;  // requests that have no reply yet
  // From the arrival of a request to its reply.
  Duration latency_sum{};
  Duration latency_min = Duration::max();
  Duration latency_max{};
  std::array<uint64_t, kCloseReasonNames.size()> closed = {};
};

// The state of this member's listener at one moment.
struct Reading {
  Stats stats = {};
  bool serving = false;
  size_t connections = 0;
  size_t watches = 0;
  int64_t nodes = 0;     // in the cluster
  int64_t sessions = 0;  // in the cluster
};

}  // namespace conclave::server::zookeeper
