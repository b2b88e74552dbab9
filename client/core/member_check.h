// Checks an address from the member list before the client uses it. Seen from the client's network,
// the address may belong to another cluster, where a second leader could be elected. Lane only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "base/executor.h"
#include "client/transport/transport.h"

namespace conclave::core {

inline constexpr char kMemberListMethod[] = "/etcdserverpb.Cluster/MemberList";

// One attempt of a unary call, which has no effect on the client's choice of a member.
class SingleAttempt {
 public:
  using Done = std::function<void(const absl::StatusOr<std::string>&)>;

  // The connection must outlive this object. `done` may destroy both.
  SingleAttempt(Connection& connection, CallStart start, Done done);
  SingleAttempt(const SingleAttempt&) = delete;
  SingleAttempt& operator=(const SingleAttempt&) = delete;

 private:
  std::string response_;
  std::unique_ptr<TransportCall> call_;
};

struct MemberCheck {
  uint64_t cluster_id = 0;
  bool has_credentials = false;  // the client sends a password or a token
};

// Works as Transport::Connect, but the connection is up only after the server has reported the
// expected cluster ID. Sends no password or token.
std::unique_ptr<Connection> ConnectChecked(Transport& transport, Executor* lane,
                                           const std::string& endpoint, MemberCheck check,
                                           Transport::Told told);

}  // namespace conclave::core
