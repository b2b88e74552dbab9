// What a failed call says of its request: whether the store has decided it, whether another attempt
// may help, and whether it can still take effect. Pure functions, any thread.
#pragma once

#include <string_view>

#include "absl/status/status.h"
#include "base/time.h"

namespace conclave::core {

// The one classification of errors. Objects without a time limit, such as watchers and campaigns,
// end only for kPermanent.
enum class ErrorClass {
  kNone,
  // A member or a connection has failed. A call retries within its time limit.
  kUnavailable,
  // A rate limit, an overloaded member, a faulty proxy, or TLS files that are not there yet. A call
  // returns the error at once, so pause before a retry.
  kRetryLater,
  // The store rejects writes until an operator frees space.
  kOutOfSpace,
  // The request, the options, the password or the permissions are wrong.
  kPermanent,
};

// Returns the class of a request's error. Cancelled counts as a member's error, so callers of the
// public API must first handle their own cancellation.
ErrorClass Classify(const absl::Status& status);
// Returns true for an error of any class but kPermanent.
bool IsTemporary(const absl::Status& status);
// Returns the same code and message, in the class kRetryLater.
absl::Status AsTemporary(absl::Status status);
// Returns true for the temporary error of a client that has never connected because of its TLS
// files. Tools exit for it, because the usual cause is a wrong path.
bool IsTlsSetupError(const absl::Status& status);
// Returns the pause before a request is repeated by a loop that has no backoff of its own.
Duration PauseAfter(const absl::Status& status);

// Whether the words are in its message.
bool Says(const absl::Status& status, std::string_view words);
// Returns true for the class kUnavailable.
bool IsPassing(const absl::Status& status);
// The server has rejected the request for a rate limit. A later attempt may succeed.
bool IsRateLimited(const absl::Status& status);
// The store has no room. It does again once somebody has made some.
bool IsOutOfSpace(const absl::Status& status);
// Returns true if the cause of IsOutOfSpace is the quota of a prefix.
bool IsOverQuota(const absl::Status& status);
// The member that answered is of no use now; another may be.
bool IsMembersOwn(const absl::Status& status);
// The state machine's own word, which settles what became of all attempts; OK is.
bool IsResult(const absl::Status& status);
// A member refused the request before it could have an effect.
bool WasNeverBegun(const absl::Status& status);
// The token has ended, or the store's users have changed: to be mended by signing in again.
bool IsTokenEnded(const absl::Status& status);

// The same status, for a write that may have been done, or still be: MayBeApplied says so.
absl::Status AsOpen(absl::Status status);

}  // namespace conclave::core
