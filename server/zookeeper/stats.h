// Counts for the metrics and the four-letter commands, since the member started.
// Plain values, updated on the main event loop.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/time.h"
#include "kvstore/tree/protocol.h"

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

// The limit at which a request failed.
enum class Rejection : uint8_t { kNoSpace, kRateLimit, kReplyTooLarge, kQuota };
inline constexpr std::array<std::string_view, 4> kRejectionNames = {"no_space", "rate_limit",
                                                                    "reply_too_large", "quota"};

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
  std::array<uint64_t, kRejectionNames.size()> rejected = {};
};

// The activity of one connection.
struct ConnectionStats {
  Instant established = {};
  uint64_t received = 0;  // requests, without the handshake
  uint64_t replies = 0;
  uint64_t notifications = 0;
  // Of the last answered request. The xid leaves out pings and other requests with a fixed one.
  std::optional<kv::tree::Op> last_op = {};
  int32_t last_xid = 0;
  int64_t last_zxid = 0;
  Instant last_reply = {};
  Duration last_latency{};
  Duration latency_sum{};
  Duration latency_min{};
  Duration latency_max{};

  void CountReply(kv::tree::Op op, int32_t xid, int64_t zxid, Instant now, Duration latency) {
    last_op = op;
    if (xid >= 0) last_xid = xid;
    last_zxid = std::max(last_zxid, zxid);
    last_reply = now;
    last_latency = latency;
    latency_sum += latency;
    latency_min = replies++ == 0 ? latency : std::min(latency_min, latency);
    latency_max = std::max(latency_max, latency);
  }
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
