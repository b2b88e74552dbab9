// The sockets of a load generator, whatever protocol they carry: connecting, reconnecting, batched
// reads and writes, and waiting for all of them on one thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "client/transport/endpoint.h"
#include "jepsen-style-tests/tools/bench/load/tls_socket.h"

namespace conclave::client {

// A connection that its loop reopens after each loss. A subclass supplies the protocol.
class LoadConnection {
 public:
  using Instant = std::chrono::steady_clock::time_point;

  // `endpoint` has a form of client/transport/endpoint.h, and is resolved at each connect. `tls`
  // may be nullptr, and does not apply to http:// and unix: endpoints.
  LoadConnection(std::string endpoint, std::shared_ptr<ssl_ctx_st> tls);
  virtual ~LoadConnection();
  LoadConnection(const LoadConnection&) = delete;
  LoadConnection& operator=(const LoadConnection&) = delete;

 protected:
  enum class State : std::uint8_t { kDown, kConnecting, kUp };

  const std::string& endpoint() const { return endpoint_; }
  // Returns the value for HTTP's :authority.
  std::string authority() const {
    return address_.path.empty() ? address_.HostAndPort() : "localhost";
  }
  State state() const { return state_; }
  // Closes the socket and calls OnLost. The connection must not be down.
  void Drop(const absl::Status& why);
  // Drops the connection with Unavailable, and the TLS cause if there is one.
  void DropAsLost();

 private:
  friend class ConnectionLoop;

  // Starts the protocol for a new socket.
  virtual void OnConnecting() = 0;
  // Consumes bytes from the server. Returns false to drop the connection.
  virtual bool Receive(std::string_view bytes) = 0;
  // Moves the bytes to send, preferably at most `limit`, into the empty `out`.
  virtual void Fill(std::string* out, std::size_t limit) = 0;
  // Fails the open calls.
  virtual void OnLost(const absl::Status& why) = 0;
  // Runs once in each turn, after the writes. Returns the latest time for the next turn.
  virtual Instant AfterWrites() = 0;

  void Connect(int epoll, std::uint32_t number);
  // Handles the events that epoll has reported.
  void OnReady(std::uint32_t events);
  bool Read();
  // Sends all output in as few writes as the socket accepts.
  bool Write();
  void WatchWritable(bool on);

  const std::string endpoint_;
  const core::Endpoint address_;  // empty if the endpoint is malformed
  const std::shared_ptr<ssl_ctx_st> tls_;
  State state_ = State::kDown;
  int socket_ = -1;
  std::optional<TlsSocket> bytes_;  // of socket_
  int epoll_ = -1;
  std::uint32_t number_ = 0;
  bool watches_writable_ = false;
  Instant connect_at_{};
  std::string unsent_;  // bytes that the socket did not take
  std::size_t unsent_from_ = 0;
};

// The connections of one thread. A subclass adds those of its protocol.
class ConnectionLoop {
 public:
  ConnectionLoop(const ConnectionLoop&) = delete;
  ConnectionLoop& operator=(const ConnectionLoop&) = delete;

  std::size_t size() const { return connections_.size(); }

  // Sends what calls have added, waits at most `wait` for input, and delivers it.
  void Turn(std::chrono::nanoseconds wait);

 protected:
  ConnectionLoop();
  ~ConnectionLoop();

  // Adds a connection and begins to connect it.
  void Add(std::unique_ptr<LoadConnection> connection);
  LoadConnection& at(std::size_t number) { return *connections_[number]; }

 private:
  // Connects and sends. Returns the latest time for the next turn.
  LoadConnection::Instant Prepare();

  int epoll_;
  std::vector<std::unique_ptr<LoadConnection>> connections_;
};

}  // namespace conclave::client
