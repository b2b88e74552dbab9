// Runs each kind of request: the part of connection.h that RunFirst dispatches to.

#include <algorithm>
#include <utility>
#include <vector>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/errors.h"
#include "kvstore/tree/requests.h"
#include "server/zookeeper/audit.h"
#include "server/zookeeper/connection.h"
#include "server/zookeeper/error_codes.h"
#include "server/zookeeper/watch_requests.h"
#include "server/zookeeper/write_growth.h"

namespace conclave::server::zookeeper {
namespace {

using tree::Error;
using tree::Op;

// Of one log entry. A single request may be larger.
constexpr size_t kBatchRequestsMax = 256;
constexpr size_t kBatchBytesMax = 1 << 20;
// About how much a write stores for each of its bytes, and in addition.
constexpr uint64_t kStoredPerByte = 2;
constexpr uint64_t kStoredPerRequest = 512;

constexpr Duration kSessionEndPoll = Milliseconds(10);
constexpr Duration kOverloadPause = Milliseconds(10);
// After so many rounds of disk reads a request waits for the disk itself, or it might never end.
constexpr int kDiskRoundsMax = 2;
constexpr int64_t kZxidOfMissedEvents = -1;

}  // namespace

void Connection::Dispatch(Pending& first) {
  if (tree::IsWrite(first.op)) return Write();
  if (tree::IsRead(first.op)) return Read(first);
  std::string body;
  switch (first.op) {
    case Op::kPing:
      first.xid = -2;
      return Reply(Error::kOk);
    case Op::kSync:
      return Sync(first);
    case Op::kCloseSession:
      return CloseSession(first);
    case Op::kAuth:
    case Op::kSasl:
      return Authenticate(first);
    case Op::kSetWatches:
    case Op::kSetWatches2:
      return RestoreWatches(first);
    case Op::kAddWatch:
    case Op::kCheckWatches:
    case Op::kRemoveWatches: {
      tree::JuteReader in = first.Fields();
      const Error error = ChangeWatch(first.op, in, id_, watches_, body);
      return Reply(error, body);
    }
    case Op::kGetEphemerals:
      return ListEphemerals(first);
    case Op::kWhoAmI:
      credentials_.PutNames(body);
      return Reply(Error::kOk, body);
    case Op::kReconfig:
      return Reply(Error::kReconfigDisabled);
    default:
      return ReplyAndClose(Error::kUnimplemented, CloseReason::kProtocol, -1);
  }
}

tree::Command Connection::NewCommand(tree::Action action) const {
  return {.action = action, .session = session_.id, .connection = session_.connection};
}

void Connection::Write() {
  if (context_.node->store().IsCorrupt()) return Close(CloseReason::kNotServing);
  PrefixQuotas& quotas = *context_.quotas;
  PrefixQuotas::Growth bound = quotas.NewGrowth();
  size_t bytes = 0;
  size_t count = 0;
  for (Pending& pending : queue_) {
    bytes += pending.request.size();
    const bool full = count == kBatchRequestsMax || bytes > kBatchBytesMax;
    Duration wait{};
    if (count > 0 && (full || !tree::IsWrite(pending.op) || !Admit(pending, wait))) break;
    pending.quota_error = absl::OkStatus();
    if (!quotas.empty()) {
      PrefixQuotas::Growth larger = bound;
      AddUpperBound(context_, pending.request, larger);
      if (!quotas.FitsAtOnce(larger, count + 1)) break;
      bound = larger;
    }
    ++count;
  }
  if (count > 1) SIM_REACHED("zookeeper.writes_batched");
  waiting_ = Waiting::kOther;
  count > 0 ? ProposeWrites(count, quotas.Hold(bound)) : WriteAfterQuotas();
}

// A rejected request enters the log too, so that ZooKeeper's other errors keep their precedence.
void Connection::WriteAfterQuotas() {
  const std::shared_ptr<Connection> self = shared_from_this();
  auto done = [self](const absl::StatusOr<QuotaTicket>& ticket) {
    if (ticket.status() == kv::ErrTooManyRequests()) return self->RetryAfter(kOverloadPause);
    if (!ticket.ok() && !IsQuotaExceeded(ticket.status())) {
      return self->Close(CloseReason::kNoQuorum);
    }
    self->queue_.front().quota_error = ticket.status();
    self->ProposeWrites(1, ticket.value_or(nullptr));
  };
  const auto measure = [self](bool may_block) {
    return DemandOf(self->context_, self->NewWrite(1), may_block);
  };
  context_.quotas->Admit({.bytes = queue_.front().request.size(),
                          .is_wanted = [self] { return self->call_ != nullptr; },
                          .measure = measure,
                          .done = std::move(done)});
}

tree::Command Connection::NewWrite(size_t count) const {
  tree::Command command = NewCommand(tree::Action::kWrite);
  command.caller = credentials_.identities();
  command.time_ms = context_.node->clock().WallMilliseconds();
  for (size_t i = 0; i < count; ++i) command.items.push_back(queue_[i].request);
  return command;
}

void Connection::ProposeWrites(size_t count, const QuotaTicket& ticket) {
  uint64_t space = 0;
  for (size_t i = 0; i < count; ++i) {
    if (queue_[i].op == Op::kDelete) continue;
    space += kStoredPerByte * queue_[i].request.size() + kStoredPerRequest;
  }
  tree::Command command = NewWrite(count);
  command.out_of_space =
      !queue_.front().quota_error.ok() || (space > 0 && !context_.node->space().HasRoomFor(space));
  context_.Propose(std::move(command), [self = shared_from_this(), count, ticket](
                                           const auto& result) { self->OnWritten(count, result); });
}

void Connection::OnWritten(size_t count, const kv::ApplyResult& result) {
  const bool not_proposed = result.status == kv::ErrTooManyRequests();
  const bool repeats = SEEDED_BUG(kUnknownWriteRepeated) && absl::IsUnavailable(result.status);
  if (call_ != nullptr && (not_proposed || repeats)) return RetryAfter(kOverloadPause);
  for (size_t i = 0; i < count; ++i) {
    AuditWrite(context_, credentials_, queue_[i].request,
               result.status.ok() ? &result.tree_replies[i] : nullptr, result.status,
               queue_[i].received);
  }
  if (!EndWait()) return;
  if (!result.status.ok()) {
    const bool lost = result.status == tree::ErrSessionLost();
    return Close(lost ? CloseReason::kSessionEnded : CloseReason::kNoQuorum);
  }
  for (const tree::Reply& reply : result.tree_replies) ReplyToWrite(reply);
  Advance();
}

void Connection::ReplyToWrite(const tree::Reply& reply) {
  if (ReportError(reply.part_error) != reply.part_error) {
    return Reply(reply.error, WithCompatibleCodes(reply.body), reply.revision);
  }
  Reply(reply.error, reply.body, reply.revision);
}

void Connection::Read(Pending& first) {
  const std::optional<tree::Request> request = tree::ParseRequest(first.request);
  if (!request) return Reply(Error::kMarshalling);
  tree::Source source = context_.nodes().NewSource(first.disk_rounds >= kDiskRoundsMax);
  std::string body;
  const tree::ReadResult result =
      context_.nodes().Read(*request, credentials_.identities(), source, body);
  if (result.too_long) return ReadElsewhere(*request);
  if (WaitsForDisk(first, source)) return;
  if (!outbox_->memory().Allows(body.size())) return WaitForMemory(body.size());
  WatchAfterRead(*request, result.error, id_, watches_);
  Reply(result.error, body);
}

// The watch is set as of the view, and its notifications wait for the reply.
void Connection::ReadElsewhere(const tree::Request& request) {
  // The size of the reply is not known yet.
  const size_t most = std::min<size_t>(tree::kReplyBytesMax, context_.reply_budget->bytes() / 2);
  if (!outbox_->memory().Acquire(most)) return WaitForMemory(most);
  SIM_REACHED("zookeeper.long_read");
  const auto reply = std::make_shared<tree::Reply>(tree::Reply{.revision = context_.revision()});
  waiting_ = Waiting::kLongRead;
  context_.node->long_reads().Run(
      [reply, view = context_.nodes().NewView(), bytes = queue_.front().request,
       caller = credentials_.identities()] {
        tree::Source source = view->NewSource();
        reply->error = tree::RunRead(*tree::ParseRequest(bytes),
                                     {.source = source, .caller = caller}, reply->body)
                           .error;
        if (reply->error != Error::kOk) reply->body.clear();
      },
      [self = shared_from_this(), reply](const absl::Status& status) {
        if (!self->EndWait()) return;
        if (absl::IsDataLoss(status)) return self->Close(CloseReason::kNotServing);
        if (!status.ok()) return self->RetryAfter(kOverloadPause);
        self->Reply(reply->error, reply->body, reply->revision);
        self->SendNotifications();
        self->Advance();
      });
  if (waiting_ == Waiting::kLongRead) WatchAfterRead(request, Error::kOk, id_, watches_);
}

bool Connection::WaitsForDisk(Pending& first, const tree::Source& source) {
  if (source.misses().empty()) return false;
  SIM_REACHED("zookeeper.cold_read");
  waiting_ = Waiting::kOther;
  context_.node->long_reads().ReadFromDisk(
      context_.nodes().ColdReads(source),
      [self = shared_from_this(), &first](const absl::Status& status) {
        if (!self->EndWait()) return;
        if (absl::IsDataLoss(status)) return self->Close(CloseReason::kNotServing);
        if (!status.ok()) return self->RetryAfter(kOverloadPause);
        ++first.disk_rounds;
        self->Advance();
      });
  return true;
}

void Connection::RestoreWatches(Pending& first) {
  tree::JuteReader in = first.Fields();
  tree::Source source = context_.nodes().NewSource(first.disk_rounds >= kDiskRoundsMax);
  std::vector<MissedEvent> missed;
  const Error error = SetWatches(first.op, in, source, id_, watches_, missed);
  if (error == Error::kOk && WaitsForDisk(first, source)) return;
  outbox_->ReleaseEvents();
  for (const MissedEvent& event : missed) {
    outbox_->Send(EncodeNotification(kZxidOfMissedEvents, event.type, event.path));
  }
  stats_.notifications += missed.size();
  activity_.notifications += missed.size();
  Reply(error);
}

void Connection::ListEphemerals(const Pending& first) {
  tree::JuteReader in = first.Fields();
  const std::string_view prefix = in.String();
  if (!in.ok()) return Reply(Error::kMarshalling);
  std::vector<std::string> paths = context_.nodes().Ephemerals(session_.id);
  std::erase_if(paths, [prefix](const std::string& path) { return !path.starts_with(prefix); });
  std::string body;
  tree::PutCount(body, paths.size());
  for (const std::string& path : paths) tree::PutString(body, path);
  if (!outbox_->memory().Allows(body.size())) return WaitForMemory(body.size());
  Reply(body.size() > tree::kReplyBytesMax ? Error::kQuotaExceeded : Error::kOk, body);
}

void Connection::Sync(const Pending& first) {
  tree::JuteReader in = first.Fields();
  std::string body;
  tree::PutBuffer(body, in.Buffer());
  if (!in.ok()) return Reply(Error::kMarshalling);
  waiting_ = Waiting::kOther;
  context_.node->Read([self = shared_from_this(), body](const absl::Status& status) {
    if (!self->EndWait()) return;
    if (status == kv::ErrTooManyRequests()) return self->RetryAfter(kOverloadPause);
    if (!status.ok()) return self->Close(CloseReason::kNoQuorum);
    self->Reply(Error::kOk, body);
    self->Advance();
  });
}

void Connection::Authenticate(const Pending& first) {
  waiting_ = Waiting::kOther;
  auto done = [this, self = shared_from_this(),
               received = first.received](const AuthResult& result) {
    if (!EndWait()) return;
    if (!result.audited.ok() || result.added_identity) {
      AuditSession(context_, credentials_, "Auth", session_.id, result.audited, received);
    }
    if (!result.status.ok()) owner_.OnRejected(peer(), result.status);
    // A client gives up after AuthFailed, but retries after a lost connection.
    if (absl::IsUnavailable(result.status)) return Close(CloseReason::kNotServing);
    result.status.ok() ? Reply(Error::kOk, result.body, 0)
                       : ReplyAndClose(Error::kAuthFailed, CloseReason::kAuth, 0);
    Advance();
  };
  if (first.op == Op::kAuth) return done(credentials_.Authenticate(first.Fields()));
  credentials_.ContinueSasl(first.Fields(), &context_.executor(), std::move(done));
}

void Connection::CloseSession(const Pending& request) {
  waiting_ = Waiting::kClose;
  context_.Propose(
      NewCommand(tree::Action::kClose),
      [self = shared_from_this(), received = request.received](const kv::ApplyResult& result) {
        if (self->call_ != nullptr && result.status == kv::ErrTooManyRequests()) {
          return self->RetryAfter(kOverloadPause);
        }
        AuditSession(self->context_, self->credentials_, "CloseSession", self->session_.id,
                     result.status, received);
        result.status.ok() ? self->ReplyWhenNodesAreGone()
                           : self->Close(CloseReason::kSessionEnded);
      });
}

// A session with many ephemeral nodes ends in several log entries, which the leader proposes.
void Connection::ReplyWhenNodesAreGone() {
  if (call_ == nullptr) return;
  session_closed_ = true;
  if (context_.node->store().lessor().Exists(session_.id) && !SEEDED_BUG(kCloseAnsweredEarly)) {
    context_.executor().RunAt(context_.Now() + kSessionEndPoll,
                              [self = shared_from_this()] { self->ReplyWhenNodesAreGone(); });
    return;
  }
  Reply(Error::kOk);
  outbox_->Flush();
  Close(CloseReason::kClient);
}

}  // namespace conclave::server::zookeeper
