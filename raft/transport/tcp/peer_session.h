// A connection that another member dialled: learns who it is, agrees or refuses with a reason, then
// receives that member's raft messages and calls and sends back answers. Owned by PeerNetwork, on
// the loop's lane. A message that claims to come from anybody but the member that shook hands, or
// to go elsewhere than here, is dropped and counted. A guest, who is no member yet, may only ask,
// one question at a time, and must be gone when the time for a handshake is over.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/net/byte_stream.h"
#include "raft/core/message.h"
#include "raft/transport/tcp/handshake.h"
#include "raft/transport/tcp/peer_options.h"
#include "raft/transport/tcp/peer_stream.h"

namespace conclave::server {

class PeerSession;

// None of these may destroy the session but OnSessionClosed; all may close it.
class PeerSessionOwner {
 public:
  virtual ~PeerSessionOwner() = default;
  // The owner responds with session->FinishHandshake, now or later.
  virtual void OnHello(PeerSession* session, const Hello& hello) = 0;
  // The handshake of a member is done: session->peer() is who it says.
  virtual void OnSessionOpened(PeerSession* session) = 0;
  // All messages of one read, in order.
  virtual void OnMessages(PeerSession* session, std::vector<raft::Message>& messages) = 0;
  virtual void OnCall(PeerSession* session, const CallFrame& call) = 0;
  // Reports the response to the ping that was sent at `sent`.
  virtual void OnPong(PeerSession* session, Instant sent) = 0;
  // Refused: why not, in words. Called before OnSessionClosed.
  virtual void OnRefused(const std::string& line) = 0;
  // The last call, not made after Close. session->peer() is kNoNode if there was no handshake, or
  // that of a guest.
  virtual void OnSessionClosed(PeerSession* session, const absl::Status& why) = 0;
};

class PeerSession : private PeerStreamOwner {
 public:
  // Takes an accepted socket, plain or TLS; `number` names the session within one run of the
  // process.
  PeerSession(const PeerContext* context, PeerSessionOwner* owner, uint64_t number,
              std::unique_ptr<ByteStream> socket);
  ~PeerSession() override;
  PeerSession(const PeerSession&) = delete;
  PeerSession& operator=(const PeerSession&) = delete;

  uint64_t number() const { return number_; }
  bool open() const { return open_; }
  // Who dialled; kNoNode before the handshake, still known after the end.
  raft::NodeId peer() const { return peer_; }
  // Where it listens, as it has said.
  const std::vector<std::string>& urls() const { return urls_; }
  bool refused() const { return refused_; }
  bool guest() const { return guest_; }

  // Sends the verdict, and opens or closes the session accordingly.
  void FinishHandshake(const Hello& hello, const Verdict& verdict);
  // Dropped if the session is closed; closes it if the peer does not read its answers.
  void SendAnswer(uint64_t call, const absl::StatusOr<std::string>& answer);
  // Returns true if this connection can carry what must not wait on the congested outgoing one.
  bool TakesUrgentFrames() const;
  // These require TakesUrgentFrames. The first sends the messages to this peer that confirm the
  // leader, and ignores the others.
  void SendUrgentMessages(const std::vector<raft::Message>& messages);
  void SendUrgentCall(const CallFrame& call);
  // Handles a frame that the peer has sent on the other connection as if it had come on this one.
  absl::Status OnUrgentFrame(const PeerFrame& frame);
  // Pings the peer. The pong waits behind the peer's messages, so it measures their delay. The ping
  // also shows the peer that this end is alive while the peer's own pings are queued.
  void Tick() { stream_.Tick(); }
  // See PeerStream::in_large_frame.
  bool in_large_frame() const { return stream_.in_large_frame(); }
  // See Connection::Poll.
  void Poll() { stream_.Poll(); }
  // Ends the connection without a call to the owner.
  void Close();

  uint64_t bytes_received() const { return stream_.bytes_received(); }
  uint64_t bytes_sent() const { return stream_.bytes_sent(); }
  uint64_t messages_spoofed() const { return messages_spoofed_; }
  Instant last_received() const { return stream_.last_received(); }

 private:
  absl::StatusOr<size_t> OnHandshakeBytes(std::string_view input) override;
  absl::Status OnFrame(const PeerFrame& frame) override;
  void OnReadDone() override;
  void OnPong(Instant sent) override { owner_->OnPong(this, sent); }
  void OnStreamClosed(const absl::Status& why) override;

  void CancelTimer();

  const PeerContext* const context_;
  PeerSessionOwner* const owner_;
  const uint64_t number_;
  PeerStream stream_;
  TimerId handshake_timer_ = 0;
  bool hello_received_ = false;
  bool open_ = false;
  bool refused_ = false;
  bool guest_ = false;
  bool guest_waits_ = false;  // for the answer to its question
  raft::NodeId peer_;
  std::vector<std::string> urls_;
  std::vector<raft::Message> messages_;  // of the read under way; kept for its capacity
  uint64_t messages_spoofed_ = 0;
};

}  // namespace conclave::server
