#include "server/zookeeper/connection.h"

#include <algorithm>
#include <utility>

#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/tree/requests.h"
#include "server/limits/limited_methods.h"
#include "server/zookeeper/audit.h"
#include "server/zookeeper/error_codes.h"

namespace conclave::server::zookeeper {
namespace {

// Reading pauses while so many requests wait, until half of them are answered.
constexpr size_t kQueuedMax = 1024;
constexpr size_t kQueuedBytesMax = 4 << 20;
// Other connections get a turn after so many requests.
constexpr int kRequestsPerTurn = 256;

}  // namespace

Connection::Connection(const Shared& shared, ConnectionId id, CallRef call)
    : context_(*shared.context),
      owner_(*shared.owner),
      watches_(*shared.watches),
      stats_(*shared.stats),
      id_(id),
      call_(std::move(call)),
      credentials_(&context_.options, call_->peer()),
      activity_{.established = context_.Now(), .last_reply = context_.Now()} {}

void Connection::OnFrame(std::string_view frame) {
  if (call_ == nullptr) return;
  if (frame.size() > context_.options.frame_bytes_max) return Close(CloseReason::kLimit);
  if (!std::exchange(handshake_received_, true)) return Connect(frame);
  tree::JuteReader in(frame);
  const int32_t xid = in.Int();
  const auto op = static_cast<tree::Op>(in.Int());
  if (!in.ok()) return Close(CloseReason::kProtocol);
  ++activity_.received;
  ++stats_.received;
  ++stats_.outstanding;
  Pending pending{xid, op, std::string(frame.substr(4)), context_.Now()};
  queue_bytes_ += pending.request.size();
  if (queue_.empty()) shedding_ = false;
  if (SEEDED_BUG(kReadOvertakesWrite) && tree::IsRead(op) && waiting_ == Waiting::kNothing) {
    queue_.push_front(std::move(pending));
  } else {
    queue_.push_back(std::move(pending));
  }
  if (!reading_paused_ && (queue_.size() >= kQueuedMax || queue_bytes_ >= kQueuedBytesMax)) {
    reading_paused_ = true;
    call_->PauseReading();
  }
  if (renewal_) renewal_->OnRequest();
  if (op == tree::Op::kPing) AnswerPings();
  if (waiting_ != Waiting::kNothing) return;
  // A write waits for the end of this turn, so that the writes behind it can share its entry.
  tree::IsWrite(queue_.front().op) ? AdvanceSoon() : Advance();
}

void Connection::Connect(std::string_view frame) {
  const std::optional<ConnectRequest> request = ParseConnect(frame);
  if (!request) return Close(CloseReason::kProtocol);
  if (!owner_.CheckServing().ok()) return Close(CloseReason::kNotServing);
  const Instant now = context_.Now();
  const Options& options = context_.options;
  const bool may_authenticate =
      !options.sasl_users.empty() || options.kerberos != nullptr || !options.super_digest.empty();
  absl::Status status;
  if (context_.RequiresAuth() && !credentials_.verified() && !may_authenticate) {
    status = absl::UnauthenticatedError(
        "the client has no certificate; give it one, or set --zookeeper-require-auth=false");
  } else if (context_.rate_limits != nullptr) {
    status = context_.rate_limits->Take(credentials_.Source(kZooKeeperConnect), frame.size(), now);
  }
  if (!status.ok()) return OnSessionResult(*request, status, now);
  const std::shared_ptr<Connection> self = shared_from_this();
  OpenSession(
      context_, *request, [self] { return self->call_ != nullptr; },
      [self, request = *request, now](absl::StatusOr<Session> session) {
        self->OnSessionResult(request, std::move(session), now);
      });
}

void Connection::OnSessionResult(const ConnectRequest& request, absl::StatusOr<Session> session,
                                 Instant received) {
  const absl::Status status = session.status();
  AuditSession(context_, credentials_, "Connect", status.ok() ? session->id : request.session,
               status, received);
  if (absl::IsNotFound(status)) {
    call_->SendBytes(EncodeConnectReply(request, Session()));
    return Close(CloseReason::kSessionEnded);
  }
  if (!status.ok()) {
    owner_.OnRejected(peer(), status);
    if (absl::IsUnauthenticated(status)) return Close(CloseReason::kAuth);
    return Close(absl::IsResourceExhausted(status) ? CloseReason::kLimit
                                                   : CloseReason::kNotServing);
  }
  session_ = *std::move(session);
  renewal_.emplace(&context_, session_.id, Milliseconds(session_.timeout_ms), session_.renewed,
                   Renewal::Events{.confirmed = [this] { Advance(); },
                                   .failed = [this](CloseReason why) { OnRenewalFailed(why); }});
  outbox_.emplace(call_, &*renewal_, context_.reply_budget);
  owner_.OnSessionOpened(*this);
  renewal_->OnRequest();
  outbox_->Send(EncodeConnectReply(request, session_));
  waiting_ = Waiting::kNothing;
  Advance();
}

void Connection::OnRenewalFailed(CloseReason reason) {
  const bool expected = reason == CloseReason::kSessionEnded && waiting_ == Waiting::kClose;
  if (!expected && !session_closed_) Close(reason);
}

void Connection::Advance() {
  // A step may complete at once, and its callback then comes back here.
  if (!outbox_ || std::exchange(advancing_, true)) return;
  const std::shared_ptr<Connection> self = shared_from_this();
  outbox_->Resume();
  for (int left = kRequestsPerTurn; outbox_ && waiting_ == Waiting::kNothing; --left) {
    if (closes_after_reply_ || queue_.empty() || !outbox_->HasCapacity()) break;
    if (left == 0) {
      AdvanceSoon();
      break;
    }
    RunFirst();
  }
  AnswerPings();
  advancing_ = false;
  owner_.EnforceWatchLimit();
  if (!outbox_) return;
  if (closes_after_reply_ && !outbox_->holds_frames()) return Close(*closes_after_reply_);
  if (waiting_ == Waiting::kNothing) outbox_->memory().Release();
  if (reading_paused_ && queue_.size() <= kQueuedMax / 2 && queue_bytes_ <= kQueuedBytesMax / 2) {
    reading_paused_ = false;
    call_->ResumeReading();
  }
}

void Connection::AdvanceSoon() {
  if (std::exchange(advance_posted_, true)) return;
  context_.executor().Post([self = shared_from_this()] {
    self->advance_posted_ = false;
    self->Advance();
  });
}

void Connection::RunFirst() {
  Pending& first = queue_.front();
  // While reading is paused, the client's pings do not arrive.
  if (reading_paused_) renewal_->OnRequest();
  const bool authenticates = first.op == tree::Op::kAuth || first.op == tree::Op::kSasl;
  const bool harmless = authenticates || first.op == tree::Op::kCloseSession;
  if (!harmless && !credentials_.verified() && context_.RequiresAuth()) {
    const absl::Status status = absl::UnauthenticatedError(
        "the client has neither a certificate nor a SASL login; give it one, or set "
        "--zookeeper-require-auth=false");
    AuditSession(context_, credentials_, "Auth", session_.id, status, first.received);
    owner_.OnRejected(peer(), status);
    return ReplyAndClose(tree::Error::kAuthRequired, CloseReason::kAuth, 0);
  }
  Duration wait{};
  if (Admit(first, wait)) return Dispatch(first);
  // The client drops the connection if a ping in the queue is answered later than this.
  const Instant latest = first.received + Milliseconds(session_.timeout_ms) / 3;
  if (!shedding_ && wait <= latest - context_.Now()) return RetryAfter(wait);
  // The requests in the socket may be just as old, and would keep a hung client's session alive.
  shedding_ = true;
  if (tree::IsWrite(first.op)) {
    AuditWrite(context_, credentials_, first.request, nullptr, StatusOf(tree::Error::kThrottled),
               first.received);
  }
  Reply(tree::Error::kThrottled);
}

bool Connection::Admit(Pending& pending, Duration& wait) {
  if (context_.rate_limits == nullptr || pending.admitted) return true;
  const bool writes = tree::IsWrite(pending.op);
  if (!writes && !tree::IsRead(pending.op)) return true;
  const CallSource source = credentials_.Source(writes ? kZooKeeperWrite : kZooKeeperRead);
  wait = Duration::max();
  pending.admitted =
      context_.rate_limits->Take(source, pending.request.size(), context_.Now(), &wait).ok();
  return pending.admitted;
}

void Connection::Reply(tree::Error error, std::string_view body, int64_t zxid) {
  const Pending& first = queue_.front();
  if (waiting_ != Waiting::kMemory) outbox_->memory().Release();
  outbox_->Reply(first.xid, zxid, ReportError(error), body);
  const Instant now = context_.Now();
  const Duration latency = now - first.received;
  activity_.CountReply(first.op, first.xid, zxid, now, latency);
  stats_.latency_sum += latency;
  stats_.latency_min = std::min(stats_.latency_min, latency);
  stats_.latency_max = std::max(stats_.latency_max, latency);
  if (tree::IsWrite(first.op)) ++stats_.writes;
  ++stats_.replies;
  --stats_.outstanding;
  queue_bytes_ -= first.request.size();
  queue_.pop_front();
}

void Connection::Reply(tree::Error error, std::string_view body) {
  Reply(error, error == tree::Error::kOk ? body : std::string_view(), context_.revision());
}

tree::Error Connection::ReportError(tree::Error error) {
  const std::optional<Rejection> rejection = RejectionOf(queue_.front().op, error);
  if (!rejection) return error;
  const absl::Status& quota = queue_.front().quota_error;
  owner_.OnRequestRejected(peer(), quota.ok() ? *rejection : Rejection::kQuota,
                           quota.ok() ? ExplanationOf(*rejection) : MessageOf(quota));
  return context_.options.specific_error_codes ? error : CompatibleCode(error);
}

void Connection::ReplyAndClose(tree::Error error, CloseReason reason, int64_t zxid) {
  // Java's client reads a token from every reply to a SASL request, even from an error.
  std::string body;
  if (queue_.front().op == tree::Op::kSasl) tree::PutBuffer(body, std::nullopt);
  Reply(error, body, zxid);
  closes_after_reply_ = reason;
}

void Connection::RetryAfter(Duration wait) {
  waiting_ = Waiting::kOther;
  context_.executor().RunAt(context_.Now() + wait, [self = shared_from_this()] {
    if (self->EndWait()) self->Advance();
  });
}

void Connection::WaitForMemory(size_t bytes) {
  waiting_ = Waiting::kMemory;
  queue_.front().disk_rounds = 0;
  outbox_->memory().Wait(bytes, [this] {
    if (EndWait()) Advance();
  });
  RenewWhilePaused();
}

// Clients recognize the reply to a ping by its xid, so it may overtake other replies.
void Connection::AnswerPings() {
  while (waiting_ == Waiting::kMemory && outbox_ && outbox_->HasCapacity()) {
    const auto ping = std::ranges::find(queue_, tree::Op::kPing, &Pending::op);
    if (ping == queue_.end()) return;
    std::rotate(queue_.begin(), ping, ping + 1);
    Dispatch(queue_.front());
  }
}

// While reading is paused, the client's pings do not arrive.
void Connection::RenewWhilePaused() {
  if (std::exchange(renewal_posted_, true)) return;
  const Instant next = context_.Now() + Milliseconds(session_.timeout_ms) / 4;
  context_.executor().RunAt(next, [weak = weak_from_this()] {
    const std::shared_ptr<Connection> self = weak.lock();
    if (self == nullptr || !self->renewal_) return;
    self->renewal_posted_ = false;
    if (self->waiting_ != Waiting::kMemory) return;
    self->RenewWhilePaused();
    if (self->reading_paused_) self->renewal_->OnRequest();
  });
}

bool Connection::EndWait() {
  waiting_ = Waiting::kNothing;
  return call_ != nullptr;
}

bool Connection::Notify(const tree::NodeEvent& event, const std::string& frame) {
  if (event.acl != nullptr && event.acl != readable_acl_) {
    if (!tree::Permits(*event.acl, tree::kPermitRead, credentials_.identities())) return true;
    readable_acl_ = event.acl;
  }
  if (!credentials_.verified() && context_.RequiresAuth()) return false;
  ++stats_.notifications;
  ++activity_.notifications;
  return outbox_->AddEvent(event.revision, frame);
}

void Connection::SendNotifications() {
  if (outbox_ && waiting_ != Waiting::kLongRead) outbox_->ReleaseEvents();
}

void Connection::OnSessionEvent(const tree::SessionEvent& event) {
  if (session_.connection >= event.connection || waiting_ == Waiting::kClose) return;
  Close(CloseReason::kSessionEnded);
}

void Connection::Close(CloseReason reason) {
  if (call_ == nullptr) return;
  const std::shared_ptr<Connection> self = shared_from_this();
  // A client may leave without waiting for its closeSession, and expects its locks to be released.
  const auto close = std::ranges::find(queue_, tree::Op::kCloseSession, &Pending::op);
  if (reason == CloseReason::kClient && outbox_ && waiting_ != Waiting::kClose &&
      close != queue_.end()) {
    CloseSession(*close);
    if (call_ == nullptr) return;
  }
  ++stats_.closed[static_cast<size_t>(reason)];
  stats_.outstanding -= queue_.size();
  watches_.RemoveAll(id_);
  const CallRef call = call_;
  Detach();
  owner_.OnClosed(*this);
  reason == CloseReason::kLimit ? call->Abandon() : call->Finish(absl::OkStatus());
}

void Connection::Detach() {
  outbox_.reset();
  renewal_.reset();
  call_ = nullptr;
}

}  // namespace conclave::server::zookeeper
