// Paces the snapshots that a member sends, to other members and to clients, by their effect on
// writes. A write's latency here is the time from its append to this member's log until it is
// applied.
//
// Time passes in windows. A window without transfers, or at the lowest rate, shows the usual
// latency. After any other window the rate is halved if writes were clearly slower than usual, and
// raised otherwise. So writes that are slow for another reason hold a transfer back only until
// their latency has become the usual one. Main event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "base/time.h"
#include "base/types.h"

namespace conclave::server {

// Spaces out the chunks of a transfer.
class RateLimit {
 public:
  // Returns when `bytes` may leave, and delays later chunks by their time. A rate of 0 is no limit.
  Instant Reserve(size_t bytes, uint64_t bytes_per_second, Instant now);

 private:
  Instant free_at_{};
};

class TransferPace {
 public:
  static constexpr uint64_t kRateMin = 16 << 20;  // in bytes a second, like all rates
  static constexpr uint64_t kFirstRate = 64 << 20;
  static constexpr Duration kWindow = Milliseconds(100);

  // Notes that the entries from `first` to `last` were appended, and have replaced any later ones.
  void OnAppended(raft::LogIndex first, raft::LogIndex last, Instant now);
  // Notes that all entries up to `last` are applied.
  void OnApplied(raft::LogIndex last, Instant now);

  // Returns when a chunk of `bytes` may leave. All transfers share the rate.
  Instant Reserve(size_t bytes, Instant now);
  uint64_t rate() const { return rate_; }

 private:
  struct Appended {
    raft::LogIndex last;
    int64_t entries = 0;
    Instant at;
  };
  struct Window {
    Instant begun{};
    uint64_t sent_bytes = 0;
    int64_t writes = 0;
    Duration latencies{};  // their sum
  };

  void EndWindowIfDue(Instant now);
  bool DelayedWrites(Duration length) const;

  std::deque<Appended> appended_;
  Window window_;
  Duration usual_{};  // zero until writes were seen
  uint64_t rate_ = kFirstRate;
  Instant last_sent_{};
  RateLimit limit_;
};

}  // namespace conclave::server
