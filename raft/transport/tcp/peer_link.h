// This member's own connection to one other: dials its addresses in turn until one answers as the
// right member, dials again whenever the connection is lost, and carries what this member sends -
// raft messages and calls - for as long as it is open. Owned by PeerNetwork, on the loop's lane.
// What cannot be sent is dropped and counted, never kept for later.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/net/address.h"
#include "base/net/connector.h"
#include "base/random.h"
#include "raft/core/message.h"
#include "raft/transport/tcp/handshake.h"
#include "raft/transport/tcp/peer_options.h"
#include "raft/transport/tcp/peer_stream.h"

namespace conclave::server {

// None of these may destroy the link; all may stop it.
class PeerLinkOwner {
 public:
  virtual ~PeerLinkOwner() = default;
  // An address has accepted the TCP connection. The handshakes may still fail.
  virtual void OnReached() {}
  // Messages and calls can be sent from now on.
  virtual void OnLinkOpen(raft::NodeId /*peer*/) {}
  // The peer says that this member was removed from the cluster.
  virtual void OnRemoved(raft::NodeId /*peer*/) {}
  // An open link was lost, or no address answered. Once until it is open again.
  virtual void OnLinkDown(raft::NodeId peer, bool was_open) = 0;
  // Messages to the peer are being dropped because its queue is full. Once until the queue has
  // emptied by half.
  virtual void OnLinkOverflow(raft::NodeId peer) = 0;
  // The message was not handed to the connection, and never will be.
  virtual void OnNotSent(const raft::Message& /*message*/) {}
  virtual void OnAnswer(raft::NodeId peer, AnswerFrame answer) = 0;
  // The peer has sent messages or a call on this connection, because its own is congested. An
  // error closes the connection.
  virtual absl::Status OnUrgentFrame(raft::NodeId /*peer*/, const PeerFrame& /*frame*/) {
    return absl::DataLossError("unexpected frame: a joining member takes only responses");
  }
};

struct PeerLinkCounters {
  uint64_t messages_sent = 0;     // handed to the connection
  uint64_t messages_dropped = 0;  // not connected, queue full or too large
  uint64_t bytes_sent = 0;
  uint64_t bytes_received = 0;   // handshakes, answers and pongs
  uint64_t protocol_errors = 0;  // connections ended because what came back made no sense
};

class PeerLink : private PeerStreamOwner {
 public:
  // Begins to dial on the loop's next turn. A `peer` without an id makes it a guest's: any member
  // that answers at the addresses is the right one.
  PeerLink(const PeerContext* context, PeerLinkOwner* owner, PeerAddress peer, Random random);
  ~PeerLink() override;
  PeerLink(const PeerLink&) = delete;
  PeerLink& operator=(const PeerLink&) = delete;

  raft::NodeId peer() const { return peer_.id; }
  bool open() const { return open_; }
  // Open, and nothing says that the other end may have given it up already: what is sent over such
  // a connection is lost without a word.
  bool sound() const { return open_ && !stream_->quiet() && stream_->answered() >= doubted_at_; }
  // See PeerStream::congested.
  bool congested() const { return open_ && stream_->congested(); }
  // Returns how long the next ping after the latest answered one has been due. A new connection
  // does not reset this. Returns zero before the first pong.
  Duration PingWait() const;
  // Since when it is open. Requires open().
  Instant open_since() const { return open_since_; }

  // Dials these from now on. An open connection stays.
  void SetUrls(std::vector<std::string> urls);
  // The peer itself says that it listens there. It may have moved while this member was down, and
  // then nobody else may be left to say so. It may also be wrong: its URLs are tried after the
  // others, until it says something else.
  void SetSaidUrls(std::vector<std::string> urls);
  // Closes an open connection with all that is queued, and dials again.
  void Reconnect();
  // This process stood still, so that the peer may have taken it for dead: the connection is not
  // sound before the peer has answered a ping.
  void Doubt();
  // The peer is known to be up: ends a pause between attempts.
  void DialSoon();
  // Sends those of `messages` that go to this peer, in order, and returns how many those were,
  // dropped ones included. Proposals only over a sound connection.
  size_t Send(const std::vector<raft::Message>& messages);
  // Whether a call may be sent. Requires open().
  bool HasRoom() const;
  // Requires open().
  void SendCall(const CallFrame& call);
  void Tick();
  // See Connection::Poll. Requires open().
  void Poll() { stream_->Poll(); }
  // Ends the connection and every attempt, without a call to the owner, for good.
  void Stop();

  PeerLinkCounters counters() const;
  Instant last_received() const { return stream_ ? stream_->last_received() : last_received_; }

 private:
  absl::StatusOr<size_t> OnHandshakeBytes(std::string_view input) override;
  absl::Status OnFrame(const PeerFrame& frame) override;
  void OnPong(Instant sent) override;
  void OnStreamClosed(const absl::Status& why) override;

  // What this member says of itself.
  Hello OwnHello() const;
  void DialAtAll();
  std::string PeerName() const;

  // One round tries every address of every URL once; then comes a pause.
  void StartRound();
  void TryNext();
  void ResolveNextUrl();
  void OnResolved(absl::StatusOr<std::vector<SocketAddress>> addresses);
  void OnConnected(absl::StatusOr<ScopedFd> socket);
  void OnSecured(TransportSecurity::Secured socket);
  void Introduce(std::unique_ptr<ByteStream> socket);
  // Applies to the TLS handshake, and again to the hello, whose verdict waits for the peer's TLS.
  Duration HandshakeLimit() const;
  void RaiseHandshakeLimit();
  void AttemptFailed(std::string_view why);
  void RoundFailed();
  void ReportDown(bool was_open);
  void PauseAndRedial(Duration pause);
  Duration NextPause();

  bool Admits(const raft::Message& message, size_t unsent_bytes);
  // Returns true if `message` repeats the latest entries, and those may still be queued.
  bool RepeatsQueuedEntries(const raft::Message& message);
  void DropStream();
  void CancelTimer();
  void LogOnce(const std::string& line);

  const PeerContext* const context_;
  PeerLinkOwner* const owner_;
  PeerAddress peer_;
  Random random_;

  std::vector<std::string> said_urls_;
  std::vector<std::string> urls_;  // peer_'s, then those that only the peer itself has said
  size_t url_next_ = 0;            // of urls_
  size_t urls_untried_ = 0;        // in this round
  std::deque<SocketAddress> addresses_;
  std::optional<std::string> tls_host_;  // whom they belong to, if they are dialled with TLS
  bool resolving_ = false;
  std::unique_ptr<Connector> connector_;
  std::unique_ptr<SecureDial> handshake_;  // of TLS, after the connector's work
  std::unique_ptr<PeerStream> stream_;     // from connected to lost
  bool open_ = false;                      // the handshake is done
  Instant open_since_;
  Instant doubted_at_;               // the epoch if it was not, since it is open
  TimerId timer_ = 0;                // of the pause, or of the handshake
  std::optional<Instant> answered_;  // when the latest answered ping was sent
  bool pausing_ = false;
  int rounds_failed_ = 0;  // in a row
  int doublings_ = 0;      // of the handshake limit, since the link was last open
  bool reported_down_ = false;
  bool refused_ = false;  // by a member, in this round: it will not change its mind soon
  bool stopped_ = false;
  bool overflowing_ = false;
  struct SentEntries {
    raft::Term term;
    raft::LogIndex prev_index;
    Instant after_ping;
  };
  std::optional<SentEntries> latest_entries_;  // on this connection
  std::string logged_;                         // the last failure in the log, which is not repeated

  PeerLinkCounters counters_;  // without the bytes of the stream that lives
  Instant last_received_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // on the lane only
};

}  // namespace conclave::server
