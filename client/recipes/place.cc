#include "client/recipes/place.h"

#include <algorithm>

#include "base/seeded_bug.h"
#include "client/core/key_calls.h"
#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/recipes/late_key.h"
#include "client/recipes/step_down.h"

namespace conclave::core {
namespace {

absl::Status NotHeld(const Fence& fence) {
  return absl::FailedPreconditionError(fence.ToString() + " is no longer held");
}

}  // namespace

// ---- Place. ----

void Place::Where::LeaveSoon() const {
  lease->LeaveSoon(name);
  lease->LeaveSoon(key);
}

void Place::Where::Vacate() const {
  lease->Vacate(name);
  lease->Vacate(key);
}

void Place::Vanish() {
  gone_ = true;
  where_.Vacate();
}

void Place::ExpectLateKey() const {
  if (!where_.own_lease) SweepLateKey(*where_.core, where_.lease, where_.key, where_.marker);
}

Co<absl::Status> Place::Remove(Where where, int64_t token, Duration longest) {
  if (where.own_lease) {
    absl::Status revoked = co_await where.lease->Revoke(longest);
    co_return revoked;
  }
  Core& core = *where.core;
  const Instant deadline = After(core.lane().Now(), longest);
  Backoff pause;
  while (where.lease->state() != SessionState::kLost) {
    const Duration left = std::min(kRepeatedCall, deadline - core.lane().Now());
    Co<absl::Status> remove = DeleteQueueKey(core, where.key, where.marker, token, left);
    const absl::Status removed = co_await remove;
    if (removed.ok()) break;
    if (SEEDED_BUG(kReleaseNotRepeated)) break;
    const bool limited = !IsPassing(removed);
    if (!IsTemporary(removed) || core.lane().Now() >= deadline) co_return removed;
    if (limited) co_await core.Sleep(std::min(pause.Next(), deadline - core.lane().Now()));
  }
  co_return absl::OkStatus();
}

Co<void> Place::Withdraw(Where where, int64_t token) {
  Co<absl::Status> remove = Remove(where, token, Duration::max());
  static_cast<void>(co_await remove);
  where.Vacate();
}

Co<absl::Status> Place::GiveUp(Duration longest) {
  if (gone_) co_return absl::OkStatus();
  where_.LeaveSoon();
  Co<absl::Status> remove = Remove(where_, token_, longest);
  absl::Status removed = co_await remove;
  // Only once: after a concurrent release, another place may already use the name.
  if (removed.ok() && !gone_) Vanish();
  co_return removed;
}

void Place::Leave() {
  if (std::exchange(gone_, true)) return;
  where_.LeaveSoon();
  if (token_ == 0) ExpectLateKey();
  where_.core->StartFarewell(Withdraw(where_, token_));
}

// ---- Holding. ----

Duration Holding::State::TimeLeft() const {
  if (ended) return Duration::zero();
  // In this order, a renewal that follows a stop request cannot be seen without the request.
  const Duration left = lease->TimeLeft();
  if (!stopping()) return left;
  return std::clamp(stop_by.load() - core->clock().Now(), Duration::zero(), left);
}

void Holding::State::Notify() {
  for (Signal* signal : waiting) signal->Set();
}

void Holding::State::Lose() {
  ended = true;
  if (std::exchange(counts_as_holder, false)) lease->RemoveHolder();
  Notify();
}

Holding::Holding(std::unique_ptr<Place> place, int64_t revision)
    : state_(std::make_shared<State>()), revision_(revision) {
  state_->core = &place->core();
  state_->lease = place->shared_lease();
  state_->fence = {.key = place->key(), .token = place->token()};
  state_->place = std::move(place);
  state_->lease->AddHolder();
  state_->guard = state_->core->Start(Guard(state_, revision));
}

Holding::~Holding() {
  state_->ended = true;
  state_->core->Post([state = state_] {
    state->core->Stop(state->guard);
    state->Lose();
    state->place->Leave();
  });
}

// Notices when somebody deletes or replaces the key or asks for a step-down, and when the cluster
// is restored.
Co<void> Holding::Guard(std::shared_ptr<State> state, int64_t revision) {
  Core& core = *state->core;
  Signal changed(&core.lane());
  const Lease::Listener listener(*state->lease, [&changed, &state] {
    if (state->place->PrecedesRestore()) state->Lose();
    changed.Set();
  });
  const std::string request = StepDownKey(state->fence.key);
  const Keys watched = Keys::Range(state->fence.key, request + '\0');
  const KeyWatch::Ends on_deletion = [&state, &request](const wire::Event& deletion) {
    if (deletion.kv().key() == request) BeginStop(state);
    return deletion.kv().key() == state->fence.key;
  };
  while (!state->ended && !state->place->PrecedesRestore()) {
    {
      const KeyWatch watch(&core, watched, revision, &changed, on_deletion);
      while (!watch.over() && state->lease->state() != SessionState::kLost &&
             !state->place->PrecedesRestore()) {
        co_await changed.Wait();
      }
    }
    if (state->lease->state() == SessionState::kLost) break;
    Co<absl::StatusOr<Listing>> list = List(core, state->fence.key, {}, kRepeatedCall);
    const absl::StatusOr<Listing> now = co_await list;
    if (!now.ok()) {
      co_await core.Sleep(PauseAfter(now.status()));
      continue;
    }
    revision = now->revision;
    if (now->pairs.empty() || now->pairs[0].create_revision != state->fence.token ||
        now->pairs[0].lease != state->lease->id()) {
      break;
    }
  }
  state->Lose();
  if (!state->place->PrecedesRestore()) co_return;
  // The key may still exist. The holder gets the time to stop that TimeLeft has reported.
  co_await core.Sleep(state->lease->TimeLeft());
  state->place->Leave();
}

Co<absl::Status> Holding::WaitUntil(std::shared_ptr<State> state, bool near_its_end) {
  Signal changed(&state->core->lane());
  const Lease::Listener listener(*state->lease, [&changed] { changed.Set(); });
  const Waiting waiting(state.get(), &changed);
  while (!state->ended && state->lease->state() != SessionState::kLost) {
    const Duration spare = state->lease->TimeLeft() - StopMargin(state->lease->ttl());
    if (near_its_end && (spare <= Duration::zero() || state->stopping())) break;
    co_await changed.Wait(near_its_end ? spare : Duration::max());
  }
  co_return absl::OkStatus();
}

Co<absl::Status> Holding::Lost() { return WaitUntil(state_, /*near_its_end=*/false); }
Co<absl::Status> Holding::NearsItsEnd() { return WaitUntil(state_, /*near_its_end=*/true); }

Co<absl::Status> Holding::Release(Duration longest) {
  const std::shared_ptr<State> state = state_;
  state->core->Stop(std::exchange(state->guard, 0));
  state->Lose();
  Co<absl::Status> give_up = state->place->GiveUp(longest);
  absl::Status given_up = co_await give_up;
  co_return given_up;
}

Co<absl::StatusOr<TxnResult>> Holding::Commit(Txn txn, Duration timeout) {
  const std::shared_ptr<State> state = state_;
  if (state->place->PrecedesRestore()) {
    state->Lose();
    co_return NotHeld(state->fence);
  }
  Txn guarded;
  if (!SEEDED_BUG(kLockNotRechecked)) guarded.If(StillHeld(state->fence));
  guarded.Then(TxnOp(std::move(txn)));
  Co<absl::StatusOr<TxnResult>> commit =
      core::Commit(*state->core, std::move(guarded), Repeat::kByIdentity, timeout);
  absl::StatusOr<TxnResult> result = co_await commit;
  if (!result.ok()) co_return result.status();
  if (!result->succeeded) {
    state->Lose();
    co_return NotHeld(state->fence);
  }
  TxnResult inner = *std::get<std::shared_ptr<const TxnResult>>(result->results[0]);
  inner.revision = result->revision;
  co_return inner;
}

Co<absl::Status> Holding::SetValue(std::string value, Duration timeout) {
  const std::shared_ptr<State> state = state_;
  const Fence& fence = state->fence;
  const Instant deadline = After(state->core->lane().Now(), timeout);
  while (true) {
    Co<absl::StatusOr<std::optional<KeyValue>>> get =
        Get(*state->core, fence.key, {}, deadline - state->core->lane().Now());
    const absl::StatusOr<std::optional<KeyValue>> now = co_await get;
    if (!now.ok()) co_return now.status();
    if (!now->has_value() || (*now)->create_revision != fence.token) break;
    if (state->place->PrecedesRestore()) break;
    // An earlier attempt may have done it.
    if ((*now)->value == value) co_return absl::OkStatus();
    Txn txn;
    txn.If(Unchanged(**now)).Then(PutOp(fence.key, value, {.lease = state->lease->id()}));
    Co<absl::StatusOr<TxnResult>> commit = core::Commit(
        *state->core, std::move(txn), Repeat::kFreely, deadline - state->core->lane().Now());
    const absl::StatusOr<TxnResult> result = co_await commit;
    if (!result.ok()) co_return result.status();
  }
  state->Lose();
  co_return NotHeld(fence);
}

}  // namespace conclave::core
