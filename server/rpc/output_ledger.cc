#include "server/rpc/output_ledger.h"

#include <algorithm>
#include <functional>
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

}  // namespace

void OutputLedger::Measure(Entry& entry, Instant now) {
  const CallRef call = entry.call.lock();
  const uint64_t queued = call != nullptr ? call->queued_bytes() : 0;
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
  if (counted < kUncountedOutputBytes) counted = 0;
  TotalFor(entry.counted) -= std::min(entry.counted, limit_);
  TotalFor(counted) += std::min(counted, limit_);
  total_bytes_ += counted - std::exchange(entry.counted, counted);
}

void OutputLedger::Update(const std::shared_ptr<Entry>& entry, Instant now) {
  Measure(*entry, now);
  if (entry->counted > 0 && !std::exchange(entry->listed, true)) entries_.push_back(entry);
  if (entries_.size() > 2 * swept_size_ + kEntriesBetweenSweeps ||
      total_bytes_ > swept_bytes_ + limit_ / 16) {
    Sweep(now);
  }
}

void OutputLedger::Sweep(Instant now) {
  std::erase_if(entries_, [&](const std::shared_ptr<Entry>& entry) {
    Measure(*entry, now);
    entry->listed = entry->counted > 0;
    return !entry->listed;
  });
  swept_size_ = entries_.size();
  swept_bytes_ = total_bytes_;
}

size_t OutputLedger::EvictStalled(uint64_t bytes, Instant since) {
  std::vector<std::shared_ptr<Entry>> stalled;
  uint64_t buffered = 0;
  for (const std::shared_ptr<Entry>& entry : entries_) {
    buffered += entry->buffered + entry->held;
    if (entry->queued > 0 && entry->progress_at <= since) stalled.push_back(entry);
  }
  if (buffered <= limit_ / 8) return 0;  // grants hold the rest, and they end by themselves
  std::ranges::stable_sort(stalled, std::greater<>(), &Entry::counted);
  size_t evicted = 0;
  for (uint64_t freed = 0; freed < bytes && evicted < stalled.size(); ++evicted) {
    Entry& entry = *stalled[evicted];
    freed += entry.counted;
    if (const CallRef call = std::exchange(entry.call, {}).lock()) call->Abandon();
    Measure(entry, since);
  }
  return evicted;
}

}  // namespace conclave::server
