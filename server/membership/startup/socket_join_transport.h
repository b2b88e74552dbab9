// The JoinTransport of the real server. It resolves a name again for every call, and connects to
// each of its addresses as a joining member. On the main event loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/net/event_loop.h"
#include "base/net/transport_security.h"
#include "base/posix_executor.h"
#include "raft/transport/tcp/guest_call.h"
#include "server/config/config.h"
#include "server/membership/join_transport.h"

namespace conclave::server {

class SocketJoinTransport : public JoinTransport {
 public:
  // Of a name with both IPv4 and IPv6 addresses, only the kind on which this node listens is
  // called. All pointers must outlive the transport.
  SocketJoinTransport(EventLoop* loop, TransportSecurity* security, const ServerConfig& config,
                      PeerMethod method = PeerMethod::kJoin)
      : loop_(loop),
        security_(security),
        method_(method),
        election_timeout_(Milliseconds(config.election_timeout_ms)),
        ipv6_(config.listen_peer_urls.front().host.find(':') != std::string::npos) {}
  // Drops the calls in progress. Blocks until the name lookups in progress have returned.
  ~SocketJoinTransport() override;
  SocketJoinTransport(const SocketJoinTransport&) = delete;
  SocketJoinTransport& operator=(const SocketJoinTransport&) = delete;

  void Ask(const std::string& url, const std::string& request, Done done) override;

 private:
  // The calls to the addresses of one URL.
  struct Exchange {
    PosixExecutor* resolver = nullptr;
    std::string request;
    Done done;
    std::unique_ptr<TransportSecurity> security = {};  // of a name with several addresses
    std::vector<Reply> replies = {};
    std::vector<bool> answered = {};
    std::vector<std::unique_ptr<GuestCall>> calls = {};
    TimerId timer = 0;
  };

  void Call(uint64_t number, const std::string& url,
            const absl::StatusOr<std::vector<std::string>>& addresses);
  void OnAnswer(uint64_t number, size_t index, absl::StatusOr<std::string> response);
  void FinishAt(uint64_t number, Instant when);

  EventLoop* const loop_;
  TransportSecurity* const security_;
  const PeerMethod method_;
  const Duration election_timeout_;
  const bool ipv6_;
  // A thread for each concurrent exchange, so that a slow name does not delay the others.
  std::vector<std::unique_ptr<PosixExecutor>> resolvers_;
  std::vector<PosixExecutor*> idle_resolvers_;
  std::map<uint64_t, Exchange> exchanges_;
  uint64_t last_exchange_ = 0;
  const std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace conclave::server
