// How a hold ends on request. The holder keeps the time that TimeLeft has reported, and gets no
// more.
#include <memory>
#include <utility>

#include "client/recipes/place.h"

namespace conclave::core {

void Holding::RequestStop() const {
  state_->core->Post([state = state_] { BeginStop(state); });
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

void Holding::StopAfter(Duration grace) const {
  state_->core->Post([state = state_, time = After(state_->core->clock().Now(), grace)] {
    if (!state->core->closing()) state->core->Start(StopAt(state, time));
  });
}

void Holding::RenewFor(Duration window) const {
  state_->core->Post([state = state_, last = state_->core->clock().Now() + window] {
    if (!state->stopping()) state->lease->RenewUntil(last);
  });
}

void Holding::BeginStop(const std::shared_ptr<State>& state) {
  Core& core = *state->core;
  if (state->ended || state->stopping() || core.closing()) return;
  // The clock comes second, so that the deadline is not earlier than any that was reported.
  const Duration left = state->lease->TimeLeft();
  state->stop_by = core.clock().Now() + left;
  if (state->place->has_own_lease()) state->lease->RenewUntil(Instant::min());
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
  BeginStop(state);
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
  BeginStop(state);
}

}  // namespace conclave::core
