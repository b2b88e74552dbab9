// The token that calls carry. The caller gave it, or the client authenticates for it, again
// whenever it expires. All calls share one authentication, and each waits for it only until its own
// deadline. Lane only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "base/co.h"
#include "client/core/lane_tools.h"

namespace conclave::core {

class SignIn {
 public:
  // Fetches a new token, or an empty one if authentication is disabled.
  using Fetch = std::function<Co<absl::StatusOr<std::string>>()>;

  // If `fetch` is null, the token is `given`, which may be empty.
  SignIn(Executor* lane, std::string given, Fetch fetch);

  // Returns the token, the error of a rejected authentication, or nullopt at the deadline.
  Co<absl::StatusOr<std::optional<std::string>>> Token(Instant deadline);
  // Returns the current token, if there is one.
  const std::optional<std::string>& token() const { return token_; }
  // Discards a token that the store has rejected. Returns false if no other can be fetched.
  bool Renew(const std::string& ended);
  // Cancels the authentication that is under way.
  void Stop() { fetcher_.reset(); }

 private:
  Co<void> FetchToken();

  Executor* const lane_;
  const Fetch fetch_;
  std::optional<std::string> token_;
  uint64_t rejections_ = 0;
  absl::Status rejection_;  // the last one
  Broadcast fetched_;
  std::optional<Co<void>> fetcher_;
};

}  // namespace conclave::core
