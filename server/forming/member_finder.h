// Finds members that have restarted at other addresses. A member that moves alone dials the others
// and tells them its address. If all move at once, only --join leads to them. On the main loop.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "raft/base/types.h"
#include "server/config/config.h"
#include "server/forming/socket_join_transport.h"
#include "server/net/event_loop.h"
#include "server/net/transport_security.h"

namespace conclave::server {

class MemberFinder {
 public:
  struct Parts {
    uint64_t cluster_id;
    // Returns true while the addresses of --join are to be asked.
    std::function<bool()> is_needed;
    // Reports that AddFoundUrls has a new result.
    std::function<void()> changed;
  };

  // `loop` and `security` must outlive the finder.
  MemberFinder(const ServerConfig& config, EventLoop* loop, TransportSecurity* security,
               Parts parts);
  ~MemberFinder() { loop_->CancelTimer(timer_); }
  MemberFinder(const MemberFinder&) = delete;
  MemberFinder& operator=(const MemberFinder&) = delete;

  // Appends to the peer URLs of each member those that it has reported itself.
  void AddFoundUrls(std::map<raft::NodeId, std::vector<std::string>>& urls) const;

 private:
  void AskLater();
  void OnReply(const JoinTransport::Reply& reply);

  const std::vector<std::string> join_urls_;
  const std::string token_;
  EventLoop* const loop_;
  const Parts parts_;
  std::map<raft::NodeId, std::vector<std::string>> found_;
  size_t pending_ = 0;
  TimerId timer_ = 0;
  SocketJoinTransport transport_;
};

}  // namespace conclave::server
