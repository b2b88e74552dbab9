// What a unary call is, for all of its attempts, and what comes of it. Plain values that a
// coroutine of the lane passes on.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "base/time.h"
#include "client/core/patience.h"

namespace conclave::core {

enum class Repeat {
  // As often as it takes: it reads, or it does the same however often it is done.
  kFreely,
  // After an attempt that may have been done only if the cluster keeps the results of requests
  // (docs/reference/api.md).
  kByIdentity,
  // Only if no attempt can have been done.
  kNever,
};

struct CallSpec {
  std::string method;   // "/etcdserverpb.KV/Put"
  std::string message;  // serialized
  Repeat repeat = Repeat::kFreely;
  bool has_identity = false;  // a write that takes a request id
  bool needs_leader = true;   // to be refused by a member that knows no leader
  bool anonymous = false;     // goes without a token: the call that fetches one
  bool one_response = true;   // false for a method that the library does not know
  Duration timeout = Seconds(5);
  Duration silence = kSilence;  // the least time before another member is asked too
  size_t expected_bytes = 0;    // of the response, if that is known to be large

  bool writes() const { return has_identity || repeat != Repeat::kFreely; }
};

struct Reply {
  std::string message;
  // When the first attempt was sent, by the clock that counts the time asleep.
  Instant sent;
  std::string endpoint;  // that was asked last
};

}  // namespace conclave::core
