#include "conclave/locks.h"

#include <algorithm>
#include <utility>

#include "client/core/compound_calls.h"
#include "client/core/key_calls.h"
#include "client/core/outcome.h"
#include "client/core/patience.h"
#include "client/core/runtime.h"
#include "client/core/watch.h"
#include "client/recipes/make_hold.h"
#include "client/recipes/place.h"

namespace conclave {

using core::Core;

// ---- Mutex. ----

Future<Hold> Mutex::Lock() const { return core::MakeHold(client_, {.name = name_}, options_); }

Future<std::optional<Hold>> Mutex::TryLock() const {
  Future<std::optional<Hold>> tried = client_.runtime()->Run<std::optional<Hold>>(
      [name = name_, choice = core::ChoiceOf(client_, options_)](Core& core) {
        return core::TryTurn(core, {.name = name}, choice);
      },
      [timeout = client_.timeout()](const std::shared_ptr<core::Runtime>& runtime,
                                    absl::StatusOr<std::shared_ptr<core::Holding>> holding)
          -> absl::StatusOr<std::optional<Hold>> {
        if (holding.ok() && *holding == nullptr) return std::optional<Hold>();
        absl::StatusOr<Hold> hold = core::HoldOf(runtime, std::move(holding), timeout);
        if (!hold.ok()) return hold.status();
        return std::optional<Hold>(*std::move(hold));
      });
  return std::move(tried).WithTimeout(client_.timeout());
}

// ---- RwMutex. ----

Future<Hold> RwMutex::Lock() const {
  return core::MakeHold(
      client_, {.name = name_, .own_folder = "write/", .value = core::kRwMutexValue}, options_);
}
Future<Hold> RwMutex::LockShared() const {
  return core::MakeHold(
      client_,
      {.name = name_, .own_folder = "read/", .ahead = "write/", .value = core::kRwMutexValue},
      options_);
}

// ---- Semaphore. ----

Future<Hold> Semaphore::Acquire() const {
  return core::MakeHold(
      client_,
      {.name = name_, .places = places_, .value = std::to_string(places_), .is_semaphore = true},
      options_);
}

// ---- Barrier. ----

namespace {

Co<absl::Status> Raise(Core& core, std::string key, Duration timeout) {
  Txn txn;
  txn.If(Absent(key)).Then(PutOp(key, ""));
  Co<absl::StatusOr<TxnResult>> commit =
      core::Commit(core, std::move(txn), core::Repeat::kByIdentity, timeout);
  const absl::StatusOr<TxnResult> raised = co_await commit;
  if (!raised.ok()) co_return raised.status();
  co_return raised->succeeded ? absl::OkStatus()
                              : absl::AlreadyExistsError("the barrier " + key + " is closed");
}

Co<absl::Status> Lower(Core& core, std::string key, Duration timeout) {
  Co<absl::StatusOr<Deleted>> remove = core::Delete(core, key, timeout);
  const absl::StatusOr<Deleted> lowered = co_await remove;
  co_return lowered.status();
}

Co<absl::Status> Pass(Core& core, std::string key, Duration timeout) {
  core::Backoff pause;
  while (true) {
    Co<absl::StatusOr<Listing>> list = core::List(core, key, {}, timeout);
    const absl::StatusOr<Listing> now = co_await list;
    if (now.ok() && now->pairs.empty()) co_return absl::OkStatus();
    if (!now.ok()) {
      if (!core::IsTemporary(now.status())) co_return now.status();
      co_await core.Sleep(pause.Next());
      continue;
    }
    // Any deletion lets this caller pass, even if the barrier is closed again at once.
    core::Watch watch(&core, key, {.from = now->revision + 1});
    while (true) {
      const absl::StatusOr<Changes> changes = co_await watch.Next();
      if (absl::IsOutOfRange(changes.status())) break;
      if (!changes.ok()) co_return changes.status();
      if (std::ranges::any_of(changes->events, &Event::deleted)) co_return absl::OkStatus();
    }
  }
}

}  // namespace

Barrier::Barrier(Client client, std::string name)
    : client_(std::move(client)), name_(std::move(name)) {}

Future<void> Barrier::Raise() const {
  return client_.runtime()->Run<void>([name = name_, timeout = client_.timeout()](Core& core) {
    return conclave::Raise(core, name, timeout);
  });
}
Future<void> Barrier::Lower() const {
  return client_.runtime()->Run<void>([name = name_, timeout = client_.timeout()](Core& core) {
    return conclave::Lower(core, name, timeout);
  });
}
Future<void> Barrier::Pass() const {
  return client_.runtime()->Run<void>([name = name_, timeout = client_.timeout()](Core& core) {
    return conclave::Pass(core, name, std::max<Duration>(timeout, core::kRepeatedCall));
  });
}

}  // namespace conclave
