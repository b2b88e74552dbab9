// The first frame of a connection, which opens or resumes a session.
//
// Both are log entries that this member applies before it replies. So a client never sees an older
// state than on its last connection, and the writes of that connection no longer take effect.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "server/zookeeper/context.h"

namespace conclave::server::zookeeper {

struct ConnectRequest {
  int64_t seen_zxid = 0;
  int32_t timeout_ms = 0;
  int64_t session = 0;  // 0 asks for a new one
  std::string password = {};
  bool has_read_only = false;  // old clients lack the last field, and expect none in the reply
};

// Returns nullopt if the frame is too short.
std::optional<ConnectRequest> ParseConnect(std::string_view frame);

// The default value stands for a session that has expired.
struct Session {
  int64_t id = 0;
  int64_t connection = 0;  // see tree::SessionRecord
  int32_t timeout_ms = 0;
  std::string password = std::string(16, '\0');
  Instant renewed = {};  // the start of a confirmed renewal
};

std::string EncodeConnectReply(const ConnectRequest& request, const Session& session);

// Calls `done` with the session. NotFound means that it has expired, or that the password is wrong.
// After any other error the client should try another member. Stops without calling `done` once
// `wanted` returns false.
void OpenSession(const Context& context, ConnectRequest request, std::function<bool()> wanted,
                 absl::AnyInvocable<void(absl::StatusOr<Session>)> done);

}  // namespace conclave::server::zookeeper
