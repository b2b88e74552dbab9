// Decides whether a reader's value is stale, since when and why. A plain value, which gets all
// times from its caller.
//
// A reader is current, in doubt or stale. It is in doubt while it has to read the keys again, as
// after the end of its watch. An election or the restart of a member causes no more than that, and
// the service is not notified. The reader is stale after kDoubtMax in doubt. It is stale at once on
// evidence: a denied read, a rejected version, or a first value that is not the store's.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "base/time.h"
#include "conclave/config.h"

namespace conclave::config {

// The TTL of a reader's report, after which rollouts also count the reader as gone.
inline constexpr Duration kDoubtMax = Seconds(10);

class Freshness {
 public:
  struct Time {
    Instant steady;
    std::int64_t wall_ms = 0;
  };

  // Records that changes may no longer arrive.
  void OnDoubt(Time now);
  // Records a failed read. The caller retries it, so that the end of kDoubtMax needs no timer.
  void OnReadError(const absl::Status& error, Time now);
  // Records that a read has been taken. `rejection` is empty if the reader uses what it has read.
  void OnTaken(std::string rejection, Time now);
  // Records that the first value is the cache's or the fallback, and when it was last current.
  void OnStartWithout(const absl::Status& read_error, std::int64_t confirmed_ms);

  // Returns nothing unless the reader is stale.
  std::optional<ConfigStaleness> staleness() const;

 private:
  enum class Contact { kNone, kGood, kInDoubt, kLost, kDenied };

  void Lose(const absl::Status& error);

  Contact contact_ = Contact::kNone;
  Instant doubt_began_;
  std::string loss_;  // the reason for kLost or kDenied
  std::string rejection_;
  std::optional<std::int64_t> confirmed_ms_;  // unset while the reader is current
};

}  // namespace conclave::config
