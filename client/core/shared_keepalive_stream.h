// Carries the keepalives of all leases of a client on one stream, because proxies limit the number
// of streams on a connection. The stream is opened by the first keepalive that needs it. Lane only.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "client/core/calls.h"
#include "client/core/lane_tools.h"

namespace conclave::core {

// The store's answer to a grant or a keepalive: the lease lasts for `ttl_s` after `sent` at least.
struct LeaseTerm {
  Instant sent;             // by the clock that counts the time asleep
  int64_t ttl_s = 0;        // 0: the lease has expired
  uint64_t cluster_id = 0;  // 0: unknown
};

class SharedKeepAliveStream {
 public:
  explicit SharedKeepAliveStream(Calls* calls) : calls_(calls) {}

  // Sends one keepalive, as soon as a member is connected. Fails if the stream does. A member that
  // answers no keepalive for `timeout` is left.
  Co<absl::StatusOr<LeaseTerm>> Renew(int64_t lease, Duration timeout);

 private:
  struct Request {
    explicit Request(Executor* lane) : ended(lane) {}

    int64_t lease = 0;
    Instant sent;
    std::optional<absl::StatusOr<LeaseTerm>> result;
    bool resend = false;  // the stream failed on another lease's request
    Signal ended;
  };

  std::shared_ptr<Request> Send(int64_t lease, const std::string& token);
  Co<void> ReadResponses();
  void Fail(const absl::Status& failure);

  Calls* const calls_;
  std::unique_ptr<Stream> stream_;
  std::deque<std::shared_ptr<Request>> unanswered_;  // in the order of sending
  Instant answered_;                                 // the last response
  std::optional<Co<void>> reader_;                   // last, because it refers to all of the above
};

}  // namespace conclave::core
