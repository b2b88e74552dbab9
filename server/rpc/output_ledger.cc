#include "server/rpc/output_ledger.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "server/rpc/remote_output.h"

namespace conclave::server {
namespace {

// A client must take this much, or all of its output, to count as reading.
constexpr uint64_t kProgressBytes = 16 << 10;
// A buffer is freed as a whole. Messages above this size are queued in several buffers.
constexpr uint64_t kBufferBytesMax = 2 << 20;
constexpr size_t kEntriesBetweenSweeps = 256;
// Shorter delays are normal, and their cause is not worth finding.
constexpr Duration kUsualDelay = Milliseconds(500);

bool WaitsForSender(Call* call) {
  auto* const remote = dynamic_cast<RemoteOutput*>(call);
  return remote != nullptr && remote->IsSenderLate();
}

uint64_t MemoryOf(const OutputLedger::Entry& entry) { return entry.counted + entry.reserved; }

// Returns how much all stalled watches may hold before one with this cost is evicted. An eighth of
// the budget blocks no reservation, and half of it blocks no chunked range or other output.
uint64_t ToleratedWatchBytes(EvictionCost cost, uint64_t budget) {
  return cost == EvictionCost::kResumeWatch ? budget / 8 : budget / 2;
}

}  // namespace

void OutputLedger::Measure(Entry& entry, Instant now) {
  const CallRef call = entry.call.lock();
  uint64_t queued = call != nullptr ? call->queued_bytes() : 0;
  // The gateway does not count the unread end of a response, which still holds the reservation.
  if (queued == 0 && entry.reserved > 0 && call != nullptr && !call->open()) queued = 1;
  const uint64_t sent = std::exchange(entry.sent, 0);
  const uint64_t expected = entry.queued + sent;
  entry.taken += expected - std::min(expected, queued);
  if (!entry.listed || entry.taken >= std::min(kProgressBytes, entry.queued) ||
      (now - entry.progress_at > kUsualDelay && WaitsForSender(call.get()))) {
    entry.progress_at = now;
    entry.taken = 0;
  }
  entry.queued = queued;
  entry.buffered =
      queued <= sent ? queued : std::clamp(entry.buffered, queued, queued + kBufferBytesMax);

  uint64_t counted = entry.buffered + entry.granted + entry.held;
  if (counted < kUncountedOutputBytes || entry.reserved > 0) counted = 0;
  TotalFor(entry.counted) -= std::min(entry.counted, limit_);
  TotalFor(counted) += std::min(counted, limit_);
  total_bytes_ += counted - std::exchange(entry.counted, counted);
}

void OutputLedger::Update(const std::shared_ptr<Entry>& entry, Instant now) {
  Measure(*entry, now);
  if (MemoryOf(*entry) > 0 && !std::exchange(entry->listed, true)) entries_.push_back(entry);
  if (entries_.size() > 2 * swept_size_ + kEntriesBetweenSweeps ||
      total_bytes_ > swept_bytes_ + limit_ / 16) {
    Sweep(now);
  }
}

void OutputLedger::Sweep(Instant now) {
  unread_bytes_ = 0;
  spared_bytes_ = 0;
  std::erase_if(entries_, [&](const std::shared_ptr<Entry>& entry) {
    Measure(*entry, now);
    unread_bytes_ +=
        entry->held + std::max(entry->buffered, entry->queued > 0 ? entry->reserved : 0);
    entry->listed = MemoryOf(*entry) > 0;
    return !entry->listed;
  });
  swept_size_ = entries_.size();
  swept_bytes_ = total_bytes_;
}

size_t OutputLedger::EvictStalled(uint64_t bytes, Instant since) {
  std::vector<std::shared_ptr<Entry>> stalled;
  uint64_t freed = 0;
  uint64_t watch_bytes = 0;
  for (const std::shared_ptr<Entry>& entry : entries_) {
    // An abandoned call keeps its reservation until the transport has closed it.
    if (entry->call.expired()) freed += entry->reserved;
    if (entry->queued == 0 || entry->progress_at > since) continue;
    stalled.push_back(entry);
    if (entry->cost != EvictionCost::kRetry) watch_bytes += MemoryOf(*entry);
  }
  // Flow control can hide the progress of a slow reader for seconds, so short stalls come last.
  std::ranges::stable_sort(stalled, {}, [](const std::shared_ptr<Entry>& entry) {
    return std::tuple(entry->cost, MemoryOf(*entry) <= kSmallOutputBytes, entry->progress_at);
  });
  size_t evicted = 0;
  for (; freed < bytes && evicted < stalled.size(); ++evicted) {
    Entry& entry = *stalled[evicted];
    if (entry.cost != EvictionCost::kRetry) {
      if (watch_bytes <= ToleratedWatchBytes(entry.cost, limit_)) {
        spared_bytes_ = watch_bytes;
        break;
      }
      watch_bytes -= MemoryOf(entry);
    }
    freed += MemoryOf(entry);
    if (const CallRef call = std::exchange(entry.call, {}).lock()) call->Abandon();
    Measure(entry, since);
  }
  return evicted;
}

}  // namespace conclave::server
