#include "server/api/locks/observation.h"

#include <utility>
#include <vector>

#include "base/probe.h"
#include "kvstore/proto/election.pb.h"
#include "server/api/locks/queue_layout.h"

namespace conclave::server {

namespace {

constexpr Duration kLookAgainAfter = Milliseconds(100);  // one that has failed

// Of somebody who stands there now, while there is nobody.
kv::WatchCreate WatchForFirst(const std::string& name) {
  const etcdserverpb::RangeRequest queue = FirstInQueue(name);
  kv::WatchCreate watch = WatchKey(queue.key());
  watch.range_end = queue.range_end();
  watch.no_delete = true;
  return watch;
}

}  // namespace

Observation::Observation(const ApiContext& context, CallRef call, std::string name)
    : context_(context),
      call_(std::move(call)),
      memory_(context.reply_budget, call_, EvictionCost::kLoseWatch),
      name_(std::move(name)) {}

Observation::~Observation() {
  if (timer_ != 0) context_.node->lane()->CancelTimer(timer_);
}

void Observation::Look() {
  waits_for_client_ = !call_->Writable();
  if (waits_for_client_) {
    SIM_REACHED("api.observe.waits_for_client");
    return;
  }
  etcdserverpb::RangeRequest first = FirstInQueue(name_);
  // What has told of a change is in this member's state.
  first.set_serializable(looked_);
  question_ = Ask<etcdserverpb::RangeResponse>(
      context_, call_, "/etcdserverpb.KV/Range", first,
      [this](absl::StatusOr<etcdserverpb::RangeResponse> response) {
        OnLooked(std::move(response));
      });
}

void Observation::OnLooked(absl::StatusOr<etcdserverpb::RangeResponse> response) {
  if (Passes(response.status())) {
    Executor* const lane = context_.node->lane();
    timer_ = lane->RunAt(lane->Now() + kLookAgainAfter, [this] {
      timer_ = 0;
      Look();
    });
    return;
  }
  if (!response.ok()) return call_->Finish(WithoutCode(response.status()));
  looked_ = true;
  const int64_t revision = response->header().revision();
  kv::WatchCreate next = WatchForFirst(name_);
  if (response->kvs_size() > 0) {
    mvccpb::KeyValue& leader = *response->mutable_kvs(0);
    next = WatchKey(leader.key());
    if (leader.mod_revision() != std::exchange(sent_, leader.mod_revision())) {
      v3electionpb::LeaderResponse news;
      *news.mutable_header() = response->header();
      *news.mutable_kv() = std::move(leader);
      call_->Send(news);
      memory_.OnSent(news.ByteSizeLong());
    }
  }
  changes_.emplace(context_, call_, name_, std::vector{std::move(next)}, revision, [this] {
    changes_.reset();
    Look();
  });
}

void Observation::OnWritable() {
  if (waits_for_client_) Look();
}

void Observation::OnClosed() {
  question_ = Question();
  changes_.reset();
  if (timer_ != 0) context_.node->lane()->CancelTimer(std::exchange(timer_, 0));
  call_.reset();
}

}  // namespace conclave::server
