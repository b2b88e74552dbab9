// Does the work of a ZooKeeper client library: it keeps a session, reconnects to a random member,
// and restores its watches with setWatches. After an expiry or a close it opens a new session. One
// thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "base/random.h"
#include "jepsen-style-tests/workload/zookeeper/link.h"

namespace conclave::sim::zk {

class Client {
 public:
  struct Options {
    End client = 0;
    // Each session has a random timeout between these.
    Duration timeout_min{};
    Duration timeout_max{};
    // Gets every frame. `request` is null for a notification.
    std::function<void(const Request* request, const Frame& frame)> received;
  };

  // Starts to connect. `site` and `history` must outlive the client.
  Client(Site* site, checker::zk::History* history, Options options, Random random);
  ~Client();
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  bool connected() const { return link_ != nullptr && link_->connected(); }
  size_t unanswered() const { return connected() ? link_->unanswered() : 0; }
  bool has_watches() const { return !watches_.empty(); }
  // Returns the position of the member of the latest connection.
  size_t member() const { return member_; }
  Duration timeout() const { return Milliseconds(ticket_.timeout_ms); }

  // Sends a request, or drops it if the client is not connected. Never retries.
  void Send(Request request);
  // Closes the connection, and sends nothing until it reconnects after `silence`.
  void Reconnect(Duration silence);
  // Neither pings nor reconnects for `duration`, but keeps the connection open and reads from it.
  // Requires connected().
  void Hang(Duration duration);
  // Resumes the session on a new connection at once. The old one stays open and keeps sending
  // requests from `next` for a moment, as if the network had delayed them. Requires connected().
  void MoveWhileSending(const std::function<Request()>& next);

 private:
  void Connect();
  void ConnectAfterPause();
  void ForgetSession();
  void OnHandshake(const Ticket& granted);
  void OnNotification(const Frame& frame);
  void OnReply(const Request& request, const Frame& reply);

  Site& site_;
  checker::zk::History& history_;
  const Options options_;
  Random random_;
  Ticket ticket_;
  int64_t seen_zxid_ = 0;
  std::set<std::pair<int32_t, std::string>> watches_;  // a WatchKind and a path
  std::unique_ptr<Link> link_;
  std::unique_ptr<Link> old_link_;
  size_t member_ = 0;
  int64_t hung_until_ns_ = 0;
  uint64_t failures_ = 0;  // connections that closed since the last successful handshake
  EventId timer_ = 0;
};

}  // namespace conclave::sim::zk
