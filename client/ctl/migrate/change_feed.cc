#include "client/ctl/migrate/change_feed.h"

#include <algorithm>
#include <utility>

#include "client/core/outcome.h"
#include "client/ctl/key_range.h"

namespace conclave::ctl {

void ChangeFeed::OpenStream() {
  // Signs in again if that is needed, which streams do not. Under a rate limit the read could
  // use up the quota that the watch is waiting for.
  if (!rate_limited_) {
    wire::RangeRequest question;
    question.set_key(kNoLimit);
    const auto answer = Tool::CallOn<wire::RangeResponse>(source_, "KV/Range", question);
    if (!answer.ok()) return GiveUp(answer.status());
  }
  wire::WatchRequest request;
  wire::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(kNoLimit);
  create.set_range_end(kNoLimit);
  create.set_start_revision(next_);
  create.set_fragment(true);
  create.set_progress_notify(true);
  open_ = std::make_unique<Open>(
      Open{source_.Stream("/etcdserverpb.Watch/Watch", request.SerializeAsString())});
}

void ChangeFeed::GiveUp(const absl::Status& status) {
  open_ = nullptr;
  rate_limited_ = core::IsRateLimited(status);
  if (patience_ == nullptr) patience_ = std::make_unique<Patience>("the source");
  patience_->Wait(status);
}

std::optional<wire::WatchResponse> ChangeFeed::Next(std::chrono::milliseconds longest) {
  if (open_ == nullptr) OpenStream();
  if (open_ == nullptr) return std::nullopt;
  if (open_->message == nullptr) {
    open_->message = std::make_unique<Awaited<std::optional<std::string>>>(open_->stream.Next());
  }
  const auto message = open_->message->Within(longest);
  if (!message) return std::nullopt;
  open_->message = nullptr;
  wire::WatchResponse response;
  if (!message->ok()) {
    // What lasts, the call before the next stream will tell.
    GiveUp(absl::UnavailableError(message->status().message()));
  } else if (!(*message)->has_value()) {
    GiveUp(absl::UnavailableError("the member closed the watch stream"));
  } else if (!response.ParseFromString(***message)) {
    throw Failure(kError, "cannot parse a watch response from the source");
  } else if (Take(response)) {
    return response;
  }
  return std::nullopt;
}

bool ChangeFeed::Take(const wire::WatchResponse& response) {
  if (response.compact_revision() > 0) {
    throw CompareAgain{"the source has compacted changes that were not copied yet"};
  }
  if (response.canceled()) {
    const std::string& reason = response.cancel_reason();
    const bool denied = reason.find("permission denied") != std::string::npos;
    GiveUp(denied ? absl::PermissionDeniedError(reason) : absl::UnavailableError(reason));
    return false;
  }
  patience_ = nullptr;
  rate_limited_ = false;
  if (response.events_size() == 0) {
    if (!response.created()) next_ = std::max(next_, response.header().revision() + 1);
    return false;
  }
  const std::int64_t last = response.events().rbegin()->kv().mod_revision();
  next_ = std::max(next_, response.fragment() ? last : last + 1);
  return true;
}

}  // namespace conclave::ctl
