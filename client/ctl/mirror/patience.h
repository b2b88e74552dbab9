// Retries for commands that keep running while a cluster is unavailable, slow or rate-limited.
// One thread, which it blocks.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {

// The attempts of one operation.
class Patience {
 public:
  // `store` names the cluster in warnings. `check` is called regularly while the operation waits,
  // and may throw to abort it.
  explicit Patience(std::string store, std::function<void()> check = {})
      : store_(std::move(store)), check_(std::move(check)) {}

  // Makes a unary call, and repeats it only while a rate limit rejects it. After a timeout the
  // next Call gets twice the time, because the link may be too slow for the message.
  template <typename Response, typename Request>
  absl::StatusOr<Response> Call(const Client& client, std::string_view method,
                                const Request& request) {
    return Tool::Parse<Response>(method, Send(client, method, request.SerializeAsString()));
  }

  // Warns and pauses before a retry. Throws Failure if the error is permanent.
  void Wait(const absl::Status& status);

  // Returns true if a retry may succeed.
  static bool Passes(const absl::Status& status);

 private:
  absl::StatusOr<std::string> Send(const Client& client, std::string_view method,
                                   const std::string& request);

  const std::string store_;
  const std::function<void()> check_;
  std::chrono::milliseconds timeout_{0};  // replaces the client's timeout if it is longer
  bool warned_ = false;
};

}  // namespace conclave::ctl
