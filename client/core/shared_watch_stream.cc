#include "client/core/shared_watch_stream.h"

#include <algorithm>
#include <utility>

#include "client/core/outcome.h"
#include "client/core/patience.h"

namespace conclave::core {
namespace {

// The watch ID of a progress notification for all watches.
constexpr int64_t kWholeStream = -1;

// nginx resets a stream after 1 MiB of requests. The watches that are then created again must fit.
constexpr size_t kRequestBytesMax = size_t{256} << 10;
constexpr size_t kQueuedBytesMax = size_t{4} << 20;
constexpr size_t kResponseOverheadBytes = 512;  // of a parsed response, beyond its serialized size

// On a slow link a large event delays all other responses, so the member appears silent and the
// client leaves it. If that ends several streams in a row before any event arrives, each one gets
// more time to finish its message.
constexpr Duration kGraceMax = Seconds(64);
constexpr Duration kLongLivedStream = Seconds(30);

// Returns the status that the cancellation of a watcher stands for.
absl::Status StatusOfReason(const wire::WatchResponse& response) {
  if (response.compact_revision() > 0) {
    return absl::OutOfRangeError("etcdserver: mvcc: required revision has been compacted");
  }
  const std::string& reason = response.cancel_reason();
  if (reason.find("permission denied") != std::string::npos) {
    return absl::PermissionDeniedError(reason);
  }
  if (reason.find("no leader") != std::string::npos) return absl::UnavailableError(reason);
  if (reason.find("conclave: rate limit") != std::string::npos) {
    return absl::ResourceExhaustedError(reason);
  }
  return absl::InvalidArgumentError(reason.empty() ? "the server cancelled the watch" : reason);
}

}  // namespace

// ---- Subscription. ----

SharedWatchStream::Subscription::Subscription(SharedWatchStream& stream,
                                              wire::WatchCreateRequest request, Signal* changed)
    : stream_(stream.weak_from_this()), changed_(changed) {
  *request_.mutable_create_request() = std::move(request);
  id_ = stream.Add(this);
}

SharedWatchStream::Subscription::~Subscription() {
  if (const std::shared_ptr<SharedWatchStream> stream = stream_.lock()) stream->Remove(id_);
}

void SharedWatchStream::Subscription::Push(wire::WatchResponse response, size_t bytes) {
  queue_.push_back({std::move(response), bytes + kResponseOverheadBytes});
  queued_bytes_ += queue_.back().bytes;
  changed_->Set();
}

std::optional<wire::WatchResponse> SharedWatchStream::Subscription::Take() {
  if (queue_.empty()) return std::nullopt;
  Queued first = std::move(queue_.front());
  queue_.pop_front();
  queued_bytes_ -= first.bytes;
  return std::move(first.response);
}

// ---- The set of subscriptions. ----

SharedWatchStream::SharedWatchStream(Calls* calls, const KeyNamespace* keys,
                                     RestoreDetector* restores)
    : calls_(calls), keys_(keys), restores_(restores), added_(&calls->lane()) {}

bool SharedWatchStream::full() const { return request_bytes_ >= kRequestBytesMax; }

int64_t SharedWatchStream::Add(Subscription* subscription) {
  const int64_t id = ++last_id_;
  wire::WatchCreateRequest& create = *subscription->request_.mutable_create_request();
  create.set_watch_id(id);
  keys_->AddTo(create);
  if (!run_) run_.emplace(Run()).Start();
  subscriptions_.emplace(id, subscription);
  request_bytes_ += subscription->request_.ByteSizeLong();
  if (stream_ == nullptr) {
    added_.Set();
  } else {
    unconfirmed_.push_back(id);
    stream_->Send(subscription->request_.SerializeAsString());
  }
  return id;
}

void SharedWatchStream::Remove(int64_t id) {
  const auto removed = subscriptions_.extract(id);
  if (removed.empty()) return;
  request_bytes_ -= removed.mapped()->request_.ByteSizeLong();
  // An unconfirmed watcher is cancelled when the server has named it.
  const std::optional<int64_t> server_id = removed.mapped()->server_id_;
  if (server_id && by_server_id_.erase(*server_id) > 0) SendCancel(*server_id);
}

void SharedWatchStream::End(int64_t id, const absl::Status& status) {
  const auto found = subscriptions_.find(id);
  if (found == subscriptions_.end()) return;
  found->second->status_ = status;
  found->second->changed_->Set();
  Remove(id);
}

// ---- The stream. ----

void SharedWatchStream::SendCancel(int64_t server_id) {
  wire::WatchRequest request;
  request.mutable_cancel_request()->set_watch_id(server_id);
  stream_->Send(request.SerializeAsString());
}

Co<void> SharedWatchStream::Run() {
  while (true) {
    while (subscriptions_.empty()) co_await added_.Wait();
    absl::StatusOr<std::string> token = co_await calls_->Connect(kRepeatedCall);
    absl::Status status = token.status();
    if (token.ok() && !subscriptions_.empty()) {
      Co<absl::Status> serve = Serve(*std::move(token));
      const absl::Status failure = co_await serve;
      unconfirmed_.clear();
      by_server_id_.clear();
      status = calls_->Discard(std::exchange(stream_, nullptr), failure);
    }
    while (!subscriptions_.empty()) End(subscriptions_.begin()->first, status);
  }
}

Co<absl::Status> SharedWatchStream::Serve(std::string token) {
  for (const auto& [id, subscription] : subscriptions_) {
    unconfirmed_.push_back(id);
    std::string message = subscription->request_.SerializeAsString();
    if (stream_ != nullptr) {
      stream_->Send(std::move(message));
      continue;
    }
    StreamSpec spec{.method = "/etcdserverpb.Watch/Watch", .more = true, .grace = grace_};
    spec.message = std::move(message);
    stream_ = calls_->Begin(std::move(spec), token);
  }
  const Instant long_lived = After(calls_->lane().Now(), kLongLivedStream + grace_);
  const Duration next_grace = std::clamp(2 * grace_, Seconds(1), kGraceMax);
  grace_ = next_grace;  // until an event arrives
  absl::Status status;
  while (status.ok()) {
    const absl::StatusOr<std::optional<std::string>> message = co_await stream_->Next();
    status = message.status();
    if (!status.ok()) break;
    status = message->has_value() ? Dispatch(**message)
                                  : absl::UnavailableError("the member closed the watch stream");
  }
  if (!stream_->abandoned() || calls_->lane().Now() >= long_lived) grace_ = Duration::zero();
  co_return status;
}

absl::Status SharedWatchStream::Dispatch(const std::string& message) {
  wire::WatchResponse response;
  if (!response.ParseFromString(message)) {
    return absl::InternalError("cannot parse a watch response");
  }
  restores_->Observe(response.header());
  if (response.created()) {
    if (absl::Status status = Confirm(response); !status.ok()) return status;
  }
  if (!response.events().empty()) grace_ = Duration::zero();
  if (response.watch_id() == kWholeStream && !response.created() && !response.canceled()) {
    for (const auto& [server_id, id] : by_server_id_) {
      Subscription& subscription = *subscriptions_.at(id);
      if (!subscription.request_.create_request().progress_after_events()) continue;
      subscription.progress_ = response.header().revision();
      subscription.changed_->Set();
    }
  }
  const auto found = by_server_id_.find(response.watch_id());
  if (found == by_server_id_.end()) return absl::OkStatus();
  const int64_t id = found->second;
  Subscription& subscription = *subscriptions_.at(id);
  if (response.canceled()) {
    End(id, StatusOfReason(response));
  } else if (subscription.queued_bytes_ >= kQueuedBytesMax) {
    End(id, FellBehindError());
  } else {
    keys_->RemoveFrom(response);
    subscription.Push(std::move(response), message.size());
  }
  return absl::OkStatus();
}

absl::Status SharedWatchStream::Confirm(const wire::WatchResponse& response) {
  if (unconfirmed_.empty()) return absl::OkStatus();
  // A rejection has no ID. It answers the oldest request, as does an ID that the server chose.
  auto answered = std::find(unconfirmed_.begin(), unconfirmed_.end(), response.watch_id());
  if (answered == unconfirmed_.end()) answered = unconfirmed_.begin();
  const int64_t id = *answered;
  unconfirmed_.erase(answered);
  if (response.canceled()) {
    absl::Status rejection = StatusOfReason(response);
    // The token is part of the stream, so a new token needs a new stream.
    if (IsTokenEnded(rejection) && calls_->sign_in().Renew(stream_->token())) return rejection;
    End(id, rejection);
  } else if (const auto found = subscriptions_.find(id); found != subscriptions_.end()) {
    found->second->server_id_ = response.watch_id();
    by_server_id_[response.watch_id()] = id;
  } else {
    SendCancel(response.watch_id());
  }
  return absl::OkStatus();
}

}  // namespace conclave::core
