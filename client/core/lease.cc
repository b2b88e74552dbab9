#include "client/core/lease.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/seeded_bug.h"
#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/core/wire.h"

namespace conclave::core {
namespace {

int64_t Nanoseconds(Instant instant) { return instant.time_since_epoch().count(); }

// The store counts in whole seconds.
int64_t SecondsOf(Duration ttl) {
  return std::max<int64_t>(1, (ttl + Seconds(1) - Duration(1)) / Seconds(1));
}

}  // namespace

int64_t DrawLeaseId(Core& core) { return static_cast<int64_t>(core.random().Next() >> 1) | 1; }

Co<absl::StatusOr<LeaseTerm>> GrantLease(Core& core, int64_t id, Duration ttl, Duration timeout) {
  wire::LeaseGrantRequest request;
  request.set_id(id);
  request.set_ttl(SecondsOf(ttl));
  CallSpec spec{.method = "/etcdserverpb.Lease/LeaseGrant",
                .message = request.SerializeAsString(),
                .repeat = Repeat::kFreely,
                .has_identity = true,
                .timeout = timeout};
  const Instant begun = core.clock().Now();
  Co<absl::StatusOr<Reply>> call = core.calls().Call(std::move(spec));
  const absl::StatusOr<Reply> reply = co_await call;
  // An earlier attempt has made it, perhaps the first.
  if (Says(reply.status(), "lease already exists")) co_return LeaseTerm{begun, request.ttl()};
  if (!reply.ok()) co_return reply.status();
  wire::LeaseGrantResponse response;
  if (!response.ParseFromString(reply->message)) {
    co_return AsOpen(absl::InternalError("cannot parse the response to LeaseGrant"));
  }
  co_return LeaseTerm{reply->sent, response.ttl(), response.header().cluster_id()};
}

// ---- What is known of it. ----

void Lease::State::Renew(const LeaseTerm& term) {
  core->restores().ObserveCluster(term.cluster_id);
  // A restore can revive an expired lease. Its holds must end before it counts as live again.
  if (core->restores().count() > 0) Tell();
  const Instant sent = SEEDED_BUG(kHorizonFromAnswer) ? core->clock().Now() : term.sent;
  const Duration ttl = Seconds(term.ttl_s);
  ttl_ns = ttl.count();
  horizon_ns = std::max(horizon_ns.load(), Nanoseconds(After(sent, ttl - ttl / 100)));
  SetDialDeadline();
  Tell();
}

void Lease::State::SetDialDeadline() const {
  if (lost) return;
  const Duration left(horizon_ns - Nanoseconds(core->clock().Now()));
  const Duration margin = holders > 0 ? StopMargin(Duration(ttl_ns)) : Duration::zero();
  core->calls().endpoints().pace().SetDeadline(id, After(core->lane().Now(), left), margin);
}

void Lease::State::Lose() {
  if (lost.exchange(true)) return;
  core->calls().endpoints().pace().Forget(id);
  Tell();
  for (const auto& [name, use] : names) use.vacated->Notify();
}

void Lease::State::Tell() {
  for (const auto& [listener, changed] : listeners) changed();
}

SessionState Lease::state() const {
  if (state_->lost) return SessionState::kLost;
  return TimeLeft() > Duration::zero() ? SessionState::kLive : SessionState::kInDoubt;
}

Duration Lease::TimeLeft() const {
  if (state_->lost) return Duration::zero();
  const int64_t now = Nanoseconds(state_->core->clock().Now());
  return Duration(std::max<int64_t>(0, state_->horizon_ns - now));
}

Co<absl::Status> Lease::Lost() {
  const std::shared_ptr<State> state = state_;
  Signal changed(&state->core->lane());
  const Listener listener(*this, [&changed] { changed.Set(); });
  while (!state->lost) co_await changed.Wait();
  co_return absl::OkStatus();
}

void Lease::RenewUntil(Instant last) {
  const Instant previous = state_->renew_until.exchange(last);
  // The clock comes second, so this wakes a keeper that has seen the previous time pass.
  if (previous >= state_->core->clock().Now()) return;
  state_->core->Post([state = state_] { state->renewal_changed->Set(); });
}

void Lease::DelayRevoke(Duration delay) {
  state_->revoke_after = After(state_->core->lane().Now(), delay);
}

void Lease::AddHolder() {
  if (++state_->holders > 1) return;
  state_->SetDialDeadline();
  state_->renewal_changed->Set();
}

void Lease::RemoveHolder() {
  if (--state_->holders == 0) state_->SetDialDeadline();
}

// ---- Names. ----

bool Lease::Occupy(const std::string& name) {
  const auto [use, added] = state_->names.try_emplace(name);
  if (added) use->second.vacated = std::make_shared<Broadcast>(&state_->core->lane());
  return added;
}

void Lease::LeaveSoon(const std::string& name) {
  const auto found = state_->names.find(name);
  if (found != state_->names.end()) found->second.leaving = true;
}

bool Lease::IsLeaving(const std::string& name) const {
  const auto found = state_->names.find(name);
  return found != state_->names.end() && found->second.leaving;
}

void Lease::Vacate(const std::string& name) {
  const auto use = state_->names.extract(name);
  if (!use.empty()) use.mapped().vacated->Notify();
}

Co<void> Lease::WaitUntilVacated(std::shared_ptr<State> state, std::string name) {
  const auto found = state->names.find(name);
  if (found == state->names.end() || state->lost) co_return;
  const std::shared_ptr<Broadcast> vacated = found->second.vacated;
  co_await vacated->Wait();
}

// ---- Its life. ----

Co<absl::StatusOr<std::shared_ptr<Lease>>> Lease::Grant(Core& core, Duration ttl,
                                                        Duration timeout) {
  const auto state = std::make_shared<State>();
  state->core = &core;
  state->id = DrawLeaseId(core);
  state->timeout = timeout;
  state->renewal_changed = std::make_unique<Signal>(&core.lane());
  // From here on the store may have it: who gives up has it revoked.
  std::shared_ptr<Lease> lease(new Lease(state));
  const absl::StatusOr<LeaseTerm> term = co_await GrantLease(core, state->id, ttl, timeout);
  if (!term.ok()) {
    state->gone = !MayBeApplied(term.status());
    co_return term.status();
  }
  state->Renew(*term);
  if (core.closing()) co_return absl::FailedPreconditionError("the client is closed");
  if (core.sessions() != nullptr) core.sessions()->Add(state->id, term->ttl_s);
  state->closing = core.WhenClosing([state] { End(state); });
  state->keeper = core.Start(KeepAlive(state, term->sent));
  co_return lease;
}

Co<void> Lease::KeepAlive(std::shared_ptr<State> state, Instant granted) {
  Core& core = *state->core;
  Signal& changed = *state->renewal_changed;
  {
    SharedKeepAliveStream::Renewer renewer(&core.keepalives(), state->id, granted, &changed);
    while (true) {
      if (const std::optional<LeaseTerm> term = renewer.TakeTerm()) {
        if (term->ttl_s <= 0) break;
        state->Renew(*term);
      }
      const Instant now = core.clock().Now();
      const RenewalPace pace{.ttl = Duration(state->ttl_ns),
                             .held = state->holders > 0 && Nanoseconds(now) < state->horizon_ns};
      const bool renews = state->is_renewed && now <= state->renew_until.load();
      const Duration wait = renews ? renewer.Advance(pace) : Duration::max();
      co_await changed.Wait(wait);
    }
  }
  if (core.sessions() != nullptr) core.sessions()->Remove(state->id);
  state->gone = true;
  state->Lose();
}

// ---- Its end. ----

Co<void> Lease::RevokeUntilAnswered(std::shared_ptr<State> state) {
  wire::LeaseRevokeRequest request;
  request.set_id(state->id);
  Backoff pause;
  const Instant now = state->core->lane().Now();
  if (now < state->revoke_after) co_await state->core->Sleep(state->revoke_after - now);
  while (state->revoking) {
    CallSpec spec{.method = "/etcdserverpb.Lease/LeaseRevoke",
                  .message = request.SerializeAsString(),
                  .repeat = Repeat::kFreely,
                  .has_identity = true,
                  .timeout = kRepeatedCall};
    Co<absl::StatusOr<Reply>> call = state->core->calls().Call(std::move(spec));
    const absl::StatusOr<Reply> reply = co_await call;
    state->gone = reply.ok() || absl::IsNotFound(reply.status());
    state->revoke_failure = reply.status();
    // A lease whose grant was never answered has no keys, so it may as well expire.
    const bool limited = !IsPassing(reply.status());
    state->revoking = IsTemporary(reply.status()) && state->ttl_ns > 0;
    state->Tell();
    if (limited && state->revoking) co_await state->core->Sleep(pause.Next());
  }
  if (state->core->sessions() != nullptr) state->core->sessions()->Remove(state->id);
}

Co<absl::Status> Lease::Revoke(Duration longest) {
  const std::shared_ptr<State> state = state_;
  Core& core = *state->core;
  const Instant deadline = After(core.lane().Now(), longest);
  Signal changed(&core.lane());
  const Listener listener(*this, [&changed] { changed.Set(); });
  End(state);
  while (!state->gone) {
    const bool late = core.lane().Now() >= deadline;
    const bool expired = Nanoseconds(core.clock().Now()) - state->ttl_ns > state->horizon_ns;
    if (expired && (late || !state->revoke_failure.ok())) break;
    if (!state->revoking) co_return state->revoke_failure;
    if (late) co_return AsOpen(core.calls().TimeoutError("cannot revoke the lease in time"));
    co_await changed.WaitUntil(deadline);
  }
  co_return absl::OkStatus();
}

void Lease::End(const std::shared_ptr<State>& state) {
  Core& core = *state->core;
  core.ForgetClosing(std::exchange(state->closing, 0));
  core.Stop(std::exchange(state->keeper, 0));
  // Those who hold it learn of it before the request leaves.
  state->Lose();
  if (state->gone || std::exchange(state->revoking, true)) return;
  state->revoke_failure = absl::OkStatus();
  core.StartFarewell(RevokeUntilAnswered(state));
}

Lease::~Lease() {
  state_->core->Post([state = state_] { End(state); });
}

}  // namespace conclave::core
