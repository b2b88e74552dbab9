#include "client/core/endpoints.h"

#include <algorithm>
#include <utility>

#include "client/core/outcome.h"
#include "client/transport/endpoint.h"

namespace conclave::core {
namespace {

// How long one endpoint has before the next is tried beside it.
constexpr Duration kHeadStart = Milliseconds(250);
// The longest pause after a connection ends.
constexpr Duration kFirstPause = Milliseconds(10);

}  // namespace

Endpoints::Endpoints(std::vector<std::string> endpoints, Transport* transport, Executor* lane,
                     Random random, std::function<void(const std::shared_ptr<Link>&)> connected)
    : transport_(transport),
      lane_(lane),
      connected_(std::move(connected)),
      pace_(random.Stream("pace")),
      given_(lane),
      discovered_(lane) {
  for (size_t left = endpoints.size(); left > 1; --left) {
    std::swap(endpoints[left - 1], endpoints[random.Below(left)]);
  }
  given_.endpoints = std::move(endpoints);
  discovered_.next = random.Below(1024);  // spreads the clients over the members
}

absl::Status Endpoints::SetupError(Instant since) const {
  if (given().empty()) return absl::InvalidArgumentError("the client has no endpoints");
  absl::Status error;
  if (current_dial_ != 0) return error;
  for (const std::string& endpoint : given()) {
    const auto found = setup_failures_.find(endpoint);
    if (found == setup_failures_.end() || found->second.valid_until < since)
      return absl::OkStatus();
    if (error.ok() || IsTemporary(found->second.status)) error = found->second.status;
  }
  return error;
}

size_t Endpoints::count() const {
  size_t addresses = discovered_.endpoints.size();
  for (const std::string& endpoint : given()) addresses += transport_->CountAddresses(endpoint);
  return addresses;
}

void Endpoints::SetDiscovered(const std::vector<std::string>& endpoints,
                              std::optional<MemberCheck> check) {
  check_ = check;
  discovered_.endpoints.clear();
  for (const std::string& endpoint : endpoints) {
    const auto same = [parsed = ParseEndpoint(endpoint)](const std::string& other) {
      return ParseEndpoint(other) == parsed;
    };
    if (std::ranges::none_of(given(), same) && std::ranges::none_of(discovered_.endpoints, same)) {
      discovered_.endpoints.push_back(endpoint);
    }
  }
  StartDialling();
}

uint64_t Endpoints::Wait(std::function<void()> changed) {
  waiters_.emplace(++last_waiter_, std::move(changed));
  StartDialling();
  return last_waiter_;
}

void Endpoints::Forget(uint64_t waiter) { waiters_.erase(waiter); }

void Endpoints::TellWaiters() {
  // Who is told may wait again, or stop waiting.
  for (const auto& [waiter, changed] : std::map(waiters_)) {
    if (waiters_.contains(waiter)) changed();
  }
}

void Endpoints::StartDialling() {
  if (current_ != nullptr || waiters_.empty()) return;
  if (!first_->again.running()) DialNext(*first_);
  Rotation& second = OtherThan(*first_);
  if (second.endpoints.empty() || second.again.running()) return;
  second.held = true;
  DialAfter(kHeadStart, second);
}

void Endpoints::DialAfter(Duration pause, Rotation& rotation) {
  rotation.again.Start(pause, [this, &rotation, due = lane_->Now() + pause] {
    const Duration more = pace_.Postponement(due, lane_->Now(), transport_->IsBusy());
    more > Duration::zero() ? DialAfter(more, rotation) : DialNext(rotation);
  });
}

void Endpoints::DialNext(Rotation& rotation) {
  rotation.held = false;
  if (rotation.endpoints.empty() || current_ != nullptr || waiters_.empty()) return;
  const std::string& endpoint = rotation.endpoints[rotation.next++ % rotation.endpoints.size()];
  if (PrepareDial(endpoint)) {
    const uint64_t id = ++last_dial_;
    dials_[id].endpoint = endpoint;
    dials_[id].rotation = &rotation;
    dials_[id].begun = lane_->Now();
    const auto told = [this, id](const absl::Status& state) { OnState(id, state); };
    dials_[id].connection = &rotation == &given_ || !check_
                                ? transport_->Connect(endpoint, told)
                                : ConnectChecked(*transport_, lane_, endpoint, *check_, told);
  }
  DialAfter(kHeadStart, rotation);
}

bool Endpoints::PrepareDial(const std::string& endpoint) {
  const Instant now = lane_->Now();
  std::vector<uint64_t> open;  // oldest first
  for (const auto& [id, dial] : dials_) {
    if (dial.endpoint == endpoint) open.push_back(id);
  }
  if (open.empty()) return true;
  if (now - dials_.at(open.back()).begun < pace_.RedialTime(now)) return false;
  if (last_failure_.ok()) {
    last_failure_ = absl::UnavailableError("cannot connect to " + endpoint + ": no answer");
  }
  for (const uint64_t id : open) {
    if (id != open.front() && now - dials_.at(id).begun >= DialPace::kRedialTime) dials_.erase(id);
  }
  return true;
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
  last_failure_ = absl::OkStatus();
  for (Rotation* const rotation : {&given_, &discovered_}) {
    rotation->pause.Reset();
    rotation->again.Cancel();
  }
  used_ = found->second.rotation;
  current_ = std::make_shared<Link>(found->second.endpoint, std::move(found->second.connection),
                                    lane_->Now(), lane_->Now() - found->second.begun);
  current_dial_ = dial;
  dials_.clear();
  connected_(current_);
  TellWaiters();
}

void Endpoints::OnFailure(uint64_t dial, const absl::Status& state) {
  if (dial == current_dial_ && current_ != nullptr) {
    last_failure_ = state;
    Drop(current_, /*lost=*/true);
    return;
  }
  const auto found = dials_.find(dial);
  if (found == dials_.end()) return;
  Rotation& rotation = *found->second.rotation;
  // Another endpoint may work, or the files may be half renewed, so the code is always
  // Unavailable. Failures of the other rotation may be normal, and would hide the cause.
  if (&rotation == used_ || last_failure_.ok()) {
    last_failure_ = absl::UnavailableError(state.message());
  }
  if (absl::IsInvalidArgument(state)) {
    setup_failures_[found->second.endpoint] = {state, kNever};
  } else if (absl::IsFailedPrecondition(state)) {
    setup_failures_[found->second.endpoint] = {AsTemporary(state), lane_->Now()};
  }
  dials_.erase(found);
  const auto of_rotation = [&](const auto& other) { return other.second.rotation == &rotation; };
  if (std::ranges::none_of(dials_, of_rotation)) {
    DialAfter(pace_.Pause(rotation.pause.Next(), lane_->Now()), rotation);
  }
  if (Rotation& other = OtherThan(rotation); other.held) DialAfter(Duration::zero(), other);
  TellWaiters();
}

void Endpoints::Leave(const std::shared_ptr<Link>& link) { Drop(link, /*lost=*/false); }

void Endpoints::Drop(const std::shared_ptr<Link>& link, bool lost) {
  const std::shared_ptr<Link> left = link;
  if (left == current_) {
    current_ = nullptr;
    // The member that was left comes last.
    const auto at = std::ranges::find(used_->endpoints, left->endpoint());
    used_->next = static_cast<size_t>(at - used_->endpoints.begin()) + 1;
    // A member without a leader accepts connections at once, and must not get the head start.
    first_ = lost || discovered_.endpoints.empty() ? &given_ : &OtherThan(*used_);
    pace_.OnDisconnected(lane_->Now());
    DialAfter(pace_.Pause(kFirstPause, lane_->Now()), *first_);
    StartDialling();
  }
  left->Leave();
}

}  // namespace conclave::core
