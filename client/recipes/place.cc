#include "client/recipes/place.h"

#include <fmt/format.h>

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

// The lane's timers stop while the machine is suspended, so a wait rereads the clock this often.
constexpr Duration kRereadClock = Milliseconds(250);

// Returns a put that would leave a key in the queue of `name` for ever, or null.
const Op* FindBlockingPut(const Txn& txn, const std::string& name) {
  for (const std::vector<Op>* ops : {&txn.then_ops(), &txn.else_ops()}) {
    for (const Op& op : *ops) {
      const bool blocks =
          op.kind == Op::Kind::kPut && op.put.lease == 0 && op.keys.first().starts_with(name + "/");
      if (blocks) return &op;
      if (const Op* nested = op.txn ? FindBlockingPut(*op.txn, name) : nullptr) return nested;
    }
  }
  return nullptr;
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

Co<void> Place::Withdraw(Where where, int64_t token, Duration delay) {
  if (delay > Duration::zero() && !where.own_lease) co_await where.core->Sleep(delay);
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

void Place::LeaveAfter(Duration delay) {
  if (std::exchange(gone_, true)) return;
  if (delay > Duration::zero()) where_.lease->DelayRevoke(delay);
  where_.LeaveSoon();
  if (token_ == 0) ExpectLateKey();
  where_.core->StartFarewell(Withdraw(where_, token_, delay));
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
  if (on_change) on_change();
}

void Holding::State::Lose(std::string_view failure) {
  ended = true;
  if (std::exchange(counts_as_holder, false)) {
    lease->RemoveHolder();
    const bool is_ordinary = failure.empty() && !stopping() && !was_late;
    if (failure.empty()) failure = was_asked() ? TextOf(stop_cause) : "it was released";
    if (core->has_logger()) Log(!is_ordinary, fmt::format("has ended: {}", failure));
  }
  Notify();
}

std::string_view Holding::State::CauseOfLoss() const {
  if (core->closing()) return "the client was closed";
  if (place->PrecedesRestore()) return "the cluster was restored";
  if (stopping()) return TextOf(stop_cause);
  if (was_late) return TextOf(StopCause::kNone);
  return lease->live() ? "its key was deleted or its lease was revoked"
                       : "its lease has expired or was revoked";
}

void Holding::State::Log(bool is_warning, std::string_view event) const {
  if (!core->has_logger()) return;
  core->Log({.is_warning = is_warning,
             .name = place->name(),
             .text = fmt::format("the term of {:?} with token {} {}", place->name(), fence.token,
                                 event)});
}

Holding::Holding(std::unique_ptr<Place> place, int64_t revision)
    : state_(std::make_shared<State>()), revision_(revision) {
  state_->core = &place->core();
  state_->lease = place->shared_lease();
  state_->fence = {.key = place->key(), .token = place->token()};
  state_->place = std::move(place);
  state_->lease->AddHolder();
  state_->Log(/*is_warning=*/false, "has begun");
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

void Holding::Abandon(Duration delay) const {
  state_->ended = true;
  state_->core->Post([state = state_, delay] {
    state->core->Stop(std::exchange(state->guard, 0));
    state->Lose(kEndedByException);
    state->place->LeaveAfter(delay);
  });
}

void Holding::OnChange(std::function<void()> changed) const {
  state_->core->Post([state = state_, function = std::move(changed)] {
    state->on_change = function;
    state->on_change();
  });
}

// Notices when somebody deletes or replaces the key or asks for a step-down, and when the cluster
// is restored.
Co<void> Holding::Guard(std::shared_ptr<State> state, int64_t revision) {
  Core& core = *state->core;
  Signal changed(&core.lane());
  const Lease::Listener listener(*state->lease, [&changed, &state] {
    if (state->place->PrecedesRestore()) state->Lose(state->CauseOfLoss());
    if (state->on_change) state->on_change();
    changed.Set();
  });
  const std::string request = StepDownKey(state->fence.key);
  const std::string force = ForceKey(state->fence.key);
  const Keys watched = Keys::Range(state->fence.key, request + '\0');
  const KeyWatch::Ends on_deletion = [&state, &request, &force](const wire::Event& deletion) {
    if (deletion.kv().key() == force) BeginStop(state, StopCause::kForcedStepDown);
    if (deletion.kv().key() == request) BeginGrace(state, StopCause::kStepDown);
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
  // `ended` alone means that a release is on its way, which logs the end.
  if (!state->ended || state->place->PrecedesRestore()) state->Lose(state->CauseOfLoss());
  if (!state->place->PrecedesRestore()) co_return;
  // The key may still exist. The holder gets the time to stop that TimeLeft has reported.
  co_await core.Sleep(state->lease->TimeLeft());
  state->place->Leave();
}

Co<absl::Status> Holding::WaitUntilLost(std::shared_ptr<State> state) {
  Signal changed(&state->core->lane());
  const Lease::Listener listener(*state->lease, [&changed] { changed.Set(); });
  const Waiting waiting(state.get(), &changed);
  while (!state->ended && state->lease->state() != SessionState::kLost) co_await changed.Wait();
  co_return absl::OkStatus();
}

Co<absl::Status> Holding::WaitUntilStop(std::shared_ptr<State> state, Duration longest) {
  const Clock& clock = state->core->clock();
  const Instant until = After(clock.Now(), longest);
  Signal changed(&state->core->lane());
  const Lease::Listener listener(*state->lease, [&changed] { changed.Set(); });
  const Waiting waiting(state.get(), &changed);
  while (!state->ended && state->lease->state() != SessionState::kLost &&
         state->stop_cause == StopCause::kNone) {
    const Duration spare = state->SpareTime();
    if (spare <= Duration::zero()) state->was_late = true;
    const Duration wait = std::min({spare, until - clock.Now(), kRereadClock});
    if (wait <= Duration::zero()) break;
    co_await changed.Wait(wait);
  }
  co_return absl::OkStatus();
}

Co<absl::Status> Holding::Lost() { return WaitUntilLost(state_); }
Co<absl::Status> Holding::NearsItsEnd(Duration longest) { return WaitUntilStop(state_, longest); }

bool Holding::ShouldStop() const {
  State& state = *state_;
  if (state.ended || state.stop_cause != StopCause::kNone ||
      state.lease->state() == SessionState::kLost || state.core->environment().InForkedChild()) {
    return true;
  }
  if (state.SpareTime() <= Duration::zero()) state.was_late = true;
  return state.was_late;
}

Co<absl::Status> Holding::Release(Duration longest, std::string_view failure) {
  const std::shared_ptr<State> state = state_;
  state->core->Stop(std::exchange(state->guard, 0));
  state->Lose(state->lease->state() == SessionState::kLost ? state->CauseOfLoss() : failure);
  Co<absl::Status> give_up = state->place->GiveUp(longest);
  absl::Status given_up = co_await give_up;
  co_return given_up;
}

Co<absl::StatusOr<TxnResult>> Holding::Commit(Txn txn, Duration timeout) {
  const std::shared_ptr<State> state = state_;
  if (state->place->PrecedesRestore()) {
    state->Lose(state->CauseOfLoss());
    co_return NotHeld(state->fence);
  }
  if (const Op* put = FindBlockingPut(txn, state->place->name())) {
    co_return absl::InvalidArgumentError(fmt::format(
        "the key {:?} would block all later holders of {:?} for ever; use a key outside {:?}",
        put->keys.first(), state->place->name(), state->place->name() + "/"));
  }
  Txn guarded;
  if (!SEEDED_BUG(kLockNotRechecked)) guarded.If(StillHeld(state->fence));
  guarded.Then(TxnOp(std::move(txn)));
  Co<absl::StatusOr<TxnResult>> commit =
      core::Commit(*state->core, std::move(guarded), Repeat::kByIdentity, timeout);
  absl::StatusOr<TxnResult> result = co_await commit;
  if (!result.ok()) co_return result.status();
  if (!result->succeeded) {
    state->Lose(state->CauseOfLoss());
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
  state->Lose(state->CauseOfLoss());
  co_return NotHeld(fence);
}

}  // namespace conclave::core
