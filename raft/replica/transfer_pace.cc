#include "raft/replica/transfer_pace.h"

#include <algorithm>

namespace conclave::server {
namespace {

// Further appends are not measured until some are applied.
constexpr size_t kAppendsMax = 1024;
// A longer latency counts as this one, so that an outage does not become the usual latency.
constexpr Duration kLatencyMax = Seconds(1);
// A delay of this length matters even if writes are rare.
constexpr Duration kNoticedDelay = Milliseconds(5);
// After this time without a chunk, the next transfer starts at the first rate.
constexpr Duration kIdleAfter = Seconds(10);

}  // namespace

Instant RateLimit::Reserve(size_t bytes, uint64_t bytes_per_second, Instant now) {
  if (bytes_per_second == 0) return now;
  const Instant at = std::max(free_at_, now);
  free_at_ = at + Seconds(1) * static_cast<int64_t>(bytes) / static_cast<int64_t>(bytes_per_second);
  return at;
}

void TransferPace::OnAppended(raft::LogIndex first, raft::LogIndex last, Instant now) {
  while (!appended_.empty() && appended_.back().last >= first) appended_.pop_back();
  if (appended_.size() == kAppendsMax) return;
  appended_.push_back({last, static_cast<int64_t>(last.value() - first.value()) + 1, now});
}

void TransferPace::OnApplied(raft::LogIndex last, Instant now) {
  for (; !appended_.empty() && appended_.front().last <= last; appended_.pop_front()) {
    const Appended& done = appended_.front();
    window_.writes += done.entries;
    window_.latencies += std::min(now - done.at, kLatencyMax) * done.entries;
  }
  EndWindowIfDue(now);
}

Instant TransferPace::Reserve(size_t bytes, Instant now) {
  EndWindowIfDue(now);
  if (now - last_sent_ >= kIdleAfter) rate_ = kFirstRate;
  last_sent_ = now;
  window_.sent_bytes += bytes;
  return limit_.Reserve(bytes, rate_, now);
}

// The added latencies, divided by the window's length, are the number of writes that were waiting
// only because of the transfer, on average. A few writes may thus be delayed more than many.
bool TransferPace::DelayedWrites(Duration length) const {
  const Duration usual = usual_ * window_.writes;
  const Duration tolerated = std::min(length, kNoticedDelay * window_.writes);
  return window_.latencies - usual > std::max(usual / 4, tolerated);
}

void TransferPace::EndWindowIfDue(Instant now) {
  const Duration length = now - window_.begun;
  if (length < kWindow) return;
  if (window_.writes > 0 && (window_.sent_bytes == 0 || rate_ == kRateMin)) {
    const Duration mean = window_.latencies / window_.writes;
    usual_ = usual_ == Duration::zero() ? mean : usual_ + (mean - usual_) / 8;
  }
  if (window_.sent_bytes > 0) {
    const uint64_t reached = window_.sent_bytes * 1000 / ToMilliseconds(length);
    // The rate stays near what is reached, so that halving it has an effect at once.
    const uint64_t raised = std::max(rate_, std::min(rate_ + rate_ / 4, 2 * reached));
    rate_ = std::max(kRateMin, DelayedWrites(length) ? std::min(rate_, reached) / 2 : raised);
  }
  window_ = {.begun = now};
}

}  // namespace conclave::server
