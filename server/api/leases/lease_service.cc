// The Lease service (etcd-v3-behaviour.md section 7).
#include <deque>
#include <memory>
#include <optional>
#include <utility>

#include "base/probe.h"
#include "kvstore/errors.h"
#include "kvstore/validate.h"
#include "server/api/common/client_redirect.h"
#include "server/api/common/service.h"
#include "server/api/leases/lease_keeper.h"

namespace conclave::server {

namespace {

using etcdserverpb::LeaseGrantRequest;
using etcdserverpb::LeaseGrantResponse;
using etcdserverpb::LeaseKeepAliveRequest;
using etcdserverpb::LeaseKeepAliveResponse;
using etcdserverpb::LeaseLeasesRequest;
using etcdserverpb::LeaseLeasesResponse;
using etcdserverpb::LeaseRevokeRequest;
using etcdserverpb::LeaseRevokeResponse;
using etcdserverpb::LeaseTimeToLiveRequest;
using etcdserverpb::LeaseTimeToLiveResponse;

void Grant(const ApiContext& context, const CallRef& call, LeaseGrantRequest& request,
           std::string_view as_sent) {
  const raft::CoreConfig& core = context.node->options().core;
  const int64_t min_ttl = kv::MinLeaseTtlSeconds(core.election_timeout, core.heartbeat_interval);
  if (request.ttl() < min_ttl) request.set_ttl(min_ttl);
  if (request.id() == 0) request.set_id(context.node->leases().DrawId());
  call->peer().uses_leases = true;
  ProposeOnceAndReply<LeaseGrantResponse>(context, call, kv::CommandKind::kLeaseGrant,
                                          request.SerializeAsString(), as_sent);
}

void Revoke(const ApiContext& context, const CallRef& call, LeaseRevokeRequest&,
            std::string_view bytes) {
  ProposeOnceAndReply<LeaseRevokeResponse>(context, call, kv::CommandKind::kLeaseRevoke, bytes,
                                           bytes);
}

// Who may not read all keys that hang on leases gets no list (etcd-v3-security.md section 3).
void Leases(const ApiContext& context, const CallRef& call, LeaseLeasesRequest&, std::string_view) {
  LeaseLeasesResponse response;
  context.node->FillHeader(response.mutable_header());
  response.mutable_header()->set_revision(context.node->store().revision());
  for (int64_t id : context.node->store().lessor().List()) response.add_leases()->set_id(id);
  const kv::AuthStore& auth = context.node->store().auth();
  if (auth.IsRoot(call->principal())) return call->Reply(response);
  // There may be very many.
  auto allowed = std::make_shared<bool>(false);
  context.node->long_reads().Run(
      [work = context.node->store().PrepareLeaseKeys(0), readable = auth.Reads(call->principal()),
       allowed]() mutable {
        *allowed = work([&readable](std::string_view key) {
          return readable.Covers(kv::KeySpan::Of(key, {}));
        });
      },
      [call, allowed, response](const absl::Status& status) {
        if (!status.ok()) return call->Finish(status);
        if (!*allowed) return call->Finish(kv::ErrPermissionDenied());
        call->Reply(response);
      });
}

void TimeToLive(const ApiContext& context, const CallRef& call,
                const LeaseTimeToLiveRequest& request, LeaseKeeper& keeper) {
  keeper.TimeToLive(request, [context, call](absl::StatusOr<LeaseTimeToLiveResponse> response) {
    if (!response.ok()) return call->Finish(response.status());
    const absl::Status verdict = JudgeReads(context, *call, response->keys());
    if (!verdict.ok()) return call->Finish(verdict);
    context.node->FillHeader(response->mutable_header());
    call->Reply(*response);
  });
}

constexpr const char* kKeepAlivePath = "/etcdserverpb.Lease/LeaseKeepAlive";

// Renews the leases of one stream concurrently, so that they share the leader's quorum rounds, and
// answers in the order of the requests. Further requests wait while too many are under way or the
// client does not take its answers, up to a bound at which reading pauses.
class KeepAliveCall : public StreamHandler, public std::enable_shared_from_this<KeepAliveCall> {
 public:
  KeepAliveCall(const ApiContext& context, CallRef call)
      : context_(context), call_(std::move(call)) {}

  void OnMessage(std::string_view bytes) override {
    LeaseKeepAliveRequest request;
    if (!ParseRequest(call_, bytes, request)) return;
    waiting_.push_back(request);
    if (waiting_.size() == kWaitingMax) call_->PauseReading();
    Executor* const lane = context_.node->lane();
    const Instant now = lane->Now();
    const Duration silence = now - std::exchange(last_request_, now);
    const bool is_routine =
        request.id() == renewed_id_ && silence >= kRoutineSilenceMin && silence < renewed_ttl_ / 2;
    renewed_id_ = 0;
    if (!is_routine) return Advance();
    SIM_REACHED("lease.renewal_batched");
    lane->RunAt(now + kBatchPeriod - now.time_since_epoch() % kBatchPeriod,
                [weak = weak_from_this()] {
                  if (const auto self = weak.lock()) self->Advance();
                });
  }

  void OnHalfClose() override {
    half_closed_ = true;
    Advance();
  }

  void OnWritable() override { Advance(); }

  void OnClosed() override { call_.reset(); }

 private:
  static constexpr size_t kWaitingMax = 1024;
  static constexpr size_t kRenewingMax = 128;
  // Includes the responses that wait behind a slow renewal, such as that of a lease whose many keys
  // are being deleted. The stream's other leases must not expire meanwhile.
  static constexpr size_t kUnderWayMax = 16 << 10;
  // A routine renewal waits for the end of this period, so that those of a fleet share one message
  // to the leader and one quorum round. It repeats the stream's last renewal after a pause, while
  // over half of the TTL is left.
  static constexpr Duration kBatchPeriod = Milliseconds(50);
  static constexpr Duration kRoutineSilenceMin = Seconds(1);

  using Response = std::optional<absl::StatusOr<LeaseKeepAliveResponse>>;

  bool IsOpen() const { return call_ != nullptr && !finished_; }
  bool CanAsk() const {
    return renewing_ < kRenewingMax && under_way_.size() < kUnderWayMax && call_->Writable();
  }

  // Sends the responses that are due and starts waiting requests. A renewal may complete inside it.
  void Advance() {
    if (std::exchange(advancing_, true)) return;
    const std::shared_ptr<KeepAliveCall> self = shared_from_this();
    while (IsOpen()) {
      if (!under_way_.empty() && under_way_.front()->has_value()) {
        AnswerFirst();
      } else if (!waiting_.empty() && CanAsk()) {
        AskNext();
      } else {
        break;
      }
    }
    if (IsOpen() && half_closed_ && under_way_.empty() && waiting_.empty()) {
      Finish(absl::OkStatus());
    }
    advancing_ = false;
  }

  void AskNext() {
    const LeaseKeepAliveRequest request = waiting_.front();
    waiting_.pop_front();
    ++renewing_;
    const std::shared_ptr<Response> response =
        under_way_.emplace_back(std::make_shared<Response>());
    const absl::Status verdict = JudgeLease(context_, *call_, request.id());
    if (verdict.ok()) {
      Renew(request, response);
    } else {
      JudgeAgain(
          context_, call_, verdict,
          [context = context_, call = call_, id = request.id()] {
            return JudgeLease(context, *call, id);
          },
          [self = shared_from_this(), request, response](const absl::Status& again) {
            if (again.ok()) return self->Renew(request, response);
            self->WriteDown(request, again);
            *response = again;
            self->Advance();
          });
    }
    if (waiting_.size() == kWaitingMax / 2 && IsOpen()) call_->ResumeReading();
  }

  void WriteDown(const LeaseKeepAliveRequest& request, const absl::Status& refusal) {
    if (context_.audit_log == nullptr || !IsOpen()) return;
    context_.audit_log->Write(SourceOf(*call_, kKeepAlivePath), &request, refusal,
                              Duration::zero());
  }

  void Renew(const LeaseKeepAliveRequest& request, const std::shared_ptr<Response>& response) {
    context_.lease_keeper->KeepAlive(request, [self = shared_from_this(), response](
                                                  absl::StatusOr<LeaseKeepAliveResponse> renewed) {
      *response = std::move(renewed);
      --self->renewing_;
      self->Advance();
    });
  }

  void AnswerFirst() {
    absl::StatusOr<LeaseKeepAliveResponse> response = std::move(**under_way_.front());
    under_way_.pop_front();
    if (!response.ok()) return Finish(response.status());
    if (under_way_.empty() && waiting_.empty()) {
      renewed_id_ = response->id();
      renewed_ttl_ = Seconds(response->ttl());
    }
    context_.node->FillHeader(response->mutable_header());
    call_->Send(*response);
  }

  void Finish(const absl::Status& status) {
    finished_ = true;
    call_->Finish(status);
  }

  const ApiContext context_;
  CallRef call_;
  std::deque<LeaseKeepAliveRequest> waiting_;
  std::deque<std::shared_ptr<Response>> under_way_;
  size_t renewing_ = 0;  // of those under way
  Instant last_request_;
  int64_t renewed_id_ = 0;  // the lease of the last request, once that is answered
  Duration renewed_ttl_{};
  bool advancing_ = false;
  bool half_closed_ = false;
  bool finished_ = false;
};

// The call owns its handler, and an answer under way needs it too.
class SharedKeepAlive : public StreamHandler {
 public:
  explicit SharedKeepAlive(std::shared_ptr<KeepAliveCall> shared) : shared_(std::move(shared)) {}
  void OnMessage(std::string_view message) override { shared_->OnMessage(message); }
  void OnHalfClose() override { shared_->OnHalfClose(); }
  void OnWritable() override { shared_->OnWritable(); }
  void OnClosed() override { shared_->OnClosed(); }

 private:
  const std::shared_ptr<KeepAliveCall> shared_;
};

}  // namespace

void AddLeaseService(DispatchTable& table, const ApiContext& context) {
  AddUnary<LeaseGrantRequest>(table, "/etcdserverpb.Lease/LeaseGrant", context, Grant);
  AddUnary<LeaseRevokeRequest>(table, "/etcdserverpb.Lease/LeaseRevoke", context, Revoke);
  AddUnary<LeaseLeasesRequest>(table, "/etcdserverpb.Lease/LeaseLeases", context, Leases);
  AddUnary<LeaseTimeToLiveRequest>(
      table, "/etcdserverpb.Lease/LeaseTimeToLive", context,
      [](const ApiContext& c, const CallRef& call, const LeaseTimeToLiveRequest& request,
         std::string_view) { TimeToLive(c, call, request, *c.lease_keeper); });
  AddStream<LeaseKeepAliveRequest>(
      table, kKeepAlivePath, context, [](const ApiContext& c, const CallRef& call) {
        c.client_redirect->TrackKeepAlive(call);  // no lease can be renewed without a leader
        call->SetHandler(
            std::make_unique<SharedKeepAlive>(std::make_shared<KeepAliveCall>(c, call)));
      });
}

}  // namespace conclave::server
