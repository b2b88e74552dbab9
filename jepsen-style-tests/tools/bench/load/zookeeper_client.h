// Connections of a load generator that speak ZooKeeper's protocol. Each has one session and
// pipelines any number of requests.
//
// A lost connection fails its requests, reconnects and resumes its session. No request is retried.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "jepsen-style-tests/tools/bench/load/connection_loop.h"

namespace conclave::client {

// One request at a time. The object must stay alive and in place while it is open.
class ZooKeeperCall {
 public:
  virtual ~ZooKeeperCall() = default;

  // Receives the fields of a successful reply, which are valid during this call only.
  virtual void OnMessage(std::string_view fields) = 0;
  // Receives AlreadyExists for NodeExists, FailedPrecondition for the server's other errors,
  // Unavailable for a lost connection, and Internal if the server violated the protocol.
  virtual void OnEnd(const absl::Status& status) = 0;

  bool open() const { return open_; }
  // Skips OnMessage.
  void set_discards_messages(bool discards) { discards_messages_ = discards; }

 private:
  friend class ZooKeeperConnection;

  bool open_ = false;
  bool discards_messages_ = false;
  std::int32_t xid_ = 0;
};

class ZooKeeperConnection final : public LoadConnection {
 public:
  using LoadConnection::LoadConnection;

  // Queues a request, which is its opcode followed by its fields. Never calls back before it
  // returns: without a connection the call fails at the loop's next turn.
  void Start(ZooKeeperCall* call, std::string_view request);
  // Ends the call with `status`. The protocol cannot cancel a request and replies come in order, so
  // this drops the connection, and its other calls fail with the same status.
  void Cancel(ZooKeeperCall* call, const absl::Status& status);

 private:
  void OnConnecting() override;
  bool Receive(std::string_view bytes) override;
  void Fill(std::string* out, std::size_t limit) override;
  void OnLost(const absl::Status& why) override;
  Instant AfterWrites() override;

  // Both return false, with `failure_` set, if the connection cannot continue.
  bool OnHandshake(std::string_view frame);
  bool OnReply(std::string_view frame);
  bool Fail(absl::Status why);
  void AppendRequest(std::int32_t xid, std::string_view request);
  static void End(ZooKeeperCall* call, const absl::Status& status);

  std::int64_t session_ = 0;  // 0: none yet, or expired
  std::string password_;
  std::int64_t last_zxid_ = 0;
  std::chrono::milliseconds ping_after_{0};
  Instant ping_at_{};
  bool established_ = false;  // the server has answered this socket's handshake
  std::int32_t last_xid_ = 0;
  std::string handshake_;  // unsent
  std::string output_;     // unsent requests, held back until established_
  std::string input_;      // the beginning of a frame
  absl::Status failure_;
  std::deque<ZooKeeperCall*> calls_;     // open ones, in the order of their replies
  std::vector<ZooKeeperCall*> refused_;  // started without a connection
};

class ZooKeeperLoop : public ConnectionLoop {
 public:
  using Call = ZooKeeperCall;

  // Spreads `connections`, at least one, evenly over the endpoints (host:port). Begins to connect.
  ZooKeeperLoop(const std::vector<std::string>& endpoints, std::size_t connections,
                const LoadTls& tls = {});

  ZooKeeperConnection& connection(std::size_t number) {
    return static_cast<ZooKeeperConnection&>(at(number));
  }
};

}  // namespace conclave::client
