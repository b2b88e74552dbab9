// Chooses the revision at which a store continues after a restore or a recovery. It must exceed
// revisions that no surviving data records, so it comes from the time (docs/reference/backup.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace conclave::kv {

// Lua's JSON library writes 14 digits, so it rounds the revisions from this one on.
inline constexpr int64_t kFirstLongRevision = 100'000'000'000'000;

enum class RevisionClock : uint8_t {
  kAuto,          // slow, unless the history may have used microseconds before
  kSlow,          // 100,000 a second since 2025, which has 14 digits until 2056
  kMicroseconds,  // since 1970, which has 16 digits
};

// Parses a value of --revision-clock.
std::optional<RevisionClock> ParseRevisionClock(std::string_view text);

struct RestoreClock {
  int64_t now_ms = 0;
  int64_t source_ms = 0;  // when the source was last written; 0 if unknown
  RevisionClock rule = RevisionClock::kAuto;
  // The source is from a release with the slow clock. An earlier release may have restored any
  // other source already, and then issued fencing tokens in microseconds.
  bool source_knows_slow_clock = false;
};

struct RaisedRevision {
  int64_t revision = 0;
  std::string warning = {};  // one line, or empty
};

// Returns the lowest revision at which a restore at that time continues, whatever its source.
int64_t LowestRevisionAfterRestore(int64_t now_ms);

// Returns a revision above `known`, and not below kRestoreRevisionStep. It also exceeds the lost
// revisions, unless the cluster has on average written faster than the clock counts. If the time is
// wrong or gives no higher revision, adds kRestoreRevisionStep to the highest evidence instead.
RaisedRevision RevisionAfterRestore(int64_t known, const RestoreClock& clock);

}  // namespace conclave::kv
