#include "jepsen-style-tests/tools/links/link.h"

#include <algorithm>

namespace conclave::links {

namespace {

constexpr size_t kPieceBytesMax = 64 << 10;
constexpr size_t kPieceBytesMin = 256;
constexpr uint64_t kPiecesPerSecond = 50;
constexpr size_t kPiecesBuffered = 5;
// What is on its way, or waits for a reader, in one direction of a connection.
constexpr size_t kBufferedBytesMax = 4 << 20;

// Linux waits this long at least before it sends again, and twice as long each further time.
constexpr Duration kRetransmissionTimeout = Milliseconds(200);
constexpr int kRetransmissionsMax = 6;

}  // namespace

void Link::SetFaults(const LinkFaults& faults) {
  faults_ = faults;
  busy_until_ = Instant();
}

size_t Link::PieceBytesMax() const {
  if (faults_.bytes_per_s == 0) return kPieceBytesMax;
  return std::clamp<uint64_t>(faults_.bytes_per_s / kPiecesPerSecond, kPieceBytesMin,
                              kPieceBytesMax);
}

size_t Link::BufferedBytesMax() const {
  return faults_.bytes_per_s == 0 ? kBufferedBytesMax : kPiecesBuffered * PieceBytesMax();
}

Instant Link::Arrival(Instant now, size_t bytes) {
  if (faults_.bytes_per_s == 0) return now + faults_.delay;
  const double seconds = static_cast<double>(bytes) / static_cast<double>(faults_.bytes_per_s);
  busy_until_ = std::max(busy_until_, now) +
                std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
  return busy_until_ + faults_.delay;
}

Duration Link::DrawStall(Random* random) const {
  Duration stall{0};
  Duration timeout = kRetransmissionTimeout;
  for (int i = 0; i < kRetransmissionsMax && random->Below(1000) < faults_.lost_permille; ++i) {
    stall += timeout;
    timeout *= 2;
  }
  return stall;
}

}  // namespace conclave::links
