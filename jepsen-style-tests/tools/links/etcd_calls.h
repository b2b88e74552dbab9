// The meaning of etcd's messages for a Call. `method` is a gRPC path such as
// "/etcdserverpb.KV/Put", and messages are in protobuf's encoding. Pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "jepsen-style-tests/tools/links/decoder.h"

namespace conclave::links {

inline constexpr std::string_view kWatchMethod = "/etcdserverpb.Watch/Watch";

// Returns true if the method's responses form a stream.
bool HasResponseStream(std::string_view method);

// Returns nothing for a message that is no request, such as the cancellation of a watch.
std::optional<Call> CallOfRequest(std::string_view method, const std::string& message);

// Returns true if this message of a Watch stream answers a create request.
bool IsWatchCreated(const std::string& message);

// Sets the outcome of a call that writes from its successful response.
void SetOutcome(std::string_view method, const std::string& message, Call* call);

}  // namespace conclave::links
