#include "raft/transport/tcp/peer_link.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/text.h"
#include "fmt/format.h"
#include "fmt/ranges.h"

namespace conclave::server {
namespace {

// The limit of a handshake doubles after a timeout, at most this often. Otherwise members that are
// short of CPU time would abandon every handshake, and stay overloaded with the next ones.
constexpr int kDoublingsMax = 2;

// Whatever carries entries may wait for room; the rest is small, and without it a leader loses its
// quorum.
bool IsBulk(const raft::Message& message) {
  if (const auto* append = std::get_if<raft::AppendRequest>(&message.body)) {
    return !append->entries.empty();
  }
  return std::holds_alternative<raft::ProposeRequest>(message.body);
}

// Addresses for which Resolve does not ask the name service, and so does not block.
bool ResolvesAtOnce(const SocketUrl& url) {
  return !url.unix_path.empty() || url.host == "localhost" ||
         SocketAddress::FromIp(url.host, url.port).ok();
}

}  // namespace

PeerLink::PeerLink(const PeerContext* context, PeerLinkOwner* owner, PeerAddress peer,
                   Random random)
    : context_(context), owner_(owner), peer_(std::move(peer)), random_(random), urls_(peer_.urls) {
  PauseAndRedial(Duration(0));
}

PeerLink::~PeerLink() {
  *alive_ = false;
  Stop();
}

void PeerLink::SetUrls(std::vector<std::string> urls) {
  if (stopped_ || urls == peer_.urls) return;
  peer_.urls = std::move(urls);
  DialAtAll();
}

void PeerLink::SetSaidUrls(std::vector<std::string> urls) {
  if (stopped_ || urls == said_urls_) return;
  said_urls_ = std::move(urls);
  DialAtAll();
}

void PeerLink::DialAtAll() {
  std::vector<std::string> urls = peer_.urls;
  for (const std::string& said : said_urls_) {
    if (std::find(urls.begin(), urls.end(), said) == urls.end()) urls.push_back(said);
  }
  if (urls == urls_) return;
  urls_ = std::move(urls);
  url_next_ = 0;
  urls_untried_ = 0;
  doublings_ = 0;
  addresses_.clear();
  if (stream_ != nullptr) return;
  connector_.reset();
  handshake_.reset();
  PauseAndRedial(Duration(0));
}

void PeerLink::Reconnect() {
  if (!open_) return;
  open_ = false;
  DropStream();
  PauseAndRedial(Duration(0));
  ReportDown(/*was_open=*/true);
}

void PeerLink::Doubt() {
  if (!open_) return;
  doubted_at_ = context_->loop->Now();
  stream_->Ping();
}

void PeerLink::DialSoon() {
  if (pausing_) PauseAndRedial(Duration(0));
}

size_t PeerLink::Send(const std::vector<raft::Message>& messages) {
  size_t addressed = 0;
  size_t dropped = 0;
  std::string* frame = nullptr;
  for (const raft::Message& message : messages) {
    if (message.to != peer_.id) continue;
    ++addressed;
    if (!open_ || !Admits(message, stream_->queued_bytes() + (frame ? frame->size() : 0))) {
      ++dropped;
      owner_->OnNotSent(message);
      continue;
    }
    if (frame == nullptr) frame = &stream_->BeginFrame(FrameKind::kMessages);
    const size_t before = frame->size();
    AppendMessage(message, *frame);
    if (frame->size() - before > context_->options->message_bytes_max) {
      context_->options->log(fmt::format(
          "dropped a message of {} bytes to member {}: the limit is {}", frame->size() - before,
          HexId(peer_.id), context_->options->message_bytes_max));
      frame->resize(before);
      ++dropped;
    }
    if (frame->size() < kFrameBytesTarget) continue;
    stream_->EndFrame();
    frame = nullptr;
  }
  if (frame != nullptr) stream_->EndFrame();
  counters_.messages_sent += addressed - dropped;
  counters_.messages_dropped += dropped;
  return addressed;
}

bool PeerLink::Admits(const raft::Message& message, size_t unsent_bytes) {
  // They must not be repeated, so a lost one is missed only when its client has waited in vain.
  if (!sound() && std::holds_alternative<raft::ProposeRequest>(message.body)) return false;
  const PeerNetworkOptions& options = *context_->options;
  if (unsent_bytes <= options.queue_bytes_max / 2) overflowing_ = false;
  const size_t limit = IsBulk(message) ? options.queue_bytes_max : QueueBytesLimit(options);
  if (unsent_bytes < limit) return !RepeatsQueuedEntries(message);
  if (!overflowing_) {
    overflowing_ = true;
    owner_->OnLinkOverflow(peer_.id);
  }
  return false;
}

// A probing leader repeats its entries after each heartbeat response. Those overtake the queue of a
// congested link, and the copies would fill it.
bool PeerLink::RepeatsQueuedEntries(const raft::Message& message) {
  const auto* append = std::get_if<raft::AppendRequest>(&message.body);
  if (append == nullptr || append->entries.empty()) return false;
  if (congested() && latest_entries_.has_value() && latest_entries_->term == message.term &&
      latest_entries_->prev_index == append->prev_index &&
      stream_->answered() <= latest_entries_->after_ping) {
    return true;
  }
  latest_entries_ = SentEntries{message.term, append->prev_index, stream_->pinged()};
  return false;
}

bool PeerLink::HasRoom() const {
  return stream_->queued_bytes() < context_->options->queue_bytes_max;
}

void PeerLink::SendCall(const CallFrame& call) {
  CHECK(open_);
  AppendCall(call, stream_->BeginFrame(FrameKind::kCall));
  stream_->EndFrame();
}

void PeerLink::Tick() {
  if (open_) stream_->Tick();
}

void PeerLink::Stop() {
  stopped_ = true;
  CancelTimer();
  connector_.reset();
  handshake_.reset();
  open_ = false;
  // Kept as an object: the stream may be what is calling.
  if (stream_ != nullptr) stream_->Close();
}

PeerLinkCounters PeerLink::counters() const {
  PeerLinkCounters counters = counters_;
  if (stream_ != nullptr) {
    counters.bytes_sent += stream_->bytes_sent();
    counters.bytes_received += stream_->bytes_received();
  }
  return counters;
}

Hello PeerLink::OwnHello() const {
  const PeerNetworkOptions& options = *context_->options;
  return {.cluster_id = options.cluster_id,
          .from = options.id,
          .to = peer_.id,
          .urls = EncodeHelloUrls(options.own_urls, options.instance, options.claim_for(peer_.id))};
}

std::string PeerLink::PeerName() const {
  if (peer_.id != raft::kNoNode) return fmt::format("member {}", HexId(peer_.id));
  return fmt::format("{}", fmt::join(peer_.urls, ","));
}

// ---- Dialling. ----

void PeerLink::StartRound() {
  urls_untried_ = urls_.size();
  addresses_.clear();
  refused_ = false;
  TryNext();
}

void PeerLink::TryNext() {
  if (!addresses_.empty()) {
    const SocketAddress address = std::move(addresses_.front());
    addresses_.pop_front();
    connector_ = std::make_unique<Connector>(
        context_->loop, address, context_->options->connect_timeout,
        [this](absl::StatusOr<ScopedFd> socket) { OnConnected(std::move(socket)); },
        context_->options->from_ip);
  } else if (urls_untried_ > 0) {
    --urls_untried_;
    ResolveNextUrl();
  } else {
    RoundFailed();
  }
}

void PeerLink::ResolveNextUrl() {
  if (resolving_) return;  // its result goes on from here
  const std::string& text = urls_[url_next_ % urls_.size()];
  url_next_ = (url_next_ + 1) % urls_.size();
  absl::StatusOr<SocketUrl> url = ParseSocketUrl(text);
  if (url.ok() && url->tls && context_->options->security == nullptr) {
    url = absl::UnimplementedError(fmt::format("{}: peer TLS is not configured", text));
  }
  tls_host_.reset();
  if (url.ok() && url->tls) tls_host_ = url->host;
  if (!url.ok() || ResolvesAtOnce(*url)) {
    OnResolved(url.ok() ? Resolve(*url) : url.status());
    return;
  }
  resolving_ = true;
  context_->background->Post([this, alive = alive_, loop = context_->loop, url = *url] {
    loop->Post([this, alive, addresses = Resolve(url)]() mutable {
      if (!*alive) return;
      resolving_ = false;
      const bool waited_for = !stopped_ && !pausing_ && connector_ == nullptr &&
                              handshake_ == nullptr && stream_ == nullptr;
      if (waited_for) OnResolved(std::move(addresses));
    });
  });
}

void PeerLink::OnResolved(absl::StatusOr<std::vector<SocketAddress>> addresses) {
  if (!addresses.ok()) {
    AttemptFailed(MessageOf(addresses.status()));
    return;
  }
  addresses_.assign(addresses->begin(), addresses->end());
  TryNext();
}

void PeerLink::OnConnected(absl::StatusOr<ScopedFd> socket) {
  if (!socket.ok()) {
    connector_.reset();
    AttemptFailed(MessageOf(socket.status()));
    return;
  }
  const std::unique_ptr<Connector> done = std::move(connector_);
  owner_->OnReached();
  if (!tls_host_.has_value()) return Introduce(std::make_unique<SocketStream>(*std::move(socket)));
  handshake_ = std::make_unique<SecureDial>(
      context_->options->security, *std::move(socket), *tls_host_, HandshakeLimit(), context_->loop,
      [this](TransportSecurity::Secured secured) { OnSecured(std::move(secured)); });
}

void PeerLink::OnSecured(TransportSecurity::Secured socket) {
  const std::unique_ptr<SecureDial> done = std::move(handshake_);
  if (absl::IsDeadlineExceeded(socket.status())) RaiseHandshakeLimit();
  if (!socket.ok()) return AttemptFailed(MessageOf(socket.status()));
  Introduce(*std::move(socket));
}

void PeerLink::Introduce(std::unique_ptr<ByteStream> socket) {
  stream_ = std::make_unique<PeerStream>(context_, std::move(socket),
                                         static_cast<PeerStreamOwner*>(this));
  std::string hello;
  AppendHello(OwnHello(), hello);
  stream_->WriteHandshake(hello);
  timer_ = context_->loop->RunAt(context_->loop->Now() + HandshakeLimit(), [this] {
    timer_ = 0;
    RaiseHandshakeLimit();
    DropStream();
    AttemptFailed("the handshake timed out");
  });
}

Duration PeerLink::HandshakeLimit() const {
  return context_->options->handshake_timeout * (1 << doublings_);
}

void PeerLink::RaiseHandshakeLimit() { doublings_ = std::min(doublings_ + 1, kDoublingsMax); }

void PeerLink::AttemptFailed(std::string_view why) {
  LogOnce(fmt::format("cannot connect to {}: {}", PeerName(), why));
  TryNext();
}

void PeerLink::RoundFailed() {
  ++rounds_failed_;
  PauseAndRedial(NextPause());
  ReportDown(/*was_open=*/false);
}

void PeerLink::ReportDown(bool was_open) {
  if (!std::exchange(reported_down_, true)) owner_->OnLinkDown(peer_.id, was_open);
}

void PeerLink::PauseAndRedial(Duration pause) {
  CancelTimer();
  pausing_ = true;
  timer_ = context_->loop->RunAt(context_->loop->Now() + pause, [this] {
    timer_ = 0;
    pausing_ = false;
    StartRound();
  });
}

// Doubles with every failed round up to the bound, and is somewhere in its upper half, so that
// members that lost each other at the same moment do not dial at the same moment for ever.
Duration PeerLink::NextPause() {
  const PeerNetworkOptions& options = *context_->options;
  Duration pause = refused_ ? options.redial_max : options.redial_min;
  for (int i = 1; i < rounds_failed_ && pause < options.redial_max; ++i) pause *= 2;
  pause = std::min(pause, options.redial_max);
  return pause / 2 + Duration(random_.Below(static_cast<uint64_t>(pause.count()) / 2 + 1));
}

// ---- The connection. ----

absl::StatusOr<size_t> PeerLink::OnHandshakeBytes(std::string_view input) {
  absl::StatusOr<std::optional<Parsed<Verdict>>> parsed = ParseVerdict(input);
  if (!parsed.ok()) return parsed.status();
  if (!parsed->has_value()) return 0;
  const Verdict& verdict = (*parsed)->value;
  const Hello hello = OwnHello();
  if (std::string reason = ReasonToRefuse(verdict, hello); !reason.empty()) {
    refused_ = true;
    if (SaysRemoved(verdict, hello)) owner_->OnRemoved(peer_.id);
    return absl::FailedPreconditionError(reason);
  }
  CancelTimer();
  stream_->StartFrames();
  // Where it was found now it is looked for first the next time.
  if (!urls_.empty()) url_next_ = (url_next_ + urls_.size() - 1) % urls_.size();
  open_ = true;
  open_since_ = context_->loop->Now();
  doubted_at_ = Instant();
  reported_down_ = false;
  rounds_failed_ = 0;
  doublings_ = 0;
  overflowing_ = false;
  latest_entries_.reset();
  logged_.clear();
  context_->options->log(fmt::format("connected to {}", PeerName()));
  owner_->OnLinkOpen(peer_.id);
  return (*parsed)->size;
}

absl::Status PeerLink::OnFrame(const PeerFrame& frame) {
  if (frame.kind != FrameKind::kAnswer) {
    if (stream_->takes_urgent_frames()) return owner_->OnUrgentFrame(peer_.id, frame);
    return absl::DataLossError(
        "unexpected frame on an outgoing connection: only responses are allowed");
  }
  absl::StatusOr<AnswerFrame> answer = DecodeAnswer(frame.payload);
  if (!answer.ok()) return answer.status();
  owner_->OnAnswer(peer_.id, *std::move(answer));
  return absl::OkStatus();
}

Duration PeerLink::PingWait() const {
  if (!answered_.has_value()) return Duration::zero();
  const Duration tick = context_->options->election_timeout / kSilentTicksMax;
  return std::max(Duration::zero(), context_->loop->Now() - *answered_ - tick);
}

void PeerLink::OnPong(Instant sent) {
  answered_ = sent;
  context_->options->round_trip(peer_.id, context_->loop->Now() - sent);
}

void PeerLink::OnStreamClosed(const absl::Status& why) {
  CancelTimer();
  if (IsProtocolError(why)) ++counters_.protocol_errors;
  const bool was_open = std::exchange(open_, false);
  DropStream();
  if (!was_open) {
    AttemptFailed(MessageOf(why));
    return;
  }
  // At once: the peer's process may be fine, or back already. But not again and again.
  const bool lasted = context_->loop->Now() - open_since_ >= context_->options->election_timeout;
  PauseAndRedial(lasted ? Duration(0) : context_->options->redial_max);
  context_->options->log(fmt::format("lost the connection to {}: {}", PeerName(), MessageOf(why)));
  ReportDown(/*was_open=*/true);
}

void PeerLink::DropStream() {
  stream_->Close();
  counters_.bytes_sent += stream_->bytes_sent();
  counters_.bytes_received += stream_->bytes_received();
  last_received_ = stream_->last_received();
  stream_.reset();
}

void PeerLink::CancelTimer() {
  if (timer_ != 0) context_->loop->CancelTimer(timer_);
  timer_ = 0;
  pausing_ = false;
}

void PeerLink::LogOnce(const std::string& line) {
  if (line == logged_) return;
  logged_ = line;
  context_->options->log(line);
}

}  // namespace conclave::server
