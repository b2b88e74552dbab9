#include "client/recipes/late_key.h"

#include <utility>

#include "client/core/key_calls.h"
#include "client/core/patience.h"
#include "client/recipes/key_watch.h"

namespace conclave::core {
namespace {

// Far longer than a connection survives without progress, so no request is still on its way.
constexpr Duration kSweepTime = Seconds(300);

// Returns the lease while the key is still to be swept, and null afterwards.
std::shared_ptr<Lease> WhileSwept(Core& core, const std::weak_ptr<Lease>& weak,
                                  const std::string& key) {
  std::shared_ptr<Lease> lease = weak.lock();
  if (lease == nullptr || lease->state() == SessionState::kLost) return nullptr;
  return core.lane().Now() < lease->swept_until().at(key) ? lease : nullptr;
}

Co<void> Sweep(Core& core, std::weak_ptr<Lease> weak, std::string key, std::string marker) {
  Signal changed(&core.lane());
  const Lease::Listener listener(*weak.lock(), [&changed] { changed.Set(); });
  while (WhileSwept(core, weak, key)) {
    Co<absl::StatusOr<Listing>> list = List(core, key, {}, kRepeatedCall);
    const absl::StatusOr<Listing> now = co_await list;
    if (!now.ok()) {
      co_await core.Sleep(kRepeatedCall);
      continue;
    }
    if (now->pairs.empty()) {
      const KeyWatch watch(&core, {key}, now->revision, &changed, KeyEvents::kAll);
      while (!watch.over() && watch.newest() == now->revision && WhileSwept(core, weak, key)) {
        co_await changed.Wait(kSweepTime);
      }
      continue;
    }
    std::shared_ptr<Lease> lease = weak.lock();
    if (lease == nullptr) break;
    if (!lease->Occupy(key)) {
      Co<void> vacated = std::exchange(lease, nullptr)->WaitUntilVacated(key);
      co_await vacated;
      continue;
    }
    lease->LeaveSoon(key);
    while (lease->state() != SessionState::kLost) {
      Co<absl::Status> remove =
          DeleteQueueKey(core, key, marker, now->pairs[0].create_revision, kRepeatedCall);
      const absl::Status removed = co_await remove;
      if (removed.ok()) break;
      co_await core.Sleep(kRepeatedCall);
    }
    lease->Vacate(key);
  }
  if (const std::shared_ptr<Lease> lease = weak.lock()) lease->swept_until().erase(key);
}

Txn QueueKeyDeletion(const std::string& key, const std::string& marker, int64_t token) {
  Txn txn;
  txn.If(StillHeld({.key = key, .token = token})).Then(DeleteOp(key));
  if (marker.empty()) return txn;
  // The marker has its own condition, because the key may have been deleted by hand.
  Txn unmark;
  unmark.If(Compare(marker, Field::kModRevision, Relation::kEqual, token)).Then(DeleteOp(marker));
  txn.Then(DeleteOp(marker)).Else(TxnOp(std::move(unmark)));
  return txn;
}

}  // namespace

Co<absl::Status> DeleteQueueKey(Core& core, std::string key, std::string marker, int64_t token,
                                Duration timeout) {
  const Instant deadline = After(core.lane().Now(), timeout);
  if (token == 0) {
    Co<absl::StatusOr<std::optional<KeyValue>>> get = Get(core, key, {}, timeout);
    const absl::StatusOr<std::optional<KeyValue>> now = co_await get;
    if (!now.ok() || !now->has_value()) co_return now.status();
    token = (*now)->create_revision;
  }
  while (true) {
    Co<absl::StatusOr<TxnResult>> commit = Commit(core, QueueKeyDeletion(key, marker, token),
                                                  Repeat::kFreely, deadline - core.lane().Now());
    const absl::StatusOr<TxnResult> result = co_await commit;
    if (marker.empty() || !absl::IsPermissionDenied(result.status())) co_return result.status();
    marker.clear();
  }
}

void SweepLateKey(Core& core, const std::shared_ptr<Lease>& lease, const std::string& key,
                  const std::string& marker) {
  const Instant until = After(core.lane().Now(), kSweepTime);
  if (lease->swept_until().insert_or_assign(key, until).second) {
    core.Start(Sweep(core, lease, key, marker));
  }
}

}  // namespace conclave::core
