#include "client/core/sign_in.h"

#include <utility>

#include "client/core/outcome.h"

namespace conclave::core {

SignIn::SignIn(Executor* lane, std::string given, Fetch fetch)
    : lane_(lane), fetch_(std::move(fetch)), fetched_(lane) {
  if (fetch_ == nullptr) token_ = std::move(given);
}

bool SignIn::Renew(const std::string& ended) {
  if (fetch_ == nullptr) return false;
  if (token_ == ended) token_.reset();
  return true;
}

Co<void> SignIn::FetchToken() {
  absl::StatusOr<std::string> fetched = co_await fetch_();
  if (fetched.ok()) {
    token_ = *std::move(fetched);
  } else if (!IsPassing(fetched.status())) {
    ++rejections_;
    rejection_ = fetched.status();
  }
  fetched_.Notify();
}

Co<absl::StatusOr<std::optional<std::string>>> SignIn::Token(Instant deadline) {
  const uint64_t rejections = rejections_;
  while (!token_.has_value()) {
    if (rejections_ != rejections) co_return rejection_;
    if (lane_->Now() >= deadline) co_return std::nullopt;
    if (fetcher_ && !fetcher_->done()) {
      co_await fetched_.WaitUntil(deadline);
    } else {
      fetcher_.emplace(FetchToken()).Start();
    }
  }
  co_return token_;
}

}  // namespace conclave::core
