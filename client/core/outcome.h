// What a failed call says of its request: whether the store has decided it, whether another attempt
// may help, and whether it can still take effect. Pure functions, any thread.
#pragma once

#include <string_view>

#include "absl/status/status.h"

namespace conclave::core {

// Whether the words are in its message.
bool Says(const absl::Status& status, std::string_view words);
// The call may succeed if it is tried again, here or elsewhere.
bool IsPassing(const absl::Status& status);
// The server has rejected the request for a rate limit. A later attempt may succeed.
bool IsRateLimited(const absl::Status& status);
// The store has no room. It does again once somebody has made some.
bool IsOutOfSpace(const absl::Status& status);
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
