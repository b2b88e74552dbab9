// The Watch service: one bidirectional stream carries many watchers (etcd-v3-behaviour.md section
// 6).
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "base/text.h"
#include "kvstore/errors.h"
#include "kvstore/kv_encoding.h"
#include "kvstore/watch/key_range.h"
#include "kvstore/watch/watch_hub.h"
#include "server/api/common/authentication.h"
#include "server/api/common/client_redirect.h"
#include "server/api/common/service.h"
#include "server/rpc/reply_account.h"

namespace conclave::server {

namespace {

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchRequest;
using etcdserverpb::WatchResponse;

kv::WatchCreate FromRequest(WatchCreateRequest& request) {
  kv::WatchCreate create;
  create.key = std::move(*request.mutable_key());
  create.range_end = std::move(*request.mutable_range_end());
  create.start_revision = request.start_revision();
  create.progress_notify = request.progress_notify();
  create.prev_kv = request.prev_kv();
  create.fragment = request.fragment();
  create.watch_id = request.watch_id();
  create.progress_after_events = request.progress_after_events();
  for (int filter : request.filters()) {
    create.no_put |= filter == WatchCreateRequest::NOPUT;
    create.no_delete |= filter == WatchCreateRequest::NODELETE;
  }
  return create;
}

kv::KeySpan WatchedSpan(const kv::KeyRange& range) {
  return {.begin = range.begin,
          .end = range.end,
          .single = range.single_key,
          .unbounded = !range.single_key && range.end.empty()};
}

// The range that is judged is the one that is watched: an empty key means the smallest.
absl::Status JudgeWatch(const ApiContext& context, Call& call, const kv::WatchCreate& create) {
  if (!AsksForUsers(context)) return absl::OkStatus();
  const kv::KeyRange range = kv::WatchedRange(create.key, create.range_end);
  return JudgeKeys(
      context, call,
      {.uses = {{.span = WatchedSpan(range), .use = kv::KeyUse::kGet}}, .parents = {0}});
}

// Of the caller, and not because the question could not be answered.
bool IsRefusal(const absl::Status& verdict) {
  return absl::IsPermissionDenied(verdict) || absl::IsUnauthenticated(verdict) ||
         absl::IsInvalidArgument(verdict);
}

// As Go's clients expect a refusal in a response: they find its code in there.
std::string GoErrorText(const absl::Status& status) {
  std::string_view code = "InvalidArgument";
  if (absl::IsPermissionDenied(status)) code = "PermissionDenied";
  if (absl::IsUnauthenticated(status)) code = "Unauthenticated";
  if (absl::IsResourceExhausted(status)) code = "ResourceExhausted";
  return fmt::format("rpc error: code = {} desc = {}", code, MessageOf(status));
}

// Returns the leases that `key` may be named after. The key of a candidate in the queue of a lock
// or an election ends with a slash and its lease ID, which libraries write in hex or in decimal.
std::vector<int64_t> LeasesNamedBy(std::string_view key) {
  const size_t slash = key.rfind('/');
  if (slash == std::string_view::npos) return {};
  const char* const end = key.data() + key.size();
  std::vector<int64_t> leases;
  for (const int base : {16, 10}) {
    int64_t lease = 0;
    const std::from_chars_result parsed = std::from_chars(key.data() + slash + 1, end, lease, base);
    if (parsed.ec == std::errc() && parsed.ptr == end) leases.push_back(lease);
  }
  return leases;
}

constexpr const char* kPath = "/etcdserverpb.Watch/Watch";

// WatchResponse's fields.
constexpr char kWatchIdTag = kv::WireTag(2, kv::kVarintWire);
constexpr char kCreatedTag = kv::WireTag(3, kv::kVarintWire);
constexpr char kCanceledTag = kv::WireTag(4, kv::kVarintWire);
constexpr char kCompactRevisionTag = kv::WireTag(5, kv::kVarintWire);
constexpr char kCancelReasonTag = kv::WireTag(6, kv::kLengthDelimitedWire);
constexpr char kFragmentTag = kv::WireTag(7, kv::kVarintWire);
constexpr std::string_view kProgressFollows = "\xa0\x06\x01";  // field 100 is true

// A watch is authorized when it is created, and again after every change of users or permissions.
// While a creation is being authorized, later messages wait, because they are answered in order.
class WatchCall : public StreamHandler, private kv::WatchSink {
 public:
  WatchCall(const ApiContext& context, CallRef call)
      : context_(context),
        call_(std::move(call)),
        memory_(context.reply_budget, call_,
                ResumesWatches(*call_) ? EvictionCost::kResumeWatch : EvictionCost::kLoseWatch),
        stream_(context.node->store().watches().NewStream(this)) {
    context.client_redirect->Track(call_,
                                   [this, alive = alive_] { return *alive && PrepareMove(); });
  }

  void OnMessage(std::string_view bytes) override {
    WatchRequest request;
    if (!ParseRequest(call_, bytes, request)) return;
    if (judging_) return waiting_.push_back({std::move(request), bytes.size()});
    Handle(request, bytes.size());
  }

  void OnWritable() override {
    if (!judging_) call_->ResumeReading();
    stream_->Resume();
    context_.node->apply().WakeWatches();
  }

  void OnClosed() override {
    *alive_ = false;
    ReleaseGrant();
    stream_.reset();
    call_.reset();
  }

 private:
  static constexpr size_t kFreeCancelBytes = 64;
  // Larger events are sent in parts, which the transport frees one by one.
  static constexpr size_t kWholeEventBytesMax = 16 << 10;
  static constexpr size_t kPartBytes = 256 << 10;
  // The watcher that has waited for a grant may be gone.
  static constexpr Duration kGrantLifetime = Seconds(1);

  // Returns true if the stream should move away from this cut-off member. A watch that would not
  // resume is better off here, where it catches up when the leader is back.
  bool PrepareMove() {
    if (!ResumesWatches(*call_)) return WaitsInQueue();
    // An idle watch would otherwise resume from its last event, which may be compacted.
    stream_->RequestProgress();
    return true;
  }

  // Returns true if the client watches the key of a candidate, as the next one in the queue does.
  // If it renewed its lease elsewhere, it would get the lock without noticing, and block the queue.
  bool WaitsInQueue() const {
    if (!call_->peer().uses_leases) return false;  // it only observes, as service discovery does
    const kv::Lessor& lessor = context_.node->store().lessor();
    const auto may_exist = [&](int64_t lease) { return client_is_ahead_ || lessor.Exists(lease); };
    return stream_->WatchesAny([&](const kv::KeyRange& range) {
      return range.single_key && std::ranges::any_of(LeasesNamedBy(range.begin), may_exist);
    });
  }

  void Handle(WatchRequest& request, size_t bytes) {
    switch (request.request_union_case()) {
      case WatchRequest::kCreateRequest:
        CreateWithinLimits(FromRequest(*request.mutable_create_request()), bytes);
        break;
      case WatchRequest::kCancelRequest:
        stream_->Cancel(request.cancel_request().watch_id());
        // A real cancellation is a few bytes long and is always allowed.
        if (bytes > kFreeCancelBytes) CheckRate(context_, call_, kPath, bytes);
        break;
      case WatchRequest::kProgressRequest:
        // The protocol cannot reject this request, but allows it to go unanswered.
        if (CountMessage(context_, *call_, kPath, bytes).ok()) stream_->RequestProgress();
        break;
      case WatchRequest::REQUEST_UNION_NOT_SET:
        CheckRate(context_, call_, kPath, bytes);  // ignored otherwise
        break;
    }
    // Answers to requests are always queued, so a client that does not read them may not send more.
    if (call_ != nullptr && !call_->Writable()) {
      SIM_REACHED("api.watch.reading_paused");
      call_->PauseReading();
    }
    context_.node->apply().WakeWatches();
  }

  // Opening the stream has counted as a request, which covers the stream's first watch. Watches
  // with `progress_after_events` count in pairs, because a configuration reader needs more of them.
  void CreateWithinLimits(const kv::WatchCreate& create, size_t bytes) {
    const bool first = !std::exchange(any_create_, true);
    const bool second = create.progress_after_events && pair_begun_;
    const absl::Status status =
        CountMessage(context_, *call_, kPath, bytes, /*bytes_only=*/first || second);
    if (status.ok() && create.progress_after_events) pair_begun_ = !second;
    status.ok() ? CreateIfAllowed(create) : Reject(create, status);
  }

  // Authorizes after a linearizable read, because a lagging member would otherwise send events to a
  // user who has already lost the permission.
  void CreateIfAllowed(const kv::WatchCreate& create) {
    if (!AsksForUsers(context_)) return OnAllowed(create);
    judging_ = true;
    call_->PauseReading();
    JudgeAgain(
        context_, call_, JudgeWatch(context_, *call_, create),
        [context = context_, call = call_, create] { return JudgeWatch(context, *call, create); },
        [this, alive = alive_, create](const absl::Status& verdict) {
          if (*alive) OnJudged(create, verdict);
        });
  }

  void OnAllowed(const kv::WatchCreate& create) {
    WriteDown(create, absl::OkStatus());
    const bool is_leaderless = context_.node->role().leader == raft::kNoNode;
    client_is_ahead_ |= is_leaderless && create.start_revision > context_.node->store().revision();
    stream_->Create(create);
  }

  void Reject(const kv::WatchCreate& create, const absl::Status& status) {
    WriteDown(create, status);
    stream_->Refuse(GoErrorText(status));
  }

  void OnPermissionsChanged() override {
    if (!call_->open()) return;
    if (!ReauthorizeUser(context_, *call_).ok()) {
      // A stream's token is fixed. On Unavailable, clients open a new stream with a new token and
      // resume their watches. A client without valid credentials gets its error there.
      SIM_REACHED("api.watch.identity_lost");
      return call_->Finish(absl::UnavailableError(
          "conclave: the watch stream has no valid credentials: authenticate and watch again"));
    }
    static const std::string reason = GoErrorText(kv::ErrPermissionDenied());
    stream_->CancelUnless(
        [this](const kv::KeyRange& range) {
          return ReauthorizeRead(context_, *call_, WatchedSpan(range)).ok();
        },
        reason);
  }

  void WriteDown(const kv::WatchCreate& create, const absl::Status& verdict) {
    if (context_.audit_log == nullptr) return;
    WatchRequest request;
    request.mutable_create_request()->set_key(create.key);
    request.mutable_create_request()->set_range_end(create.range_end);
    context_.audit_log->Write(SourceOf(*call_, kPath), &request, verdict, Duration::zero());
  }

  // Returns true if the token is from a member that had no leader, and so is valid only there. The
  // Go client would give up a rejected watch, but it authenticates again for a new stream.
  bool NeedsNewToken(const absl::Status& verdict) const {
    return verdict == kv::ErrInvalidAuthToken() && ResumesWatches(*call_) &&
           Authentication::HasLocalToken(*call_);
  }

  // Returns an error after which the client resumes its watches, if it ever does.
  absl::Status ResumableError(const absl::Status& cause) const {
    const bool is_requested = cause == kv::ErrNoLeader() && call_->Metadata("hasleader") == "true";
    if (!ResumesWatches(*call_) || is_requested) return cause;
    return absl::UnavailableError(
        fmt::format("conclave: cannot authorize the watch on this member: {}; authenticate and "
                    "watch again",
                    MessageOf(cause)));
  }

  void OnJudged(const kv::WatchCreate& create, const absl::Status& verdict) {
    if (verdict.ok()) {
      OnAllowed(create);
    } else if (IsRefusal(verdict) && !NeedsNewToken(verdict)) {
      Reject(create, verdict);
    } else {  // nobody could say: the client asks again elsewhere
      return call_->Finish(ResumableError(verdict));
    }
    judging_ = false;
    while (!judging_ && !waiting_.empty()) {
      auto [next, bytes] = std::move(waiting_.front());
      waiting_.pop_front();
      Handle(next, bytes);
    }
    if (!judging_ && call_->Writable()) call_->ResumeReading();
    context_.node->apply().WakeWatches();
  }

  void Send(kv::WatchMessage message) override {
    if (call_ == nullptr || !call_->open()) return;
    if (message.bytes_before > 0) return SendParts(message.encoded_events);
    // Field by field into one buffer, for there may be a thousand of these for each put. The events
    // are encoded once for all watchers, and are the last field.
    KeepOnlyHeader(message.header_revision);
    kv::AppendNumberField(kWatchIdTag, message.watch_id, bytes_);
    if (message.event_count == 0) {
      kv::AppendNumberField(kCreatedTag, message.created, bytes_);
      kv::AppendNumberField(kCanceledTag, message.canceled, bytes_);
      kv::AppendNumberField(kCompactRevisionTag, message.compact_revision, bytes_);
      kv::AppendBytesField(kCancelReasonTag, message.cancel_reason, bytes_);
    }
    kv::AppendNumberField(kFragmentTag, message.fragment, bytes_);
    if (message.progress_follows) {
      bytes_ += kProgressFollows;
      SendProgressSoon();
    }
    const std::string_view events = message.encoded_events;
    if (message.bytes_after > 0 || events.size() > kWholeEventBytesMax) {
      call_->BeginMessage(bytes_.size() + events.size() + message.bytes_after);
      SendParts(bytes_);
      return SendParts(events);
    }
    call_->SendJoined(bytes_, events);
    memory_.OnSent(bytes_.size() + events.size());
  }

  // Waits until the hub has served the stream's other watchers.
  void SendProgressSoon() {
    if (std::exchange(progress_due_, true)) return;
    context_.node->lane()->Post([this, alive = alive_] {
      if (!*alive) return;
      progress_due_ = false;
      stream_->RequestProgress();
    });
  }

  void SendParts(std::string_view bytes) {
    for (size_t at = 0; at < bytes.size(); at += kPartBytes) {
      call_->SendPart(std::string(bytes.substr(at, kPartBytes)));
    }
    memory_.OnSent(bytes.size());
  }

  void Abort() override {
    call_->Finish(
        absl::UnavailableError("conclave: the revision being sent was compacted; watch again"));
  }

  bool Admit(size_t bytes) override {
    if (memory_.waiting()) return false;
    if (memory_.Allows(bytes)) {
      if (grant_timer_ != 0 && bytes >= awaited_bytes_) ReleaseGrant();
      return true;
    }
    CancelGrantTimer();
    awaited_bytes_ = bytes;
    memory_.Wait(bytes, [this] { OnGranted(); });
    return false;
  }

  void OnGranted() {
    Executor* const lane = context_.node->lane();
    grant_timer_ = lane->RunAt(lane->Now() + kGrantLifetime, [this] {
      grant_timer_ = 0;
      ReleaseGrant();
    });
    stream_->Resume();
    context_.node->apply().WakeWatches();
  }

  void ReleaseGrant() {
    CancelGrantTimer();
    memory_.Release();
  }

  void CancelGrantTimer() {
    if (grant_timer_ != 0) context_.node->lane()->CancelTimer(std::exchange(grant_timer_, 0));
  }

  // Sets bytes_ to the header field. Most messages have the same as the one before.
  void KeepOnlyHeader(int64_t revision) {
    const uint64_t term = context_.node->role().term.value();
    if (revision == header_revision_ && term == header_term_) return bytes_.resize(header_bytes_);
    bytes_.clear();
    AppendHeader(context_, revision, bytes_);
    header_bytes_ = bytes_.size();
    header_revision_ = revision;
    header_term_ = term;
  }

  bool Writable() const override {
    return call_ != nullptr && call_->Writable() && !memory_.waiting();
  }

  const ApiContext context_;
  CallRef call_;
  ReplyAccount memory_;
  size_t awaited_bytes_ = 0;  // of the events that last had to wait
  TimerId grant_timer_ = 0;
  std::unique_ptr<kv::WatchStream> stream_;
  bool judging_ = false;
  bool progress_due_ = false;
  bool pair_begun_ = false;
  bool any_create_ = false;
  bool client_is_ahead_ = false;  // it may know leases that this member has not received
  // Requests that arrived while judging_, before reading paused, with their sizes in bytes.
  std::deque<std::pair<WatchRequest, size_t>> waiting_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  std::string bytes_;        // scratch
  size_t header_bytes_ = 0;  // at the start of bytes_
  int64_t header_revision_ = -1;
  uint64_t header_term_ = 0;
};

}  // namespace

void AddWatchService(DispatchTable& table, const ApiContext& context) {
  AddStream<WatchRequest>(table, kPath, context, [](const ApiContext& c, const CallRef& call) {
    if (c.node->fenced() && !SEEDED_BUG(kFencedServes)) return call->Finish(ErrQuarantined(*call));
    call->SetHandler(std::make_unique<WatchCall>(c, call));
    c.node->WhenFenced(call, [watch = std::weak_ptr(call)] {
      if (const CallRef open = watch.lock()) open->Finish(ErrQuarantined(*open));
    });
  });
}

}  // namespace conclave::server
