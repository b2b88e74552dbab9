#include "base/net/connection_limit.h"

#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "fmt/format.h"

namespace conclave::server {

namespace {

constexpr Duration kQuiet = Seconds(60);

}  // namespace

ConnectionLimit::ConnectionLimit(size_t max, std::string_view advice,
                                 std::function<void(std::string_view line)> log)
    : max_(max), advice_(advice), log_(std::move(log)) {
  CHECK(max > 0);
}

ConnectionLimit::~ConnectionLimit() { CHECK(open_ == 0); }

bool ConnectionLimit::HasRoom(Instant now) {
  if (open_ < max_) return true;
  TellWaiting(now, fmt::format("the limit of {} connections is reached", max_));
  return false;
}

ConnectionLimit::Slot ConnectionLimit::Take() {
  ++open_;
  return Slot(this);
}

void ConnectionLimit::OnExhausted(Instant now, const absl::Status& why) {
  TellWaiting(now, MessageOf(why));
}

void ConnectionLimit::TellWaiting(Instant now, std::string_view why) {
  const std::optional<Instant> before = std::exchange(last_waited_, now);
  if (before && now - *before < kQuiet) return;
  log_(fmt::format("new client connections are waiting: {}; {}", why, advice_));
}

}  // namespace conclave::server
