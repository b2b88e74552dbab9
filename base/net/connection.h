// A stream socket, TCP or Unix, plain or TLS, that never blocks: input goes to a handler in large
// reads, output is gathered and leaves in one write at the end of the loop's turn. HTTP/2, HTTP/1
// and the peer protocol all sit on this class. On its loop's lane. Its owner may destroy it at any
// time, also from within the handler's callbacks; that closes the socket at once and nothing is
// called any more.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "base/net/address.h"
#include "base/net/byte_stream.h"
#include "base/net/event_loop.h"
#include "base/posix_scoped_fd.h"
#include "base/time.h"

namespace conclave::server {

class ConnectionHandler {
 public:
  virtual ~ConnectionHandler() = default;
  // What was read, in order; valid during the call only.
  virtual void OnBytes(std::string_view bytes) = 0;
  // The output is down to the low mark after Writable() was false.
  virtual void OnDrained() {}
  // The peer has sent its last byte, and may still read. False ends the connection; after true it
  // stays until the handler has it closed.
  virtual bool OnInputEnd() { return false; }
  // The connection is over: OK if the peer closed it or CloseAfterFlush is done, else Unavailable
  // in the system's words. The last call. Never made from within a call to the connection.
  virtual void OnClosed(const absl::Status& why) = 0;
};

using ReadPortion = absl::AnyInvocable<size_t() const>;

struct ConnectionOptions {
  // Writable() turns false at the high mark and true again, with OnDrained, at the low one. Bytes
  // of output.
  size_t output_high_mark = 256 << 10;
  size_t output_low_mark = 128 << 10;
  // Writing beyond this closes the connection: its writer does not heed Writable(), or its peer has
  // stopped reading.
  size_t output_bytes_max = 64 << 20;
  // After a burst of output, a larger buffer is freed.
  size_t idle_output_capacity = 512 << 10;
  // How many bytes of input one turn takes, asked each time; null: all that the loop's buffer
  // holds. Must outlive the connection.
  const ReadPortion* read_portion = nullptr;
};

class Connection : private IoHandler, private TurnEndListener {
 public:
  // Takes a connected, nonblocking socket (from Listener or Connector). `handler` must outlive the
  // connection and is called from the next turn on. Sets TCP_NODELAY: we gather writes ourselves.
  Connection(EventLoop* loop, ScopedFd fd, ConnectionHandler* handler,
             ConnectionOptions options = {});
  // The same over any stream whose socket is all that.
  Connection(EventLoop* loop, std::unique_ptr<ByteStream> stream, ConnectionHandler* handler,
             ConnectionOptions options = {});
  ~Connection() override;

  // Adds to the output. Ignored once closing.
  void Write(std::string_view bytes);
  // Adds `bytes` to the output like Write, and leaves it empty. Takes its buffer instead of
  // copying if nothing is queued.
  void WriteAndClear(std::string& bytes);
  // With TLS, makes later output begin in a new record.
  void EndRecord();
  // Output not yet taken by the kernel, in bytes.
  size_t queued_bytes() const { return output_.size() - sent_; }
  bool Writable() const { return queued_bytes() < options_.output_high_mark; }

  // Leaves input in the kernel, which makes the peer wait. Nothing is delivered until
  // ResumeReading.
  void PauseReading();
  void ResumeReading();
  // Stops or resumes reading, independently of PauseReading.
  void SetWaitingForMemory(bool waits);
  // Limits each read to the current value of `limit`, which must outlive the connection. nullptr
  // removes the limit.
  void SetReadLimit(const std::atomic<size_t>* limit) { read_limit_ = limit; }
  // Reads and writes once, for a caller that blocks the loop. Calls the handler as a turn of the
  // loop does, and overwrites the loop's read buffer. Does nothing during a call of the handler.
  void Poll();
  // Returns true if the connection is reading and the kernel has input for it.
  bool HasUnreadInput() const;

  // Enables TCP keepalive, so that an idle connection fails two minutes after its peer vanishes.
  void KeepAlive();

  // Delivers nothing more, sends what is queued, tells the peer and waits for its end so that no
  // reset overtakes the last bytes (RFC 9112 section 9.6), then OnClosed(OK). After `limit` it
  // closes whatever is left.
  void CloseAfterFlush(Duration limit);
  bool closing() const { return closing_; }

  EventLoop* loop() const { return loop_; }

  // Who the peer is by its certificate, which was verified; nullptr if it has shown none, and once
  // the connection is over.
  const PeerCertificate* peer_certificate() const {
    return stream_ != nullptr ? stream_->peer_certificate() : nullptr;
  }

  // std::nullopt over a path, and once the peer or the connection has gone.
  std::optional<SocketAddress> remote_address() const {
    return stream_ != nullptr ? RemoteAddressOf(stream_->fd()) : std::nullopt;
  }

  uint64_t bytes_received() const { return bytes_received_; }
  uint64_t bytes_sent() const { return bytes_sent_; }

 private:
  void OnReady(IoEvents events) override;
  void OnTurnEnd() override;
  bool HoldsMuchMemory() const override { return queued_bytes() >= 8 << 10; }

  // Each may end with the connection destroyed, and then returns false.
  bool ReadOnce();
  bool EndInput();
  bool Flush();
  bool Fail(const absl::Status& why);

  template <typename Callback>
  bool Notify(Callback callback);

  // Returns false, and closes the connection if it would overflow, unless `bytes` more may queue.
  bool AdmitOutput(size_t bytes);
  void OnQueued();

  bool WantsInput() const {
    return ((reading_ && !waits_for_memory_) || closing_) && !input_ended_;
  }
  size_t PortionToRead() const;
  void UpdateWatch();
  void CloseSocket();

  EventLoop* const loop_;
  std::unique_ptr<ByteStream> stream_;  // nullptr once closed
  ConnectionHandler* const handler_;
  const ConnectionOptions options_;
  const std::atomic<size_t>* read_limit_ = nullptr;

  std::string output_;
  size_t sent_ = 0;               // of output_, taken by the kernel
  bool above_high_mark_ = false;  // OnDrained is owed
  bool reading_ = true;
  bool waits_for_memory_ = false;
  bool blocked_ = false;     // the kernel took less than all: wait until it can take more
  bool overflowed_ = false;  // output_bytes_max was exceeded: fail at the end of the turn
  bool closing_ = false;
  bool input_ended_ = false;
  bool output_shut_ = false;
  bool watch_readable_ = true;  // what the loop was told last
  bool watch_writable_ = false;
  TimerId close_timer_ = 0;
  Instant emptied_;  // when the output was last sent completely
  uint64_t bytes_received_ = 0;
  uint64_t bytes_sent_ = 0;
  bool* destroyed_ = nullptr;  // set by the destructor for the callback under way
};

}  // namespace conclave::server
