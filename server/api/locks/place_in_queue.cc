#include "server/api/locks/place_in_queue.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/restored_revision.h"
#include "server/api/locks/queue_layout.h"

namespace conclave::server {

namespace {

using etcdserverpb::LeaseGrantRequest;
using etcdserverpb::LeaseGrantResponse;
using etcdserverpb::RangeResponse;
using etcdserverpb::ResponseHeader;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

constexpr int64_t kLeaseTtlSeconds = 60;
constexpr Duration kRest = Milliseconds(100);  // before what has failed is tried again
constexpr const char* kTxnPath = "/etcdserverpb.KV/Txn";

void PutInQueue(const QueueRequest& request, const std::string& key, TxnRequest& txn) {
  etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(key);
  put.set_value(request.value);
  put.set_lease(request.lease);
}

etcdserverpb::RangeRequest WithoutValue(const std::string& key) {
  etcdserverpb::RangeRequest get;
  get.set_key(key);
  get.set_keys_only(true);
  return get;
}

}  // namespace

PlaceInQueue::PlaceInQueue(const ApiContext& context, CallRef call, QueueRequest request,
                           Reply reply, absl::AnyInvocable<void()> over)
    : context_(context),
      call_(std::move(call)),
      request_(std::move(request)),
      reply_(std::move(reply)),
      over_(std::move(over)) {}

PlaceInQueue::~PlaceInQueue() {
  if (timer_ != 0) context_.node->lane()->CancelTimer(timer_);
}

void PlaceInQueue::Begin() { request_.lease == 0 ? GrantLease() : Enter(); }

void PlaceInQueue::GrantLease() {
  LeaseGrantRequest grant;
  grant.set_ttl(kLeaseTtlSeconds);
  question_ = Ask<LeaseGrantResponse>(context_, call_, "/etcdserverpb.Lease/LeaseGrant", grant,
                                      [this](absl::StatusOr<LeaseGrantResponse> granted) {
                                        if (!granted.ok()) return Fail(granted.status());
                                        request_.lease = granted->id();
                                        Enter();
                                      });
}

void PlaceInQueue::Enter() {
  key_ = QueueKey(request_.name, request_.lease);
  TxnRequest txn;
  *txn.add_compare() = IfCreatedAt(key_, 0);
  PutInQueue(request_, key_, txn);
  *txn.add_failure()->mutable_request_range() = WithoutValue(key_);
  etcdserverpb::RangeRequest first = FirstInQueue(request_.name);
  first.set_keys_only(true);
  *txn.add_success()->mutable_request_range() = first;
  *txn.add_failure()->mutable_request_range() = first;
  Write(std::move(txn), &PlaceInQueue::OnEntered);
}

void PlaceInQueue::OnEntered(const TxnResponse& response) {
  const mvccpb::KeyValue& first = response.responses(1).response_range().kvs(0);
  if (response.succeeded()) {
    created_ = put_at_ = response.header().revision();
    owns_ = first.create_revision() == created_;
    return Proceed(response.header());
  }
  SIM_REACHED("api.queue.key_of_former_call");
  const mvccpb::KeyValue& own = response.responses(0).response_range().kvs(0);
  created_ = own.create_revision();
  owns_ = first.create_revision() == created_;
  ahead_ = first;
  if (client_gone_) return End();
  if (kv::PrecedesRestore(context_.node->store(), created_)) return DeleteRestoredKey();
  TakeOver(own.mod_revision());
}

void PlaceInQueue::DeleteRestoredKey() {
  TxnRequest txn;
  *txn.add_compare() = IfCreatedAt(key_, created_);
  txn.add_success()->mutable_request_delete_range()->set_key(key_);
  Write(std::move(txn), &PlaceInQueue::OnRestoredKeyDeleted);
}

void PlaceInQueue::OnRestoredKeyDeleted(const TxnResponse&) { client_gone_ ? End() : Enter(); }

void PlaceInQueue::TakeOver(int64_t modified) {
  TxnRequest txn;
  *txn.add_compare() = IfModifiedAt(key_, modified);
  PutInQueue(request_, key_, txn);
  Write(std::move(txn), &PlaceInQueue::OnTakenOver);
}

void PlaceInQueue::OnTakenOver(const TxnResponse& response) {
  if (!response.succeeded()) {
    SIM_REACHED("api.queue.former_call_was_quicker");
    return client_gone_ ? End() : Enter();
  }
  took_over_ = true;
  // The client may have been told before that it owns, and rely on it.
  put_at_ = owns_ ? 0 : response.header().revision();
  Proceed(response.header());
}

void PlaceInQueue::Proceed(const ResponseHeader& header) {
  if (client_gone_) return Leave();
  if (owns_) return TakeTurn(header);
  Look();
}

void PlaceInQueue::Look() {
  TxnRequest txn;
  *txn.add_success()->mutable_request_range() = WithoutValue(key_);
  *txn.add_success()->mutable_request_range() = AheadInQueue(request_.name, created_);
  question_ = Ask<TxnResponse>(
      context_, call_, kTxnPath, txn, [this](absl::StatusOr<TxnResponse> response) {
        if (response.ok()) return OnLooked(*response);
        Passes(response.status()) ? TryAgain(&PlaceInQueue::Look) : Fail(response.status());
      });
}

void PlaceInQueue::OnLooked(const TxnResponse& response) {
  const RangeResponse& own = response.responses(0).response_range();
  const bool stands = own.kvs_size() > 0 && own.kvs(0).create_revision() == created_;
  if (!stands && !SEEDED_BUG(kOwnKeyNotReadAgain)) {
    SIM_REACHED("api.queue.own_key_gone");
    put_at_ = 0;
    return Fail(absl::UnknownError(request_.key_gone));
  }
  const RangeResponse& ahead = response.responses(1).response_range();
  owns_ = ahead.kvs_size() == 0 || SEEDED_BUG(kTurnBeforeOthersLeave);
  if (owns_) return TakeTurn(response.header());
  ahead_ = ahead.kvs(0);
  changes_.emplace(context_, call_, request_.name,
                   std::vector{WatchDeletion(key_), WatchDeletion(ahead_.key())},
                   response.header().revision(), [this] {
                     changes_.reset();
                     Look();
                   });
}

void PlaceInQueue::Write(TxnRequest txn, Written then) {
  txn_ = std::move(txn);
  written_ = then;
  request_id_ = fmt::format("conclave-place-{:x}", context_.node->leases().DrawId());
  SendWrite();
}

void PlaceInQueue::SendWrite() {
  question_ = Ask<TxnResponse>(
      context_, call_, kTxnPath, txn_,
      [this](absl::StatusOr<TxnResponse> response) {
        if (absl::IsUnavailable(response.status())) {
          SIM_REACHED("api.queue.outcome_unknown");
          client_gone_ = true;
          call_->Finish(WithoutCode(response.status()));
          return TryAgain(&PlaceInQueue::SendWrite);
        }
        request_id_.clear();
        response.ok() ? (this->*written_)(*response) : Fail(response.status());
      },
      request_id_);
}

void PlaceInQueue::TakeTurn(const ResponseHeader& header) {
  if (!call_->open()) return OnClientGone();
  reply_({.header = header, .key = key_, .created = created_, .lease = request_.lease});
  End();
}

void PlaceInQueue::Fail(const absl::Status& status) {
  client_gone_ = true;
  call_->Finish(WithoutCode(status));
  Leave();
}

void PlaceInQueue::OnClientGone() {
  if (std::exchange(client_gone_, true)) return;
  if (!request_id_.empty()) return;  // the key may be there or not: what is under way will tell
  SIM_REACHED("api.queue.client_gone");
  question_ = Question();
  changes_.reset();
  if (timer_ != 0) context_.node->lane()->CancelTimer(std::exchange(timer_, 0));
  Leave();
}

void PlaceInQueue::Leave() {
  if (put_at_ == 0) return End();
  TxnRequest txn;
  *txn.add_compare() = SEEDED_BUG(kPlaceOfLaterCallRemoved) ? IfCreatedAt(key_, created_)
                                                            : IfModifiedAt(key_, put_at_);
  // The former call may have told the client meanwhile that it owns.
  if (took_over_) *txn.add_compare() = IfCreatedAt(ahead_.key(), ahead_.create_revision());
  txn.add_success()->mutable_request_delete_range()->set_key(key_);
  // By the member: the client may have lost its rights, but the key must not stay for that.
  const kv::Principal member = AsksForUsers(context_) ? kv::Principal::Member() : kv::Principal();
  context_.node->Propose(
      kv::CommandKind::kTxn, txn.SerializeAsString(),
      [weak = weak_from_this()](const kv::ApplyResult& result) {
        const std::shared_ptr<PlaceInQueue> place = weak.lock();
        if (place == nullptr) return;
        result.status.ok() ? place->End() : place->TryAgain(&PlaceInQueue::Leave);
      },
      {}, member);
}

void PlaceInQueue::TryAgain(void (PlaceInQueue::*step)()) {
  Executor* const lane = context_.node->lane();
  timer_ = lane->RunAt(lane->Now() + kRest, [this, step] {
    timer_ = 0;
    (this->*step)();
  });
}

void PlaceInQueue::End() {
  absl::AnyInvocable<void()> over = std::move(over_);
  over();
}

}  // namespace conclave::server
