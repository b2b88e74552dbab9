#include "jepsen-style-tests/workload/call_recorder.h"

#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "client/core/outcome.h"
#include "jepsen-style-tests/workload/session.h"

namespace conclave::sim {

using checker::Outcome;

// Of one kind of request.
class CallRecorder::KvAttempt : public Attempt {
 public:
  using Parse = checker::KvResponse (*)(std::string_view bytes);

  KvAttempt(const CallRecorder& recorder, std::shared_ptr<Write> write, Parse parse)
      : world_(recorder.world_),
        history_(recorder.history_),
        write_(std::move(write)),
        parse_(parse) {
    ++write_->attempts;
    // An earlier attempt may have been refused; this one may be carried out.
    if (!write_->answered) history_->EndKv(write_->operation, Outcome::kInfo, {}, {}, 0);
  }

  void Answered(std::string_view message) override {
    write_->answered = true;
    history_->EndKv(write_->operation, Outcome::kOk, parse_(message), {}, world_->NowNs());
  }
  void Ended(const CallEnd& end) override {
    // The word of a member that refuses says nothing of the attempts before, but the store's does,
    // unless it only wants to know who asks.
    const bool settled =
        write_->attempts == 1 || (core::IsResult(end.status) && !core::IsTokenEnded(end.status));
    const bool refused = end.refused || (end.answered && CertainlyNotApplied(end.status));
    if (write_->answered || !settled || !refused) return;
    history_->EndKv(write_->operation, Outcome::kFail, {}, std::string(MessageOf(end.status)),
                    world_->NowNs());
  }

 private:
  const World* const world_;
  History* const history_;
  const std::shared_ptr<Write> write_;
  const Parse parse_;
};

template <typename Request, typename Response>
std::unique_ptr<CallRecorder::Attempt> CallRecorder::BeginKv(const CallRequest& request) {
  std::shared_ptr<Write> write;
  // Reads have no id, and each attempt is one of its own.
  const bool identified = !request.request_id.empty();
  if (identified) write = writes_[request.request_id];
  if (write == nullptr) {
    Request message;
    CHECK(message.ParseFromString(request.message));
    write = std::make_shared<Write>();
    write->operation = history_->BeginKv(client_, std::move(message), world_->NowNs());
    if (identified) writes_[request.request_id] = write;
  }
  return std::make_unique<KvAttempt>(*this, write, [](std::string_view bytes) {
    Response response;
    CHECK(response.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())));
    return checker::KvResponse(std::move(response));
  });
}

// A grant or a revoke. Of a grant whose first answer was lost there is nothing to check.
class CallRecorder::LeaseAttempt : public Attempt {
 public:
  LeaseAttempt(CallRecorder* recorder, const CallRequest& request, int64_t called_ns)
      : recorder_(recorder),
        world_(recorder->world_),
        history_(recorder->history_),
        grants_(request.path.ends_with("Grant")),
        called_ns_(called_ns) {
    if (!grants_) CHECK(revoke_.ParseFromString(request.message));
  }

  void Answered(std::string_view message) override {
    if (!grants_) {
      history_->leases().revokes.push_back(
          {.lease = revoke_.id(), .called_ns = called_ns_, .returned_ns = world_->NowNs()});
      answered_ = true;
      return;
    }
    etcdserverpb::LeaseGrantResponse response;
    CHECK(response.ParseFromArray(message.data(), static_cast<int>(message.size())));
    // Two attempts may both be answered.
    if (!recorder_->grants_.insert(response.id()).second) return;
    history_->leases().grants.push_back({.lease = response.id(),
                                         .ttl_s = response.ttl(),
                                         .called_ns = called_ns_,
                                         .returned_ns = world_->NowNs()});
  }
  // An unanswered revoke may have ended the lease, and must be known.
  ~LeaseAttempt() override {
    if (grants_ || answered_) return;
    history_->leases().revokes.push_back(
        {.lease = revoke_.id(), .called_ns = called_ns_, .outcome = Outcome::kInfo});
  }
  LeaseAttempt(const LeaseAttempt&) = delete;
  LeaseAttempt& operator=(const LeaseAttempt&) = delete;

 private:
  CallRecorder* const recorder_;
  const World* const world_;
  History* const history_;
  const bool grants_;
  const int64_t called_ns_;
  etcdserverpb::LeaseRevokeRequest revoke_;
  bool answered_ = false;
};

// A stream of keepalives: answers come in the order of the requests.
class CallRecorder::KeepAlives : public Attempt {
 public:
  explicit KeepAlives(const CallRecorder& recorder)
      : world_(recorder.world_), history_(recorder.history_) {}

  void Sent(std::string_view message) override {
    etcdserverpb::LeaseKeepAliveRequest request;
    CHECK(request.ParseFromArray(message.data(), static_cast<int>(message.size())));
    std::vector<checker::LeaseKeepAlive>& all = history_->leases().keepalives;
    open_.push_back(all.size());
    all.push_back({.lease = request.id(), .called_ns = world_->NowNs(), .outcome = Outcome::kInfo});
  }
  void Answered(std::string_view message) override {
    if (open_.empty()) return;
    etcdserverpb::LeaseKeepAliveResponse response;
    CHECK(response.ParseFromArray(message.data(), static_cast<int>(message.size())));
    checker::LeaseKeepAlive& answered = history_->leases().keepalives[open_.front()];
    open_.pop_front();
    answered.ttl_s = response.ttl();
    answered.returned_ns = world_->NowNs();
    answered.outcome = Outcome::kOk;
  }

 private:
  const World* const world_;
  History* const history_;
  std::deque<size_t> open_;
};

std::unique_ptr<CallRecorder::Attempt> CallRecorder::Begin(const CallRequest& request) {
  using namespace etcdserverpb;
  const std::string_view path = request.path;
  if (path == "/etcdserverpb.KV/Put") return BeginKv<PutRequest, PutResponse>(request);
  if (path == "/etcdserverpb.KV/Range") return BeginKv<RangeRequest, RangeResponse>(request);
  if (path == "/etcdserverpb.KV/Txn") return BeginKv<TxnRequest, TxnResponse>(request);
  if (path == "/etcdserverpb.KV/DeleteRange") {
    return BeginKv<DeleteRangeRequest, DeleteRangeResponse>(request);
  }
  if (path == "/etcdserverpb.KV/Compact") {
    return BeginKv<CompactionRequest, CompactionResponse>(request);
  }
  if (path == "/etcdserverpb.Lease/LeaseKeepAlive") return std::make_unique<KeepAlives>(*this);
  if (path == "/etcdserverpb.Lease/LeaseGrant" || path == "/etcdserverpb.Lease/LeaseRevoke") {
    // The first attempt may be the one that was carried out.
    if (!keeps_results_ && path.ends_with("Grant")) {
      LeaseGrantRequest grant;
      CHECK(grant.ParseFromString(request.message));
      if (!grants_begun_.insert(grant.id()).second) {
        history_->leases().granted_again.insert(grant.id());
      }
    }
    const int64_t called_ns =
        request.request_id.empty()
            ? world_->NowNs()
            : lease_calls_.emplace(request.request_id, world_->NowNs()).first->second;
    return std::make_unique<LeaseAttempt>(this, request, called_ns);
  }
  return std::make_unique<Attempt>();
}

}  // namespace conclave::sim
