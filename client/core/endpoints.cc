#include "client/core/endpoints.h"

#include <algorithm>
#include <utility>

namespace conclave::core {
namespace {

// How long one endpoint has before the next is tried beside it.
constexpr Duration kHeadStart = Milliseconds(250);

bool Lasts(const absl::Status& state) {
  return absl::IsInvalidArgument(state) || absl::IsFailedPrecondition(state);
}

}  // namespace

Endpoints::Endpoints(std::vector<std::string> endpoints, Transport* transport, Executor* lane,
                     Random random, std::function<void(const std::shared_ptr<Link>&)> connected)
    : endpoints_(std::move(endpoints)),
      given_(endpoints_.size()),
      transport_(transport),
      lane_(lane),
      connected_(std::move(connected)),
      again_(lane) {
  for (size_t left = endpoints_.size(); left > 1; --left) {
    std::swap(endpoints_[left - 1], endpoints_[random.Below(left)]);
  }
}

absl::Status Endpoints::hopeless() const {
  if (endpoints_.empty()) return absl::InvalidArgumentError("the client has no endpoints");
  for (const std::string& endpoint : endpoints_) {
    if (!faults_.contains(endpoint)) return absl::OkStatus();
  }
  return faults_.at(endpoints_.front());
}

size_t Endpoints::count() const {
  size_t addresses = 0;
  for (const std::string& endpoint : endpoints_) addresses += transport_->CountAddresses(endpoint);
  return addresses;
}

void Endpoints::SetOthers(const std::vector<std::string>& others) {
  endpoints_.resize(given_);
  for (const std::string& other : others) {
    const bool known = std::find(endpoints_.begin(), endpoints_.end(), other) != endpoints_.end();
    if (!known) endpoints_.push_back(other);
  }
}

uint64_t Endpoints::Wait(std::function<void()> changed) {
  waiters_.emplace(++last_waiter_, std::move(changed));
  if (current_ == nullptr && !again_.running()) DialNext();
  return last_waiter_;
}

void Endpoints::Forget(uint64_t waiter) { waiters_.erase(waiter); }

void Endpoints::TellWaiters() {
  // Who is told may wait again, or stop waiting.
  for (const auto& [waiter, changed] : std::map(waiters_)) {
    if (waiters_.contains(waiter)) changed();
  }
}

void Endpoints::DialNext() {
  if (endpoints_.empty() || current_ != nullptr || waiters_.empty()) return;
  const std::string& endpoint = endpoints_[next_++ % endpoints_.size()];
  const bool dialled = std::any_of(dials_.begin(), dials_.end(), [&](const auto& dial) {
    return dial.second.endpoint == endpoint;
  });
  if (!dialled) {
    const uint64_t id = ++last_dial_;
    dials_[id].endpoint = endpoint;
    dials_[id].connection = transport_->Connect(
        endpoint, [this, id](const absl::Status& state) { OnState(id, state); });
  }
  again_.Start(kHeadStart, [this] { DialNext(); });
}

void Endpoints::OnState(uint64_t dial, const absl::Status& state) {
  if (state.ok()) {
    OnUp(dial);
  } else {
    OnFailure(dial, state);
  }
}

void Endpoints::OnUp(uint64_t dial) {
  const auto found = dials_.find(dial);
  if (found == dials_.end()) return;
  faults_.clear();
  last_failure_ = absl::OkStatus();
  pause_.Reset();
  again_.Cancel();
  current_ = std::make_shared<Link>(found->second.endpoint, std::move(found->second.connection),
                                    lane_->Now());
  current_dial_ = dial;
  dials_.clear();
  connected_(current_);
  TellWaiters();
}

void Endpoints::OnFailure(uint64_t dial, const absl::Status& state) {
  if (dial == current_dial_ && current_ != nullptr) {
    last_failure_ = state;
    Leave(current_);
    return;
  }
  const auto found = dials_.find(dial);
  if (found == dials_.end()) return;
  last_failure_ = state;
  if (Lasts(state)) faults_[found->second.endpoint] = state;
  dials_.erase(found);
  if (dials_.empty()) {
    again_.Start(pause_.Next(), [this] { DialNext(); });
  }
  TellWaiters();
}

void Endpoints::Leave(const std::shared_ptr<Link>& link) {
  const std::shared_ptr<Link> left = link;
  if (left == current_) {
    current_ = nullptr;
    // The member that was left comes last.
    const auto at = std::find(endpoints_.begin(), endpoints_.end(), left->endpoint());
    next_ = static_cast<size_t>(at - endpoints_.begin()) + 1;
    if (!waiters_.empty() && !again_.running()) DialNext();
  }
  left->Leave();
}

}  // namespace conclave::core
