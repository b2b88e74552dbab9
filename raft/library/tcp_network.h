// The Network of a real node: a PeerNetwork and guest calls over TCP, optionally with TLS. Main
// event loop.
#pragma once

#include <memory>
#include <string>
#include <vector>
#include "base/net/event_loop.h"
#include "base/posix_executor.h"
#include "raft/library/host.h"
#include "raft/transport/tcp/guest_call.h"
#include "raft/transport/tcp/peer_network.h"

namespace conclave::raft::library {

class TcpNetwork : public Network {
 public:
  // `security` may be null.
  TcpNetwork(server::EventLoop* loop, const Options& options,
             std::unique_ptr<server::TransportSecurity> security);

  absl::Status Listen(server::PeerNetworkOptions options) override;
  void Ask(const std::string& address, Answered answered) override;
  void Close() override;
  void SetPeers(const Addresses& members) override;
  Transport& transport() override { return *peers_; }
  server::PeerCalls& calls() override { return *peers_; }

 private:
  std::string UrlOf(const std::string& address) const;

  server::EventLoop* const loop_;
  const std::string listen_;
  const std::unique_ptr<server::TransportSecurity> security_;
  PosixExecutor names_{"raft-names"};
  std::vector<std::unique_ptr<server::GuestCall>> guests_;
  std::unique_ptr<server::PeerNetwork> peers_;
};

}  // namespace conclave::raft::library
