#include "client/core/shared_keepalive_stream.h"

#include <algorithm>
#include <utility>

#include "client/core/outcome.h"
#include "client/proto/rpc.pb.h"

namespace conclave::core {

Co<absl::StatusOr<LeaseTerm>> SharedKeepAliveStream::Renew(int64_t lease, Duration timeout) {
  while (true) {
    std::string token;
    if (stream_ == nullptr) {
      absl::StatusOr<std::string> connected = co_await calls_->Connect(Duration::max());
      if (!connected.ok()) co_return connected.status();
      token = *std::move(connected);
    }
    const std::shared_ptr<Request> request = Send(lease, token);
    const Instant begun = calls_->lane().Now();
    while (!request->result) {
      // The server answers in order, so a request may wait behind many others.
      const Instant silent = After(std::max(begun, answered_), timeout);
      if (calls_->lane().Now() >= silent) {
        reader_.reset();
        calls_->endpoints().Leave(stream_->link());
        Fail(absl::DeadlineExceededError("no response to a keepalive in time"));
      } else {
        co_await request->ended.WaitUntil(silent);
      }
    }
    if (!request->resend) co_return *request->result;
  }
}

std::shared_ptr<SharedKeepAliveStream::Request> SharedKeepAliveStream::Send(
    int64_t lease, const std::string& token) {
  auto request = std::make_shared<Request>(&calls_->lane());
  request->lease = lease;
  request->sent = calls_->clock().Now();
  unanswered_.push_back(request);
  wire::LeaseKeepAliveRequest message;
  message.set_id(lease);
  if (stream_ != nullptr) {
    stream_->Send(message.SerializeAsString());
    return request;
  }
  stream_ = calls_->Begin({.method = "/etcdserverpb.Lease/LeaseKeepAlive",
                           .message = message.SerializeAsString(),
                           .more = true},
                          token);
  reader_.emplace(ReadResponses()).Start();
  return request;
}

Co<void> SharedKeepAliveStream::ReadResponses() {
  while (true) {
    const absl::StatusOr<std::optional<std::string>> message = co_await stream_->Next();
    if (!message.ok()) co_return Fail(message.status());
    wire::LeaseKeepAliveResponse response;
    if (!message->has_value() || !response.ParseFromString(**message)) {
      co_return Fail(absl::UnavailableError("the member closed the keepalive stream"));
    }
    // The oldest request for the lease, so that its horizon is never too late.
    const auto found =
        std::find_if(unanswered_.begin(), unanswered_.end(),
                     [id = response.id()](const auto& request) { return request->lease == id; });
    if (found == unanswered_.end()) continue;
    answered_ = calls_->lane().Now();
    (*found)->result = LeaseTerm{.sent = (*found)->sent,
                                 .ttl_s = response.ttl(),
                                 .cluster_id = response.header().cluster_id()};
    (*found)->ended.Set();
    unanswered_.erase(found);
  }
}

void SharedKeepAliveStream::Fail(const absl::Status& failure) {
  const absl::Status status = calls_->Discard(std::exchange(stream_, nullptr), failure);
  for (const std::shared_ptr<Request>& request : unanswered_) {
    request->result = status;
    // A rejection, such as PermissionDenied, concerns only the oldest request.
    request->resend = !IsPassing(status) && request != unanswered_.front();
    request->ended.Set();
  }
  unanswered_.clear();
}

}  // namespace conclave::core
