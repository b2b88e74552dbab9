// A TCP connection to a member's ZooKeeper listener, in the form of a bidirectional call: each
// message is one frame without its length. There is no TLS. On the lane.
#pragma once

#include <netinet/in.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "base/executor.h"
#include "jepsen-style-tests/checker/verdict.h"
#include "jepsen-style-tests/simulator/world/site.h"

namespace conclave::chaos {

// Returns nullopt unless the text is an IPv4 address and a port, such as "127.0.0.1:2181".
std::optional<sockaddr_in> ParseZooKeeperEndpoint(std::string_view text);

// For the rate limit and the statistics. The handshake counts as a request.
struct RequestEvents {
  std::function<void()> sent;
  // Gets kOk for a reply, whatever its error code, and kInfo if the connection ended before it.
  std::function<void(checker::Outcome outcome, int64_t took_ns)> ended;
};

// Starts to connect. The call must be cancelled, or have ended, before `lane` is destroyed.
std::shared_ptr<sim::OpenCall> BeginZooKeeperCall(const sockaddr_in& address, Executor* lane,
                                                  sim::CallEvents events, RequestEvents requests);

}  // namespace conclave::chaos
