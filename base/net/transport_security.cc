#include "base/net/transport_security.h"

#include <iterator>
#include <utility>

namespace conclave::server {

namespace {

// Hundreds of handshakes are made in a second, and the limit of one is 10 s.
constexpr Duration kUsualWait = Seconds(2);

}  // namespace

bool SecureAccepts::HasRoom() const {
  if (handshakes_.size() < handshakes_max_) return true;
  const auto last_that_counts =
      std::prev(handshakes_.end(), static_cast<std::ptrdiff_t>(handshakes_max_));
  return lane_->Now() - last_that_counts->second.begun > kUsualWait;
}

void SecureAccepts::Accept(ScopedFd fd, ConnectionLimit::Slot slot) {
  const uint64_t number = ++last_;
  handshakes_.emplace(number, Handshake{lane_->Now(), std::move(slot)});
  security_->Accept(std::move(fd), lane_,
                    [this, alive = alive_, number](TransportSecurity::Secured stream) {
                      if (!*alive) return;
                      auto node = handshakes_.extract(number);
                      if (stream.ok()) ready_({*std::move(stream), std::move(node.mapped().slot)});
                    });
}

SecureDial::SecureDial(TransportSecurity* security, ScopedFd fd, const std::string& host,
                       Duration limit, Executor* lane, TransportSecurity::Done done) {
  security->Dial(
      std::move(fd), host, limit, lane,
      [alive = alive_, done = std::move(done)](TransportSecurity::Secured stream) mutable {
        if (*alive) done(std::move(stream));
      });
}

}  // namespace conclave::server
