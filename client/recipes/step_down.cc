#include "client/recipes/step_down.h"

#include <memory>
#include <utility>

#include "client/core/key_calls.h"
#include "client/core/lease.h"
#include "client/core/outcome.h"
#include "client/recipes/key_watch.h"
#include "client/recipes/observer.h"

namespace conclave::core {
namespace {

// A leader misses a request while it reconnects.
constexpr Duration kRepeatStepDown = Seconds(2);
// The request key is on a lease, so that it cannot block the queue if this process dies.
constexpr Duration kStepDownTtl = Seconds(5);

// Creates and deletes the request key. The transaction fails if the leader's key is gone.
Co<absl::StatusOr<TxnResult>> SendStepDown(Core& core, const Candidate& leader, bool force,
                                           Duration timeout) {
  Co<absl::StatusOr<std::shared_ptr<Lease>>> grant = Lease::Grant(core, kStepDownTtl, timeout);
  const absl::StatusOr<std::shared_ptr<Lease>> lease = co_await grant;
  if (!lease.ok()) co_return lease.status();
  Txn txn;
  txn.If(StillHeld(leader.fence))
      .Then(PutOp(StepDownKey(leader.fence.key), leader.value, {.lease = (*lease)->id()}));
  if (force) txn.Then(PutOp(ForceKey(leader.fence.key), leader.value, {.lease = (*lease)->id()}));
  Co<absl::StatusOr<TxnResult>> commit = Commit(core, std::move(txn), Repeat::kFreely, timeout);
  absl::StatusOr<TxnResult> result = co_await commit;
  co_return result;  // the lease's destructor revokes it
}

}  // namespace

Co<absl::StatusOr<std::optional<Candidate>>> StepDown(Core& core, std::string name, bool force,
                                                      Duration timeout) {
  absl::StatusOr<std::optional<Candidate>> leader;
  while (true) {
    Co<absl::StatusOr<std::optional<Candidate>>> read = ReadLeader(core, name, timeout);
    leader = co_await read;
    if (!IsTemporary(leader.status())) break;
    co_await core.Sleep(PauseAfter(leader.status()));
  }
  if (!leader.ok() || !leader->has_value()) co_return leader;
  if (!IsCandidateKey(name, (*leader)->fence.key)) {
    co_return absl::FailedPreconditionError((*leader)->fence.key + " is not a candidate of " +
                                            name);
  }
  while (true) {
    Co<absl::StatusOr<TxnResult>> send = SendStepDown(core, **leader, force, timeout);
    const absl::StatusOr<TxnResult> sent = co_await send;
    // A caller that repeated the whole step-down after an error could depose the successor too.
    // NotFound means that the request's lease has expired in an outage.
    if ((IsTemporary(sent.status()) && !IsOutOfSpace(sent.status())) ||
        absl::IsNotFound(sent.status())) {
      co_await core.Sleep(PauseAfter(sent.status()));
      continue;
    }
    if (!sent.ok()) co_return sent.status();
    if (!sent->succeeded) co_return leader;
    Signal deleted(&core.lane());
    const KeyWatch watch(&core, {(*leader)->fence.key}, sent->revision, &deleted);
    co_await deleted.Wait(kRepeatStepDown);
  }
}

}  // namespace conclave::core
