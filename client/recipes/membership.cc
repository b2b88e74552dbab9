#include "client/recipes/membership.h"

#include <utility>

#include "client/core/key_calls.h"
#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/recipes/key_watch.h"

namespace conclave::core {
Co<absl::Status> Membership::Register(State& state, Duration timeout) {
  Txn txn;
  txn.If(Absent(state.key))
      .Then(PutOp(state.key, state.value, {.lease = state.lease->id()}))
      .Else(GetOp(state.key));
  Co<absl::StatusOr<TxnResult>> commit =
      Commit(*state.core, std::move(txn), Repeat::kFreely, timeout);
  const absl::StatusOr<TxnResult> result = co_await commit;
  if (!result.ok()) co_return result.status();
  if (result->succeeded) co_return absl::OkStatus();
  // An earlier attempt may have put it.
  const Listing& present = std::get<Listing>(result->results[0]);
  if (!present.pairs.empty() && present.pairs[0].lease == state.lease->id()) {
    co_return absl::OkStatus();
  }
  co_return absl::AlreadyExistsError(state.key + " is taken by another process");
}

Co<absl::StatusOr<std::shared_ptr<Membership>>> Membership::Join(Core& core, std::string key,
                                                                 std::string value, Duration ttl,
                                                                 Duration timeout) {
  auto state = std::make_shared<State>(
      State{.core = &core, .key = std::move(key), .value = std::move(value), .ttl = ttl});
  const Instant deadline = After(core.lane().Now(), timeout);
  Co<absl::StatusOr<std::shared_ptr<Lease>>> grant = Lease::Grant(core, ttl, timeout);
  absl::StatusOr<std::shared_ptr<Lease>> lease = co_await grant;
  if (!lease.ok()) co_return lease.status();
  state->lease = *std::move(lease);
  Co<absl::Status> put = Register(*state, deadline - core.lane().Now());
  const absl::Status registered = co_await put;
  if (!registered.ok()) co_return registered;
  state->keeper = core.Start(Keep(state));
  co_return std::shared_ptr<Membership>(new Membership(state));
}

// Until the key has been deleted, or nobody knows; or the session is lost.
Co<void> Membership::WaitUntilGone(State& state) {
  Signal changed(&state.core->lane());
  const Lease::Listener listener(*state.lease, [&changed] { changed.Set(); });
  Co<absl::StatusOr<Listing>> list = List(*state.core, state.key, {}, kRepeatedCall);
  const absl::StatusOr<Listing> now = co_await list;
  if (!now.ok() && !IsPassing(now.status())) co_await state.core->Sleep(PauseAfter(now.status()));
  if (!now.ok() || now->pairs.empty()) co_return;
  const KeyWatch watch(state.core, {state.key}, now->revision, &changed);
  while (!watch.over() && state.lease->state() != SessionState::kLost) co_await changed.Wait();
}

Co<void> Membership::Keep(std::shared_ptr<State> state) {
  while (true) {
    co_await WaitUntilGone(*state);
    if (state->core->closing()) co_return;
    if (state->lease->state() == SessionState::kLost) {
      Co<absl::StatusOr<std::shared_ptr<Lease>>> grant =
          Lease::Grant(*state->core, state->ttl, kRepeatedCall);
      absl::StatusOr<std::shared_ptr<Lease>> lease = co_await grant;
      if (lease.ok()) state->lease = *std::move(lease);
    }
    // The key may be that of the old lease, which ends soon, or somebody else's by now: then it is
    // waited for.
    Co<absl::Status> put = Register(*state, kRepeatedCall);
    const absl::Status registered = co_await put;
    if (!registered.ok()) co_await state->core->Sleep(PauseAfter(registered));
  }
}

Co<absl::Status> Membership::SetValue(std::string value, Duration timeout) {
  const std::shared_ptr<State> state = state_;
  // What is put again from now on.
  state->value = value;
  const int64_t lease = state->lease->id();
  Txn txn;
  txn.If(Compare(state->key, Field::kLease, Relation::kEqual, lease))
      .Then(PutOp(state->key, value, {.lease = lease}));
  Co<absl::StatusOr<TxnResult>> commit =
      Commit(*state->core, std::move(txn), Repeat::kFreely, timeout);
  const absl::StatusOr<TxnResult> result = co_await commit;
  co_return result.status();
}

Co<absl::Status> Membership::Leave(Duration longest) {
  const std::shared_ptr<State> state = state_;
  state->core->Stop(std::exchange(state->keeper, 0));
  Co<absl::Status> revoke = state->lease->Revoke(longest);
  absl::Status left = co_await revoke;
  co_return left;
}

Membership::~Membership() {
  // The end of the lease, which the state holds, takes the key with it.
  state_->core->Post([state = state_] { state->core->Stop(std::exchange(state->keeper, 0)); });
}

}  // namespace conclave::core
