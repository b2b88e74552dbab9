#include "client/core/shared_keepalive_stream.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "client/core/outcome.h"
#include "client/proto/rpc.pb.h"

namespace conclave::core {
namespace {

// A lease with this many unanswered keepalives on a stream sends no more on it.
constexpr size_t kUnansweredMax = 16;

// A holder stops when a third of the TTL is left. After an interruption of half the TTL, a sixth
// remains for this interval and for the cluster's recovery. Other leases can use their whole TTL.
Duration IntervalOf(const RenewalPace& pace) { return pace.held ? pace.ttl / 20 : pace.ttl / 3; }

// Each stream has a connection of its own, which a fleet must not multiply during an outage.
size_t RoutesMax(const RenewalPace& pace) { return pace.held ? 4 : 2; }

}  // namespace

// ---- One lease. ----

SharedKeepAliveStream::Renewer::Renewer(SharedKeepAliveStream* shared, int64_t lease,
                                        Instant granted, Signal* changed)
    : shared_(*shared), lease_(lease), changed_(changed), sent_(granted), failed_(granted) {
  if (shared_.routes_.empty()) shared_.round_trip_ = shared_.Now() - granted;
  shared_.renewers_[lease_] = this;
}

SharedKeepAliveStream::Renewer::~Renewer() {
  shared_.renewers_.erase(lease_);
  if (!shared_.renewers_.empty()) return;
  shared_.connector_.reset();
  shared_.routes_.clear();
  shared_.silent_members_ = 0;
}

Duration SharedKeepAliveStream::Renewer::Advance(const RenewalPace& pace) {
  shared_.routes_.remove_if([](const Route& route) { return route.stream == nullptr; });
  const Instant now = shared_.Now();
  if (SilentAt(pace) <= now) {
    ++shared_.silent_members_;
    shared_.calls_->endpoints().Leave(shared_.CurrentRoute()->stream->link());
  }
  const Instant retry = After(failed_, std::min(pause_, IntervalOf(pace)));
  if (now < retry) return retry - now;
  SendIfNeeded(pace);
  Instant next = DueAt(pace);
  if (next <= now) next = kNever;  // it waits for a connection
  if (const Instant silent = SilentAt(pace); silent != kNever) {
    // The limit shrinks when a new connection turns out to be fast.
    next = std::min({next, silent, After(now, pace.ttl / 10)});
  }
  return next == kNever ? Duration::max() : next - now;
}

Instant SharedKeepAliveStream::Renewer::DueAt(const RenewalPace& pace) const {
  Duration backlog{};
  const auto route = std::ranges::find(shared_.routes_, route_, &Route::id);
  if (route != shared_.routes_.end() && route->unanswered.contains(lease_)) {
    if (route->unanswered.count(lease_) >= kUnansweredMax) return kNever;
    backlog = sent_ - route->unanswered.lower_bound(lease_)->second.sent;
  }
  // Keepalives overlap on a slow link. Their gaps grow, so that they do not swamp a busy member.
  return After(sent_, std::clamp(backlog, IntervalOf(pace), pace.ttl / 3));
}

Instant SharedKeepAliveStream::Renewer::SilentAt(const RenewalPace& pace) const {
  const Route* const route = shared_.CurrentRoute();
  if (route == nullptr || !route->unanswered.contains(lease_)) return kNever;
  // Three members are asked in quick succession. After that, the cause is probably not the member,
  // and only a holder is in a hurry.
  const bool hurries = pace.held || shared_.silent_members_ < 2;
  const Duration shortest = hurries ? pace.ttl / 10 : pace.ttl / 4;
  const Duration limit = std::max(std::clamp(2 * shared_.round_trip_, shortest, pace.ttl / 4),
                                  route->stream->link()->round_trip() * 3 / 2);
  // The server answers in order, so a request may wait behind many others.
  const Instant oldest = route->unanswered.lower_bound(lease_)->second.sent;
  return After(std::max(oldest, route->answered), limit);
}

void SharedKeepAliveStream::Renewer::SendIfNeeded(const RenewalPace& pace) {
  const bool due = shared_.Now() >= DueAt(pace);
  Route* route = shared_.CurrentRoute();
  const bool stranded = !answered_ && (route == nullptr || route->id != route_);
  if (!due && !stranded) return;
  if (route == nullptr) route = shared_.AddRoute(RoutesMax(pace));
  // On a slow link, a new connection takes several round trips.
  if (route == nullptr && due && !shared_.routes_.empty()) route = &shared_.routes_.back();
  if (route == nullptr) return;
  sent_ = shared_.Now();
  route_ = route->id;
  answered_ = false;
  route->unanswered.emplace(lease_, Request{.sent = sent_, .number = ++shared_.last_number_});
  shared_.Send(*route, lease_);
}

void SharedKeepAliveStream::Renewer::PauseAfterFailure() {
  failed_ = shared_.Now();
  pause_ = backoff_.Next();
}

// ---- The streams. ----

SharedKeepAliveStream::Route* SharedKeepAliveStream::CurrentRoute() {
  if (routes_.empty() || routes_.back().stream == nullptr) return nullptr;
  return routes_.back().stream->link() == calls_->endpoints().current() ? &routes_.back() : nullptr;
}

SharedKeepAliveStream::Route* SharedKeepAliveStream::AddRoute(size_t routes_max) {
  if (calls_->endpoints().current() == nullptr || !calls_->sign_in().token().has_value()) {
    if (!connector_ || connector_->done()) connector_.emplace(Connect()).Start();
    return nullptr;
  }
  // The oldest stream stays, because it answers first if all members are slow.
  while (routes_.size() >= routes_max) routes_.erase(std::next(routes_.begin()));
  Route& route = routes_.emplace_back();
  route.id = ++last_number_;
  return &route;
}

void SharedKeepAliveStream::Send(Route& route, int64_t lease) {
  wire::LeaseKeepAliveRequest request;
  request.set_id(lease);
  if (route.stream != nullptr) return route.stream->Send(request.SerializeAsString());
  route.stream = calls_->Begin({.method = "/etcdserverpb.Lease/LeaseKeepAlive",
                                .message = request.SerializeAsString(),
                                .more = true,
                                .grace = Duration::max(),
                                .shows_progress = false},
                               calls_->sign_in().token().value_or(""));
  route.left.emplace(route.stream->link(), [this] { WakeRenewers(); });
  route.reader.emplace(ReadResponses(route)).Start();
}

Co<void> SharedKeepAliveStream::Connect() {
  const absl::StatusOr<std::string> connected = co_await calls_->Connect(Duration::max());
  if (!connected.ok()) {
    for (const auto& [lease, renewer] : renewers_) renewer->PauseAfterFailure();
  }
  WakeRenewers();
}

Co<void> SharedKeepAliveStream::ReadResponses(Route& route) {
  while (true) {
    const absl::StatusOr<std::optional<std::string>> message = co_await route.stream->Next();
    if (!message.ok()) co_return HandleFailure(route, message.status());
    wire::LeaseKeepAliveResponse response;
    if (!message->has_value() || !response.ParseFromString(**message)) {
      co_return HandleFailure(route,
                              absl::UnavailableError("the member closed the keepalive stream"));
    }
    HandleResponse(
        route, response.id(),
        {.sent = {}, .ttl_s = response.ttl(), .cluster_id = response.header().cluster_id()});
  }
}

void SharedKeepAliveStream::HandleResponse(Route& route, int64_t lease, LeaseTerm term) {
  if (!route.unanswered.contains(lease)) return;
  // The oldest request for the lease, so that its horizon is never too late.
  term.sent = route.unanswered.extract(route.unanswered.lower_bound(lease)).mapped().sent;
  route.answered = Now();
  round_trip_ = route.answered - term.sent;
  route.stream->link()->RecordRoundTrip(round_trip_);
  silent_members_ = 0;
  while (&routes_.front() != &route) routes_.pop_front();

  const auto found = renewers_.find(lease);
  if (found == renewers_.end()) return;
  Renewer& renewer = *found->second;
  const bool expired = renewer.term_.has_value() && renewer.term_->ttl_s <= 0;
  if (!expired) renewer.term_ = term;
  if (term.sent >= renewer.sent_) renewer.answered_ = true;
  renewer.backoff_.Reset();
  renewer.changed_->Set();
}

void SharedKeepAliveStream::HandleFailure(Route& route, const absl::Status& failure) {
  route.left.reset();
  const absl::Status status = calls_->Discard(std::exchange(route.stream, nullptr), failure);
  const auto oldest = std::ranges::min_element(
      route.unanswered, {}, [](const auto& entry) { return entry.second.number; });
  for (const auto& [lease, request] : route.unanswered) {
    const auto found = renewers_.find(lease);
    if (found == renewers_.end() || found->second->route_ != route.id) continue;
    Renewer& renewer = *found->second;
    renewer.route_ = 0;
    // A rejection, such as PermissionDenied, concerns only the oldest request.
    if (IsPassing(status) || lease == oldest->first) renewer.PauseAfterFailure();
    renewer.changed_->Set();
  }
}

void SharedKeepAliveStream::WakeRenewers() {
  for (const auto& [lease, renewer] : renewers_) renewer->changed_->Set();
}

}  // namespace conclave::core
