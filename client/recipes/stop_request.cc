// How a hold ends on request. After its grace period, if it has one, the holder keeps the time that
// TimeLeft has reported, and gets no more.
#include <fmt/format.h>

#include <memory>
#include <utility>

#include "client/recipes/place.h"

namespace conclave::core {

std::string_view TextOf(StopCause cause) {
  switch (cause) {
    case StopCause::kShutdown:
      return "the service is shutting down";
    case StopCause::kStepDown:
      return "a step-down was requested";
    case StopCause::kForcedStepDown:
      return "a step-down was requested with force";
    case StopCause::kRequested:
      return "RequestStop was called";
    case StopCause::kWatchdog:
      return "the watchdog expired";
    case StopCause::kGraceEnded:
      return "the grace period ended";
    case StopCause::kNone:
      break;
  }
  return "the lease was not renewed in time";
}

void Holding::RequestStop() const {
  // ShouldStop must be true when this function returns.
  StopCause none = StopCause::kNone;
  state_->stop_cause.compare_exchange_strong(none, StopCause::kRequested);
  state_->core->Post([state = state_] { BeginStop(state, StopCause::kRequested); });
}

void Holding::ResetWatchdog(Duration timeout) const {
  const Instant by = After(state_->core->clock().Now(), timeout);
  // The coroutine finds a later time by itself, so frequent calls do not wake the lane.
  if (state_->progress_by.exchange(by) <= by) return;
  state_->core->Post([state = state_] {
    if (state->core->closing()) return;
    state->Notify();
    if (!std::exchange(state->has_watchdog, true)) state->core->Start(Watchdog(state));
  });
}

void Holding::RenewFor(Duration window) const {
  state_->lease->RenewUntil(state_->core->clock().Now() + window);
}

void Holding::BeginGrace(const std::shared_ptr<State>& state, StopCause cause) {
  StopCause none = StopCause::kNone;
  if (!state->stop_cause.compare_exchange_strong(none, cause)) return;
  const Duration grace = state->grace;
  state->core->Post([state, cause, grace, end = After(state->core->clock().Now(), grace)] {
    if (grace == Duration::zero()) return BeginStop(state, cause);
    if (state->ended || state->stopping() || state->core->closing()) return;
    state->Log(/*is_warning=*/false, fmt::format("must finish: {}", TextOf(cause)));
    state->Notify();
    state->core->Start(StopAt(state, end));
  });
}

void Holding::BeginStop(const std::shared_ptr<State>& state, StopCause cause) {
  Core& core = *state->core;
  if (state->ended || state->stopping() || core.closing()) return;
  // The clock comes second, so that the deadline is not earlier than any that was reported.
  const Duration left = state->lease->TimeLeft();
  state->stop_cause = cause;
  state->stop_by = core.clock().Now() + left;
  state->Log(/*is_warning=*/true, fmt::format("is no longer renewed: {}", TextOf(cause)));
  if (state->place->has_own_lease()) state->lease->StopRenewing();
  state->Notify();
  core.Start(EndAtDeadline(state));
}

// The key must be removed, because a shared session does not expire.
Co<void> Holding::EndAtDeadline(std::shared_ptr<State> state) {
  Signal changed(&state->core->lane());
  const Waiting waiting(state.get(), &changed);
  while (state->TimeLeft() > Duration::zero()) co_await changed.Wait(state->TimeLeft());
  if (state->ended) co_return;
  state->Lose();
  state->place->Leave();
}

Co<void> Holding::StopAt(std::shared_ptr<State> state, Instant time) {
  Signal changed(&state->core->lane());
  const Waiting waiting(state.get(), &changed);
  while (!state->ended && state->core->clock().Now() < time) {
    co_await changed.Wait(time - state->core->clock().Now());
  }
  BeginStop(state, StopCause::kGraceEnded);
}

Co<void> Holding::Watchdog(std::shared_ptr<State> state) {
  Signal changed(&state->core->lane());
  const Waiting waiting(state.get(), &changed);
  while (!state->ended) {
    const Instant now = state->core->clock().Now();
    const Instant by = state->progress_by;
    if (by <= now) break;
    co_await changed.Wait(by == kNever ? Duration::max() : by - now);
  }
  BeginStop(state, StopCause::kWatchdog);
}

}  // namespace conclave::core
