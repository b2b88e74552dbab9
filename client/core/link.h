// A connection that is up, to one member, and how long that has been silent. A member that is
// paused or cut off says nothing and leaves its connection open, so silence is what tells. Lane
// only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/executor.h"
#include "base/time.h"
#include "client/core/patience.h"
#include "client/transport/transport.h"

namespace conclave::core {

class Link {
 public:
  // `dial_time` is how long it took to connect.
  Link(std::string endpoint, std::unique_ptr<Connection> connection, Instant now,
       Duration dial_time)
      : endpoint_(std::move(endpoint)),
        connection_(std::move(connection)),
        heard_(now),
        estimate_(std::min(2 * dial_time, kEstimateMax)) {}

  const std::string& endpoint() const { return endpoint_; }
  Connection& connection() { return *connection_; }

  // When the member last said anything, on any call.
  Instant heard() const { return heard_; }
  void Heard(Instant now) { heard_ = now; }

  // Returns the shortest time that a response has taken, or an estimate before the first one. If
  // the network slows down, the client leaves this link once, and the next one measures anew.
  Duration round_trip() const { return shortest_.value_or(estimate_); }
  void RecordRoundTrip(Duration time) { shortest_ = std::min(time, shortest_.value_or(time)); }
  // Returns how long the member may leave a small call unanswered before another one is asked.
  Duration SilenceLimit(Duration shortest = kSilence) const {
    return std::max(shortest, std::min(2 * round_trip(), kSilenceMax));
  }

  // Streams are silent while nothing happens, so they end when a call has shown that the member is
  // silent. A Listener learns of that.
  class Listener;
  void Leave() {
    for (const auto& [id, left] : std::exchange(listeners_, {})) left();
  }

 private:
  // Below the default time limit of a call, so that a call still leaves a dead member.
  static constexpr Duration kSilenceMax = Seconds(4);
  // Connecting may have waited for the end of an outage.
  static constexpr Duration kEstimateMax = Seconds(2);

  const std::string endpoint_;
  const std::unique_ptr<Connection> connection_;
  Instant heard_;
  const Duration estimate_;
  std::optional<Duration> shortest_;
  std::map<uint64_t, std::function<void()>> listeners_;
  uint64_t last_listener_ = 0;
};

// Calls `left` once if the link is left while this object exists.
class Link::Listener {
 public:
  Listener(std::shared_ptr<Link> link, std::function<void()> left)
      : link_(std::move(link)), id_(++link_->last_listener_) {
    link_->listeners_.emplace(id_, std::move(left));
  }
  ~Listener() { link_->listeners_.erase(id_); }
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

 private:
  const std::shared_ptr<Link> link_;
  const uint64_t id_;
};

}  // namespace conclave::core
