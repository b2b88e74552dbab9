// How requests reach the store: unary calls with all that it takes to get an answer, and streams.
// Lane only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "base/random.h"
#include "client/core/call_spec.h"
#include "client/core/endpoints.h"
#include "client/core/environment.h"
#include "client/core/sign_in.h"
#include "client/core/stream.h"
#include "conclave/client.h"

namespace conclave::core {

class Calls {
 public:
  Calls(Environment* environment, const ClientOptions& options, Random random);
  Calls(const Calls&) = delete;
  Calls& operator=(const Calls&) = delete;

  Co<absl::StatusOr<Reply>> Call(CallSpec spec);
  // Waits for a token and a connected member, for `longest` at most. Returns the token.
  Co<absl::StatusOr<std::string>> Connect(Duration longest);
  // Opens a stream. Call it right after Connect.
  std::unique_ptr<Stream> Begin(StreamSpec spec, std::string token);
  // Connects and opens a stream.
  Co<absl::StatusOr<std::unique_ptr<Stream>>> Open(StreamSpec spec,
                                                   Duration longest = Duration::max());
  // Destroys a failed stream, and prepares another token or member if that may help. Returns
  // `failure`, or Unavailable in place of an expired token that will be replaced.
  absl::Status Discard(std::unique_ptr<Stream> stream, const absl::Status& failure);
  // Ends all streams and makes later calls fail.
  void Close();
  // See rate_limit_wait.h.
  void WaitForRateLimits(std::function<void(const absl::Status&)> on_wait) {
    on_rate_limit_ = std::move(on_wait);
  }

  // Returns the error of a request whose time limit passed before it could be sent.
  absl::Status NotSentError() const;
  // Returns DeadlineExceeded with `message`, and with the cause if no member is connected.
  absl::Status TimeoutError(const std::string& message) const;

  // Returns the number of writes that were cancelled after they were sent.
  uint64_t abandoned_writes() const { return abandoned_writes_; }

  Executor& lane() { return environment_->lane(); }
  const Clock& clock() { return environment_->clock(); }
  Endpoints& endpoints() { return endpoints_; }
  SignIn& sign_in() { return sign_in_; }
  // Returns the name with which the client logs in, or an empty string.
  const std::string& user() const { return user_; }
  // Returns true if the client has a password or a token.
  bool has_credentials() const { return has_credentials_; }
  // Whether the cluster keeps the results of requests; not known before a member has said so.
  std::optional<bool> keeps_results() const { return keeps_results_; }

  std::vector<std::pair<std::string, std::string>> Metadata(bool needs_leader,
                                                            const std::string& token,
                                                            const std::string& request_id) const;

 private:
  // Asks a member that has just been connected what the cluster can do.
  class Question;

  void Ask(const std::shared_ptr<Link>& link);
  Co<absl::StatusOr<std::string>> Token(Instant deadline);
  Co<absl::StatusOr<std::string>> Authenticate();
  std::string NextRequestId();
  Co<void> PauseForRateLimit(absl::Status rejection, Duration pause);

  Environment* const environment_;
  const std::string user_, password_;
  const bool has_credentials_;
  const std::function<void(const CallRecord&)> observer_;
  std::function<void(const absl::Status&)> on_rate_limit_;  // null: calls return the error
  const std::string request_ids_;                           // what all begin with
  uint64_t requests_ = 0;
  uint64_t abandoned_writes_ = 0;
  bool closed_ = false;
  absl::Status sign_in_failure_;  // of the last authentication
  std::optional<bool> keeps_results_;
  Endpoints endpoints_;
  SignIn sign_in_;
  std::shared_ptr<Question> question_;
};

}  // namespace conclave::core
