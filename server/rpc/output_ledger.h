// Counts the response bytes that wait for clients, and finds the clients that have stopped reading.
// It polls Call::queued_bytes, so it works with every transport and across I/O threads. Its totals
// are therefore too high until the next sweep. Part of ReplyBudget, on the main event loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/time.h"
#include "server/rpc/call.h"

namespace conclave::server {

// A call with at most this much output does not compete with larger ones.
inline constexpr uint64_t kSmallOutputBytes = 64 << 10;

// What a client loses if its call is evicted, in the order of eviction.
enum class EvictionCost : uint8_t {
  kRetry,        // it repeats a request, or reconnects
  kResumeWatch,  // it resumes its watches, unless their history is compacted by then
  kLoseWatch,    // it may never watch again
};

class OutputLedger {
 public:
  // The output of one call.
  struct Entry {
    // The owner sets these, and then calls Update.
    std::weak_ptr<Call> call;
    EvictionCost cost = EvictionCost::kRetry;
    uint64_t granted = 0;   // for a response that is not sent yet
    uint64_t held = 0;      // in the service's own queue
    uint64_t sent = 0;      // given to the call since it was last counted
    uint64_t reserved = 0;  // covers the output, which then is not in the totals

    uint64_t queued = 0;    // in the transport
    uint64_t buffered = 0;  // the same, plus the sent front of a buffer that is still in use
    uint64_t counted = 0;   // in the totals
    uint64_t taken = 0;     // by the client, since `progress_at`
    Instant progress_at{};
    bool listed = false;
  };

  // No call counts as more than `limit` in large_bytes().
  explicit OutputLedger(uint64_t limit) : limit_(limit) {}

  // Counts an entry again.
  void Update(const std::shared_ptr<Entry>& entry, Instant now);
  // Counts all entries again, and forgets the empty ones.
  void Sweep(Instant now);
  // Abandons calls without progress since `since`, until `bytes` are free or about to be. It takes
  // the lowest cost first, and then the longest stall. It takes a watch only if the stalled watches
  // are themselves the cause of the shortage. Returns the number of calls. Requires a recent sweep.
  size_t EvictStalled(uint64_t bytes, Instant since);

  uint64_t small_bytes() const { return small_bytes_; }
  uint64_t large_bytes() const { return large_bytes_; }
  uint64_t total_bytes() const { return total_bytes_; }
  // Returns the output and the reservations that waited for clients at the last sweep.
  uint64_t unread_bytes() const { return unread_bytes_; }
  // Returns the output of the stalled watches that EvictStalled has spared since the last sweep.
  uint64_t spared_bytes() const { return spared_bytes_; }
  size_t size() const { return entries_.size(); }

 private:
  void Measure(Entry& entry, Instant now);
  uint64_t& TotalFor(uint64_t bytes) {
    return bytes <= kSmallOutputBytes ? small_bytes_ : large_bytes_;
  }

  const uint64_t limit_;
  std::vector<std::shared_ptr<Entry>> entries_;
  uint64_t small_bytes_ = 0;
  uint64_t large_bytes_ = 0;
  uint64_t total_bytes_ = 0;
  // After the last sweep.
  size_t swept_size_ = 0;
  uint64_t swept_bytes_ = 0;
  uint64_t unread_bytes_ = 0;
  uint64_t spared_bytes_ = 0;
};

}  // namespace conclave::server
