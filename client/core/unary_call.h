// One unary call: its attempts, one after the other or, when a member has fallen silent, beside
// each other. The first answer counts. Lane only.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "client/core/call_spec.h"
#include "client/core/calls.h"
#include "client/core/lane_tools.h"
#include "client/core/link.h"
#include "client/core/patience.h"

namespace conclave::core {

class UnaryCall {
 public:
  // What becomes known over all tries of one call, also those with another token.
  struct Progress {
    std::string request_id = {};
    int attempts = 0;
    std::string endpoint = {};         // that answered, or was asked last
    std::optional<Instant> sent = {};  // the first attempt
    bool open = false;                 // an attempt may have been done, or still be
  };

  // All must outlive it.
  UnaryCall(Calls* calls, const CallSpec* spec, std::string token, Instant deadline,
            Progress* progress);
  ~UnaryCall();
  UnaryCall(const UnaryCall&) = delete;
  UnaryCall& operator=(const UnaryCall&) = delete;

  Co<absl::StatusOr<std::string>> Run();

 private:
  struct Attempt {
    std::shared_ptr<Link> link;
    Instant begun;
    std::optional<std::string> answer = {};
    std::unique_ptr<TransportCall> call = {};
  };

  void Look(Instant now);
  // When there may be something to do though nothing is heard.
  Instant NextLook() const;
  // Returns when the attempt's member counts as silent.
  Instant SilentAt(const Attempt& attempt) const;
  // Returns when another attempt may start concurrently with the open ones, or kNever.
  Instant NextHedge() const;
  bool WantsAttempt(Instant now) const;
  bool MayRunTwice() const;
  // Of a call without an open attempt: whether there may be another.
  void JudgeRest();
  void Begin();
  void OnEnd(Attempt* attempt, const CallEnd& end);
  void LeaveSilentMembers(Instant now);
  void Finish(absl::StatusOr<std::string> result);

  Calls* const calls_;
  const CallSpec& spec_;
  const std::string token_;
  const Instant begun_;
  const Instant deadline_;
  Progress& progress_;

  Signal changed_;
  std::list<Attempt> attempts_;
  std::optional<absl::StatusOr<std::string>> result_;
  absl::Status failure_;  // of the last attempt that failed
  Instant retry_at_;
  Backoff pause_;
  uint64_t waiter_ = 0;  // for a connection
};

}  // namespace conclave::core
