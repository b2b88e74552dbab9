// Measures the links to the other members from the round trips of pings. The transport pings each
// peer once per tick, on the connection that carries the peer's messages, so a round trip includes
// the time that those messages wait. It does no I/O, and the simulator uses it too.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "base/time.h"
#include "base/types.h"

namespace conclave::server {

inline constexpr int kLinkTicksPerElectionTimeout = 5;
// The pings that a LinkQuality describes, which cover eight election timeouts.
inline constexpr int kLinkWindowPings = 40;

// What the transport knows of a link at a tick.
struct LinkTraffic {
  uint64_t bytes = 0;             // sent and received so far
  bool in_large_message = false;  // bytes have arrived since the last tick, but no whole message
  // The age of the oldest unanswered ping behind this member's own messages, if those use another
  // connection than the peer's.
  Duration outgoing_wait{};
};

// A ping is late if it takes a tenth of an election timeout longer than 1.5 times the fastest one
// ever. So distance alone makes no ping late. The pings of a disconnected peer are late.
struct LinkQuality {
  int pings = 0;
  int late_pings = 0;
  bool recently_late = false;  // within the last election timeout
  // Of these pings alone, so that a route which has become longer is steady again.
  Duration fastest{};
  int unsteady_pings = 0;  // would be late if `fastest` were the fastest ever
  Duration mean{};
  // The latest round trip, or the age of an unanswered ping in either direction if that is more.
  Duration current{};
  bool recently_stalled = false;  // `current` reached an election timeout within the last two
  uint64_t bytes = 0;             // sent and received during these pings
  uint64_t recent_bytes = 0;      // the same within the last election timeout
  bool in_large_message = false;
};

struct LinkReport {
  std::map<raft::NodeId, LinkQuality> links;
  // This member's own ticks were often late, so it may be the cause of late pings.
  bool is_busy = false;
};

class LinkMonitor {
 public:
  explicit LinkMonitor(Duration election_timeout) : election_timeout_(election_timeout) {}

  // Returns the quality of the links to `peers`, and notes that each peer is pinged now.
  LinkReport Tick(Instant now, const std::map<raft::NodeId, LinkTraffic>& peers);
  // Notes the response to the ping that was sent at `sent`.
  void OnPong(raft::NodeId peer, Instant sent, Instant now);

 private:
  struct Ping {
    Instant sent;
    uint64_t bytes = 0;  // LinkTraffic::bytes at that time
    std::optional<Duration> round_trip = std::nullopt;
  };
  struct History {
    std::deque<Ping> pings;  // oldest first
    std::optional<Duration> fastest;
    Instant stalled_until;
  };

  LinkQuality QualityOf(const History& history, Instant now, const LinkTraffic& traffic) const;
  // Notes the time of this tick, and returns LinkReport::is_busy.
  bool NoteTick(Instant now);

  const Duration election_timeout_;
  std::map<raft::NodeId, History> histories_;
  std::optional<Instant> last_tick_;
  std::deque<bool> late_ticks_;
};

}  // namespace conclave::server
