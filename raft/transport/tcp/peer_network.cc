#include "raft/transport/tcp/peer_network.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <thread>
#include <utility>

#include "base/net/address.h"
#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"
#include "raft/transport/network_wait.h"
#include "raft/transport/tcp/handshake.h"

namespace conclave::server {
namespace {

// A misconfigured neighbour dials twice a second; its line is written this often.
constexpr Duration kRefusalLogPause = Seconds(30);
constexpr size_t kRefusalsRememberedMax = 64;
static_assert(kSilentTicksMax == kLinkTicksPerElectionTimeout);

}  // namespace

absl::StatusOr<std::unique_ptr<PeerNetwork>> PeerNetwork::Start(EventLoop* loop,
                                                                Executor* background,
                                                                PeerNetworkOptions options) {
  std::vector<PeerAddress> peers = std::move(options.peers);
  options.connect_timeout = NetworkWait(options.connect_timeout, options.election_timeout);
  options.handshake_timeout = NetworkWait(options.handshake_timeout, options.election_timeout);
  std::unique_ptr<PeerNetwork> network(new PeerNetwork(loop, background, std::move(options)));
  for (const std::string& url : network->options_.listen_urls) {
    if (absl::Status status = network->Listen(url); !status.ok()) return status;
  }
  network->SetPeers(std::move(peers));
  network->ArmTick();
  return network;
}

PeerNetwork::PeerNetwork(EventLoop* loop, Executor* background, PeerNetworkOptions options)
    : loop_(loop),
      options_(std::move(options)),
      context_{.loop = loop, .background = background, .options = &options_},
      random_(options_.seed),
      calls_(loop, options_.errors.timeout),
      links_(options_.election_timeout) {}

PeerNetwork::~PeerNetwork() {
  *alive_ = false;
  loop_->CancelTimer(tick_timer_);
  for (const auto& [id, peer] : peers_) loop_->CancelTimer(peer.leave_timer);
}

absl::Status PeerNetwork::Listen(const std::string& url_text) {
  absl::StatusOr<SocketUrl> url = ParseSocketUrl(url_text);
  if (!url.ok()) return url.status();
  if (url->tls && options_.security == nullptr) {
    return absl::InvalidArgumentError(fmt::format("{}: no certificate is configured", url_text));
  }
  absl::StatusOr<std::vector<SocketAddress>> addresses = Resolve(*url);
  if (!addresses.ok()) return addresses.status();
  AcceptRules rules;
  rules.reuse_port = options_.reuse_port;
  rules.exhausted = [this](const absl::Status& why) { LogRefusal(std::string(MessageOf(why))); };
  Listener::Accepted accepted = [this](ScopedFd fd) {
    Accept(std::make_unique<SocketStream>(std::move(fd)));
  };
  if (url->tls) {
    SecureAccepts* const handshakes =
        handshakes_
            .emplace_back(std::make_unique<SecureAccepts>(
                options_.security, loop_, options_.handshakes_max,
                [this](ClientSocket socket) { Accept(std::move(socket.stream)); }))
            .get();
    rules.has_room = [handshakes] { return handshakes->HasRoom(); };
    accepted = [handshakes](ScopedFd fd) { handshakes->Accept(std::move(fd), nullptr); };
  }
  absl::StatusOr<std::unique_ptr<Listener>> listener =
      Listener::Listen(loop_, addresses->front(), std::move(accepted), std::move(rules));
  if (!listener.ok()) return listener.status();
  listeners_.push_back(*std::move(listener));
  return absl::OkStatus();
}

void PeerNetwork::Accept(std::unique_ptr<ByteStream> socket) {
  const auto waiting = std::count_if(sessions_.begin(), sessions_.end(), [](const auto& entry) {
    return !entry.second->open() || entry.second->guest();
  });
  if (static_cast<size_t>(waiting) >= options_.handshakes_max) {
    ++counters_.connections_refused;
    LogRefusal("rejected peer connection: too many pending handshakes");
    return;
  }
  const uint64_t number = ++last_session_;
  sessions_.emplace(
      number, std::make_unique<PeerSession>(&context_, static_cast<PeerSessionOwner*>(this), number,
                                            std::move(socket)));
}

void PeerNetwork::Send(std::vector<raft::Message> messages) {
  DoubtAfterStandstill();
  size_t addressed = 0;
  for (auto& [id, peer] : peers_) {
    addressed += peer.link->Send(messages);
    if (BypassesLink(peer)) peer.session->SendUrgentMessages(messages);
  }
  if (addressed == messages.size()) return;
  counters_.messages_unknown += messages.size() - addressed;
  for (const raft::Message& message : messages) {
    if (!peers_.contains(message.to)) OnNotSent(message);
  }
}

bool PeerNetwork::BypassesLink(const Peer& peer) {
  return peer.link->congested() && peer.session != nullptr && peer.session->TakesUrgentFrames();
}

// A process that was paused finds its connections as it left them, though its peers may have ended
// them long ago: it has yet to read that. Ticks are that late only after a pause.
void PeerNetwork::DoubtAfterStandstill() {
  constexpr int kTicksMissed = 3;
  if (loop_->Now() - ticked_ < kTicksMissed * TickInterval()) return;
  ticked_ = loop_->Now();
  for (auto& [id, peer] : peers_) peer.link->Doubt();
}

// Proposals that cannot leave certainly come to nothing, so their proposer need not wait for its
// timeout to know.
void PeerNetwork::OnNotSent(const raft::Message& message) {
  const auto* request = std::get_if<raft::ProposeRequest>(&message.body);
  if (request == nullptr) return;
  raft::ProposeResponse refusal{.reason = raft::RejectReason::kNoLeader, .rejected = {}};
  for (const raft::Proposal& proposal : request->proposals) refusal.rejected.push_back(proposal.id);
  raft::Message answer{message.to, message.from, message.term, std::move(refusal)};
  loop_->Post([this, alive = alive_, answer = std::move(answer)]() mutable {
    if (!*alive || !receiver_.received) return;
    std::vector<raft::Message> answers{std::move(answer)};
    receiver_.received(answers);
  });
}

void PeerNetwork::CallPeer(raft::NodeId peer, PeerMethod method, std::string request,
                           Duration timeout, Answer answer) {
  const auto found = peers_.find(peer);
  if (found == peers_.end() || !found->second.link->open()) {
    FailSoon(std::move(answer), options_.errors.peer_unreachable);
  } else if (request.size() > options_.message_bytes_max) {
    FailSoon(std::move(answer), options_.errors.request_too_large);
  } else if (calls_.size() >= options_.calls_pending_max) {
    FailSoon(std::move(answer), options_.errors.too_many_requests);
  } else if (method == PeerMethod::kLeaseKeepAlive && BypassesLink(found->second)) {
    const uint64_t call = calls_.Add(peer, timeout, std::move(answer));
    found->second.session->SendUrgentCall({.call = call, .method = method, .request = request});
  } else if (!found->second.link->HasRoom()) {
    FailSoon(std::move(answer), options_.errors.too_many_requests);
  } else {
    const uint64_t call = calls_.Add(peer, timeout, std::move(answer));
    found->second.link->SendCall({.call = call, .method = method, .request = request});
  }
}

absl::StatusOr<std::string> PeerNetwork::CallPeerAndWait(raft::NodeId peer, PeerMethod method,
                                                         const std::string& request,
                                                         Duration timeout) {
  constexpr Duration kPollPause = std::chrono::microseconds(200);
  const auto found = peers_.find(peer);
  if (found == peers_.end() || !found->second.link->open()) return options_.errors.peer_unreachable;
  PeerLink& link = *found->second.link;
  if (awaited_call_ != 0) return options_.errors.too_many_requests;
  std::optional<absl::StatusOr<std::string>> result;
  awaited_method_ = method;
  awaited_call_ = calls_.Add(peer, timeout, [&result](absl::StatusOr<std::string> answer) {
    result.emplace(std::move(answer));
  });
  link.SendCall({.call = awaited_call_, .method = method, .request = request});
  // The caller may be handling a client's request that is still in the loop's buffer.
  const std::string callers_input(loop_->read_buffer(), EventLoop::kReadBufferSize);
  for (Duration waited{}; !result && link.open() && waited < timeout; waited += kPollPause) {
    PollConnections();
    if (!result) std::this_thread::sleep_for(kPollPause);
  }
  std::ranges::copy(callers_input, loop_->read_buffer());
  calls_.Finish(peer, std::exchange(awaited_call_, 0),
                link.open() ? options_.errors.timeout : options_.errors.peer_unreachable);
  return *std::move(result);
}

// Raft messages are delivered as usual, because their receiver only queues them.
void PeerNetwork::PollConnections() {
  for (auto& [id, peer] : peers_) {
    if (peer.link->open()) peer.link->Poll();
    if (peer.session != nullptr) peer.session->Poll();
  }
}

void PeerNetwork::FailSoon(Answer answer, absl::Status why) {
  loop_->Post([answer = std::move(answer), why = std::move(why)]() mutable { answer(why); });
}

std::optional<Instant> PeerNetwork::ConnectedSince(raft::NodeId id) const {
  const auto peer = peers_.find(id);
  if (peer == peers_.end() || !peer->second.link->sound()) return std::nullopt;
  return peer->second.link->open_since();
}

void PeerNetwork::Refuse(raft::NodeId id, std::string_view why) {
  const auto peer = peers_.find(id);
  if (peer == peers_.end() || peer->second.session == nullptr) return;
  PeerSession* const session = peer->second.session;
  session->Close();
  OnSessionClosed(session, absl::DataLossError(ToAbsl(why)));
}

void PeerNetwork::SetHandler(PeerMethod method, Handler handler) {
  if (handler) {
    handlers_[method] = std::move(handler);
  } else {
    handlers_.erase(method);
  }
}

// ---- Who the peers are. ----

void PeerNetwork::SetPeers(std::vector<PeerAddress> peers) {
  std::set<raft::NodeId> listed;
  for (PeerAddress& peer : peers) {
    listed.insert(peer.id);
    SetPeer(std::move(peer));
  }
  for (auto& [id, peer] : peers_) {
    if (listed.contains(id) || (peer.stranger && !options_.is_removed(id))) continue;
    LeaveLater(id, peer);
  }
}

void PeerNetwork::LeaveLater(raft::NodeId id, Peer& peer) {
  if (peer.leave_timer != 0) return;
  peer.leave_timer = loop_->RunAt(loop_->Now() + options_.election_timeout, [this, id] {
    peers_[id].leave_timer = 0;
    RemovePeer(id);
  });
}

void PeerNetwork::SetPeer(PeerAddress peer) {
  if (peer.id == options_.id) return SetOwnUrls(std::move(peer.urls));
  Peer& entry = peers_[peer.id];
  entry.stranger = false;
  loop_->CancelTimer(std::exchange(entry.leave_timer, 0));
  if (entry.link != nullptr) {
    entry.link->SetUrls(std::move(peer.urls));
    return;
  }
  const Random random = random_.Stream(HexId(peer.id));
  entry.link = std::make_unique<PeerLink>(&context_, static_cast<PeerLinkOwner*>(this),
                                          std::move(peer), random);
}

// Who has not found this member yet may look for it where it was, and hears of its new place only
// when it is dialled.
void PeerNetwork::SetOwnUrls(std::vector<std::string> urls) {
  if (urls == options_.own_urls) return;
  options_.own_urls = std::move(urls);
  for (auto& [id, peer] : peers_) {
    if (peer.session == nullptr && peer.link != nullptr) peer.link->Reconnect();
  }
}

void PeerNetwork::RemovePeer(raft::NodeId id) {
  const auto found = peers_.find(id);
  if (found == peers_.end()) return;
  if (PeerSession* session = found->second.session; session != nullptr) {
    session->Close();
    Retire(session);
  }
  loop_->CancelTimer(found->second.leave_timer);
  found->second.link->Stop();
  // Destroyed later, as the link may be what is calling.
  loop_->Post([this, alive = alive_, id, link = std::move(found->second.link)] {
    if (*alive) calls_.FailAll(id, options_.errors.peer_unreachable);
  });
  peers_.erase(found);
}

bool PeerNetwork::Befriend(const Hello& hello) {
  const auto strangers = std::count_if(peers_.begin(), peers_.end(),
                                       [](const auto& entry) { return entry.second.stranger; });
  if (hello.urls.empty() || static_cast<size_t>(strangers) >= options_.strangers_max) return false;
  options_.log(fmt::format("accepted unknown member {} at {}", HexId(hello.from),
                           fmt::join(UrlsOf(hello), ",")));
  SetPeer({.id = hello.from, .urls = UrlsOf(hello)});
  Peer& stranger = peers_[hello.from];
  stranger.stranger = true;
  stranger.connected = loop_->Now();
  return true;
}

// One that has gone may never have been a member, and must not keep the place of those that are.
void PeerNetwork::ForgetStrangers() {
  std::vector<raft::NodeId> gone;
  for (auto& [id, peer] : peers_) {
    if (!peer.stranger) continue;
    if (peer.session != nullptr || peer.link->open()) peer.connected = loop_->Now();
    if (loop_->Now() - peer.connected >= options_.stranger_stay) gone.push_back(id);
  }
  for (const raft::NodeId id : gone) {
    options_.log(
        fmt::format("removed peer {}: it is disconnected and not in the member list", HexId(id)));
    RemovePeer(id);
  }
}

// ---- What the links tell. ----

void PeerNetwork::OnRemoved(raft::NodeId) {
  if (std::exchange(removed_told_, true)) return;
  loop_->Post([this, alive = alive_] {
    if (*alive) options_.removed();
  });
}

void PeerNetwork::OnLinkDown(raft::NodeId peer, bool was_open) {
  if (was_open) ++peers_[peer].ended.disconnects;
  ReportUnreachable(peer, /*calls_lost=*/true);
}

void PeerNetwork::OnLinkOverflow(raft::NodeId peer) {
  options_.log(fmt::format("dropping messages to member {}: {} bytes are queued for it",
                           HexId(peer), options_.queue_bytes_max));
  ReportUnreachable(peer, /*calls_lost=*/false);
}

void PeerNetwork::OnAnswer(raft::NodeId peer, AnswerFrame answer) {
  if (awaited_call_ != 0 && answer.call != awaited_call_) {
    return loop_->Post([this, alive = alive_, peer, answer = std::move(answer)]() mutable {
      if (*alive) OnAnswer(peer, std::move(answer));
    });
  }
  calls_.Finish(peer, answer.call, std::move(answer.answer));
}

// Only a session has passed the checks of the peer's identity and history.
absl::Status PeerNetwork::OnUrgentFrame(raft::NodeId id, const PeerFrame& frame) {
  const auto peer = peers_.find(id);
  if (peer == peers_.end() || peer->second.session == nullptr) return absl::OkStatus();
  return peer->second.session->OnUrgentFrame(frame);
}

// ---- What the sessions tell. ----

void PeerNetwork::OnHello(PeerSession* session, const Hello& hello) {
  const Verdict verdict = Judge(hello);
  const bool checkable = InstanceOf(hello) != 0 || !ClaimOf(hello).empty();
  if (verdict.kind != VerdictKind::kAccepted || hello.guest() || !checkable ||
      !options_.check_caller) {
    return session->FinishHandshake(hello, verdict);
  }
  options_.check_caller(
      hello, [this, alive = alive_, number = session->number(), hello](std::string reason) {
        if (!*alive || !sessions_.contains(number)) return;
        Verdict latest = Judge(hello);  // the members may have changed during the check
        if (latest.kind == VerdictKind::kAccepted && !reason.empty()) {
          latest.kind = VerdictKind::kRefused;
          latest.refusal = std::move(reason);
        }
        sessions_.at(number)->FinishHandshake(hello, latest);
      });
}

Verdict PeerNetwork::Judge(const Hello& hello) {
  Verdict verdict{.cluster_id = options_.cluster_id,
                  .from = options_.id,
                  .kind = VerdictKind::kRefused,
                  .refusal = ReasonToRefuse(hello, options_.cluster_id, options_.id)};
  const bool same_cluster = hello.cluster_id == options_.cluster_id;
  if (!same_cluster && !hello.guest() && options_.foreign_member(hello)) {
    return {.cluster_id = hello.cluster_id,
            .from = options_.id,
            .kind = VerdictKind::kRemoved,
            .refusal = fmt::format("the cluster was recovered without {}", HexId(hello.from))};
  }
  if (const auto peer = peers_.find(hello.from);
      peer != peers_.end() && verdict.refusal.empty() && !hello.guest()) {
    const PeerSession* const open = peer->second.session;
    verdict.refusal = options_.reason_to_reject(
        hello.from, UrlsOf(hello), open != nullptr ? open->urls() : std::vector<std::string>());
  }
  // After a long outage, a removed member may know only members that have been replaced since.
  const bool of_this_cluster = same_cluster && hello.version == kPeerProtocolVersion;
  if ((verdict.refusal.empty() || of_this_cluster) && options_.is_removed(hello.from)) {
    verdict.kind = VerdictKind::kRemoved;
    verdict.refusal = fmt::format("{} was removed from the cluster", HexId(hello.from));
  } else if (!verdict.refusal.empty()) {
    return verdict;
  } else if (hello.guest() || peers_.contains(hello.from) || Befriend(hello)) {
    verdict.kind = VerdictKind::kAccepted;
  } else {
    verdict.refusal = fmt::format("{} is not a member of the cluster", HexId(hello.from));
  }
  return verdict;
}

void PeerNetwork::OnSessionOpened(PeerSession* session) {
  Peer& peer = peers_[session->peer()];
  if (peer.session != nullptr) {
    // It died without a word, or its address moved: what it dialled last is what it uses.
    peer.session->Close();
    Retire(peer.session);
  }
  peer.session = session;
  options_.log(fmt::format("member {} connected", HexId(session->peer())));
  peer.link->SetSaidUrls(session->urls());
  peer.link->DialSoon();
}

void PeerNetwork::OnMessages(PeerSession*, std::vector<raft::Message>& messages) {
  if (receiver_.received) receiver_.received(messages);
}

void PeerNetwork::OnCall(PeerSession* session, const CallFrame& call) {
  if (awaited_call_ != 0 && call.method != awaited_method_) {
    return loop_->Post([this, alive = alive_, number = session->number(), id = call.call,
                        method = call.method, request = std::string(call.request)] {
      if (!*alive || !sessions_.contains(number)) return;
      OnCall(sessions_.at(number).get(), {.call = id, .method = method, .request = request});
    });
  }
  const auto handler = handlers_.find(call.method);
  const bool may_ask =
      !session->guest() || call.method == PeerMethod::kMembers ||
      call.method == PeerMethod::kJoin ||
      (call.method == PeerMethod::kVitals && options_.cluster_id == 0);  // a member asks a spare
  if (handler == handlers_.end() || !may_ask) {
    session->SendAnswer(call.call, absl::UnimplementedError("no such call between members here"));
    return;
  }
  handler->second(call.request, [this, alive = alive_, number = session->number(),
                                 id = call.call](absl::StatusOr<std::string> answer) {
    if (!*alive) return;
    const auto found = sessions_.find(number);
    if (found != sessions_.end()) found->second->SendAnswer(id, answer);
  });
}

void PeerNetwork::OnPong(PeerSession* session, Instant sent) {
  links_.OnPong(session->peer(), sent, loop_->Now());
}

void PeerNetwork::OnRefused(const std::string& line) {
  ++counters_.connections_refused;
  LogRefusal(line);
}

void PeerNetwork::OnSessionClosed(PeerSession* session, const absl::Status& why) {
  if (IsProtocolError(why)) ++counters_.protocol_errors;
  const raft::NodeId peer = session->peer();
  if (peer != raft::kNoNode) {
    options_.log(
        fmt::format("the connection from member {} ended: {}", HexId(peer), MessageOf(why)));
    ++peers_[peer].ended.disconnects;
    ReportUnreachable(peer, /*calls_lost=*/false);
  } else if (session->guest()) {
    const bool left = absl::IsUnavailable(why) || absl::IsDeadlineExceeded(why);
    if (!left)
      LogRefusal(fmt::format("closed the connection of a joining member: {}", MessageOf(why)));
  } else if (!session->refused()) {
    LogRefusal(fmt::format("a connection ended before its handshake: {}", MessageOf(why)));
  }
  Retire(session);
}

void PeerNetwork::Retire(PeerSession* session) {
  if (const auto peer = peers_.find(session->peer()); peer != peers_.end()) {
    PeerStats& ended = peer->second.ended;
    ended.bytes_sent += session->bytes_sent();
    ended.bytes_received += session->bytes_received();
    ended.messages_spoofed += session->messages_spoofed();
    ended.last_received = std::max(ended.last_received, session->last_received());
    if (peer->second.session == session) peer->second.session = nullptr;
  }
  auto node = sessions_.extract(session->number());
  loop_->Post([ended = std::move(node.mapped())] {});
}

// ---- Loss, silence, log. ----

// From a task of its own, so that the receiver may do anything, even remove the peer, whoever found
// the loss.
void PeerNetwork::ReportUnreachable(raft::NodeId peer, bool calls_lost) {
  if (unreachable_.empty()) {
    loop_->Post([this, alive = alive_] {
      if (*alive) TellUnreachable();
    });
  }
  unreachable_.insert(peer);
  if (calls_lost) calls_lost_.insert(peer);
}

void PeerNetwork::TellUnreachable() {
  const std::set<raft::NodeId> unreachable = std::exchange(unreachable_, {});
  const std::set<raft::NodeId> calls_lost = std::exchange(calls_lost_, {});
  for (raft::NodeId peer : unreachable) {
    if (receiver_.unreachable) receiver_.unreachable(peer);
  }
  for (raft::NodeId peer : calls_lost) calls_.FailAll(peer, options_.errors.peer_unreachable);
}

void PeerNetwork::LogRefusal(const std::string& line) {
  if (loop_->Now() >= refusal_log_again_ || refusals_logged_.size() >= kRefusalsRememberedMax) {
    refusals_logged_.clear();
    refusal_log_again_ = loop_->Now() + kRefusalLogPause;
  }
  if (refusals_logged_.insert(line).second) options_.log(line);
}

void PeerNetwork::ArmTick() {
  ticked_ = loop_->Now();
  tick_timer_ = loop_->RunAt(ticked_ + TickInterval(), [this] {
    DoubtAfterStandstill();
    ArmTick();
    Tick();
  });
}

void PeerNetwork::Tick() {
  ForgetStrangers();
  std::map<raft::NodeId, LinkTraffic> traffic;
  for (const auto& [id, peer] : peers_) {
    const PeerStats stats = StatsOf(peer);
    traffic[id] = {.bytes = stats.bytes_sent + stats.bytes_received,
                   .in_large_message = peer.session != nullptr && peer.session->in_large_frame(),
                   .outgoing_wait = peer.link->PingWait()};
  }
  const LinkReport report = links_.Tick(loop_->Now(), traffic);
  for (auto& [id, peer] : peers_) peer.link->Tick();
  // A session that is found silent leaves the map.
  for (auto next = sessions_.begin(); next != sessions_.end();) (next++)->second->Tick();
  if (link_observer_) link_observer_(report);
}

// ---- Numbers. ----

std::vector<SocketAddress> PeerNetwork::listen_addresses() const {
  std::vector<SocketAddress> addresses;
  for (const auto& listener : listeners_) addresses.push_back(listener->address());
  return addresses;
}

std::vector<PeerStats> PeerNetwork::stats() const {
  std::vector<PeerStats> all;
  for (const auto& [id, peer] : peers_) all.push_back(StatsOf(peer));
  return all;
}

PeerStats PeerNetwork::StatsOf(const Peer& peer) const {
  const PeerLinkCounters link = peer.link->counters();
  PeerStats stats = peer.ended;
  stats.peer = peer.link->peer();
  stats.connected = peer.link->open();
  if (stats.connected) stats.connected_since = peer.link->open_since();
  stats.last_received = std::max(stats.last_received, peer.link->last_received());
  stats.bytes_sent += link.bytes_sent;
  stats.bytes_received += link.bytes_received;
  stats.messages_sent = link.messages_sent;
  stats.messages_dropped = link.messages_dropped;
  if (peer.session != nullptr) {
    stats.bytes_sent += peer.session->bytes_sent();
    stats.bytes_received += peer.session->bytes_received();
    stats.messages_spoofed += peer.session->messages_spoofed();
    stats.last_received = std::max(stats.last_received, peer.session->last_received());
  }
  return stats;
}

PeerNetworkCounters PeerNetwork::counters() const {
  PeerNetworkCounters counters = counters_;
  for (const auto& [id, peer] : peers_)
    counters.protocol_errors += peer.link->counters().protocol_errors;
  return counters;
}

}  // namespace conclave::server
