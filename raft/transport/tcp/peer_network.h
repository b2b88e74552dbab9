// The network between members: raft::Transport and PeerCalls over TCP. Each member dials every
// other and sends on the connection it dialled (PeerLink); what others send arrives on the
// connections they dialled (PeerSession). Frames, handshake and pings are in peer-protocol.md.
// On one lane, the loop's, which must be its owner's as well. Only CallPeerAndWait blocks, and
// nothing queues without a bound: what does not fit or has no connection is dropped and counted.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/net/event_loop.h"
#include "base/net/listener.h"
#include "base/random.h"
#include "raft/transport/link_monitor.h"
#include "raft/transport/peer_calls.h"
#include "raft/transport/tcp/call_table.h"
#include "raft/transport/tcp/peer_link.h"
#include "raft/transport/tcp/peer_options.h"
#include "raft/transport/tcp/peer_session.h"
#include "raft/transport/transport.h"

namespace conclave::server {

// About one peer since it was added, for metrics and health.
struct PeerStats {
  raft::NodeId peer;
  bool connected = false;   // this member can send to it
  Instant connected_since;  // if connected
  Instant last_received;    // anything, a pong included, on either connection; the epoch if never
  uint64_t bytes_sent = 0;
  uint64_t bytes_received = 0;
  uint64_t messages_sent = 0;
  uint64_t messages_dropped = 0;  // not connected, queue full or too large
  uint64_t messages_spoofed = 0;  // received under another member's id or for another member
  uint64_t disconnects = 0;       // of connections that were open, both kinds
};

struct PeerNetworkCounters {
  uint64_t connections_refused = 0;  // by this member's handshake, or for being too many
  uint64_t protocol_errors = 0;      // connections ended because their bytes made no sense
  uint64_t messages_unknown = 0;     // to send to somebody who is no peer
};

class PeerNetwork : public raft::Transport,
                    public PeerCalls,
                    private PeerLinkOwner,
                    private PeerSessionOwner {
 public:
  // Listens and begins to dial. `background` may block; it resolves host names, and is not used for
  // IP addresses and localhost. Both must outlive the network, and the loop whatever `background`
  // still has to do. May block for names in listen_urls. InvalidArgument for a bad listen URL,
  // Unavailable if an address cannot be listened on.
  static absl::StatusOr<std::unique_ptr<PeerNetwork>> Start(EventLoop* loop, Executor* background,
                                                            PeerNetworkOptions options);
  // Not from within a callback. Calls that wait are forgotten.
  ~PeerNetwork() override;
  PeerNetwork(const PeerNetwork&) = delete;
  PeerNetwork& operator=(const PeerNetwork&) = delete;

  // raft::Transport. `unreachable` is told once per loss, always from a task of its own: when
  // either connection with the peer ends (its process has died, most likely), when no address
  // answers, and when its queue overflows.
  void SetReceiver(Receiver receiver) override { receiver_ = std::move(receiver); }
  void Send(std::vector<raft::Message> messages) override;
  void Refuse(raft::NodeId peer, std::string_view why) override;

  // PeerCalls. Of ErrorValues, too_many_requests if too many calls wait, and request_too_large if
  // the request does not fit a frame.
  void SetHandler(PeerMethod method, Handler handler) override;
  void SetLinkObserver(LinkObserver observer) override { link_observer_ = std::move(observer); }
  std::optional<Instant> ConnectedSince(raft::NodeId peer) const override;
  void CallPeer(raft::NodeId peer, PeerMethod method, std::string request, Duration timeout,
                Answer answer) override;
  absl::StatusOr<std::string> CallPeerAndWait(raft::NodeId peer, PeerMethod method,
                                              const std::string& request,
                                              Duration timeout) override;

  // The peers are these from now on: dials new ones, ends the connections of those that are no
  // longer listed an election timeout later (what they have to hand over, and answers that are due,
  // still get through), and leaves the rest open though they may be dialled elsewhere the next
  // time. This member's own entry is what it tells strangers of where it listens.
  //
  // A member that is not listed may still connect, unless it was removed, and is then a peer like
  // any other until it is removed or has been without a connection for `stranger_stay`: it has
  // joined in a part of the log that is not here yet, and may be the very one that could bring it.
  void SetPeers(std::vector<PeerAddress> peers);
  // One of them: adds it or changes where it is dialled.
  void SetPeer(PeerAddress peer);
  // Ends its connections.
  void RemovePeer(raft::NodeId id);

  // One per listen URL, as bound.
  std::vector<SocketAddress> listen_addresses() const;
  // By id, ascending.
  std::vector<PeerStats> stats() const;
  PeerNetworkCounters counters() const;

 private:
  struct Peer {
    std::unique_ptr<PeerLink> link;
    PeerSession* session = nullptr;  // the latest that is open; of sessions_
    bool stranger = false;           // in no list yet
    Instant connected;               // the last time that a tick found it so; of a stranger
    TimerId leave_timer = 0;         // set once it is no longer listed
    PeerStats ended;  // sums of the sessions that are over, and disconnects of both kinds
  };

  PeerNetwork(EventLoop* loop, Executor* background, PeerNetworkOptions options);
  // Returns true if urgent frames must use the peer's session, because its link is congested.
  static bool BypassesLink(const Peer& peer);
  absl::Status Listen(const std::string& url);
  void Accept(std::unique_ptr<ByteStream> socket);
  Duration TickInterval() const { return options_.election_timeout / kSilentTicksMax; }
  void DoubtAfterStandstill();
  // Writes to and reads from each open connection with a member once.
  void PollConnections();

  void OnRemoved(raft::NodeId peer) override;
  void OnLinkDown(raft::NodeId peer, bool was_open) override;
  void OnLinkOverflow(raft::NodeId peer) override;
  void OnNotSent(const raft::Message& message) override;
  void OnAnswer(raft::NodeId peer, AnswerFrame answer) override;
  absl::Status OnUrgentFrame(raft::NodeId peer, const PeerFrame& frame) override;
  void OnHello(PeerSession* session, const Hello& hello) override;
  void OnSessionOpened(PeerSession* session) override;
  void OnMessages(PeerSession* session, std::vector<raft::Message>& messages) override;
  void OnCall(PeerSession* session, const CallFrame& call) override;
  void OnPong(PeerSession* session, Instant sent) override;
  void OnRefused(const std::string& line) override;
  void OnSessionClosed(PeerSession* session, const absl::Status& why) override;

  Verdict Judge(const Hello& hello);
  void SetOwnUrls(std::vector<std::string> urls);
  void LeaveLater(raft::NodeId id, Peer& peer);
  // Takes in a member that is in no list; false if there are too many, or it cannot be dialled.
  bool Befriend(const Hello& hello);
  void ForgetStrangers();
  // Adds what the session did to its peer's sums and destroys it, later: it may be what is calling.
  void Retire(PeerSession* session);
  PeerStats StatsOf(const Peer& peer) const;
  // Tells the receiver soon, once for all reports until then; with `calls_lost`, the calls to the
  // peer have failed.
  void ReportUnreachable(raft::NodeId peer, bool calls_lost);
  void TellUnreachable();
  void FailSoon(Answer answer, absl::Status why);
  void LogRefusal(const std::string& line);
  void ArmTick();
  void Tick();

  EventLoop* const loop_;
  PeerNetworkOptions options_;
  const PeerContext context_;
  Random random_;
  Receiver receiver_;
  std::map<PeerMethod, Handler> handlers_;
  CallTable calls_;
  uint64_t awaited_call_ = 0;  // during CallPeerAndWait, otherwise 0
  PeerMethod awaited_method_ = {};
  std::map<raft::NodeId, Peer> peers_;
  std::map<uint64_t, std::unique_ptr<PeerSession>> sessions_;  // by number
  uint64_t last_session_ = 0;
  std::vector<std::unique_ptr<SecureAccepts>> handshakes_;  // one for each listener with TLS
  std::vector<std::unique_ptr<Listener>> listeners_;
  bool removed_told_ = false;
  std::set<raft::NodeId> unreachable_;  // to be told
  std::set<raft::NodeId> calls_lost_;   // likewise
  TimerId tick_timer_ = 0;
  Instant ticked_;
  LinkMonitor links_;
  LinkObserver link_observer_;
  PeerNetworkCounters counters_;
  std::set<std::string> refusals_logged_;  // not repeated until refusal_log_again_
  Instant refusal_log_again_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // on the lane only
};

}  // namespace conclave::server
