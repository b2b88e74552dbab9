#include "client/core/compound_calls.h"

#include <fmt/format.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "client/core/key_calls.h"
#include "client/core/wire.h"
#include "client/proto/rpc.pb.h"
#include "conclave/kv.h"
#include "conclave/txn.h"

namespace conclave::core {
namespace {

// Returns the key up to and including its last slash.
std::string QueueFolderOf(const std::string& key) { return key.substr(0, key.rfind('/') + 1); }

// Returns the limit of a semaphore whose keys have this value, or 1 for any other value.
int SemaphoreLimitIn(const std::string& value) {
  int limit = 0;
  return absl::SimpleAtoi(value, &limit) && limit > 1 && value == std::to_string(limit) ? limit : 1;
}

// Returns true if `own` still exists, and fewer than `places` keys with the prefix are older.
Co<absl::StatusOr<bool>> IsAmongOldest(Core& core, const KeyValue& own, const std::string& prefix,
                                       int places, Instant deadline) {
  wire::TxnRequest txn;
  *txn.add_compare() = CompareOf(StillHeld({.key = own.key, .token = own.create_revision}));
  wire::RangeRequest& older = *txn.add_success()->mutable_request_range();
  older = RangeOf(Keys::Prefix(prefix), {.limit = places, .keys_only = true});
  older.set_max_create_revision(own.create_revision - 1);
  Co<absl::StatusOr<wire::TxnResponse>> commit =
      Commit(core, std::move(txn), Repeat::kFreely, deadline - core.lane().Now());
  const absl::StatusOr<wire::TxnResponse> response = co_await commit;
  if (!response.ok()) co_return response.status();
  co_return response->succeeded() && response->responses(0).response_range().kvs_size() < places;
}

// Returns the oldest of the keys, as it was when `own` entered the queue.
Co<absl::StatusOr<Listing>> QueueAtEntry(Core& core, const KeyValue& own, const Keys& keys,
                                         Instant deadline) {
  return List(core, keys,
              {.revision = own.create_revision, .limit = 1, .order = Order::kByCreation},
              deadline - core.lane().Now());
}

// Returns the number of holders that the queue admits. A semaphore may have no marker, but its key
// stays in the queue only if the oldest key has the same value.
Co<absl::StatusOr<int>> PlacesOfQueue(Core& core, const KeyValue& own, Instant deadline) {
  const int limit = SemaphoreLimitIn(own.value);
  if (limit == 1) co_return 1;
  Co<absl::StatusOr<Listing>> list =
      QueueAtEntry(core, own, Keys::Prefix(QueueFolderOf(own.key)), deadline);
  const absl::StatusOr<Listing> oldest = co_await list;
  if (absl::IsOutOfRange(oldest.status())) co_return limit;
  if (!oldest.ok()) co_return oldest.status();
  if (oldest->pairs.empty() || oldest->pairs[0].value == own.value) co_return limit;
  // After a lost response the semaphore compares the values again, and that key may have changed.
  Co<absl::StatusOr<std::optional<KeyValue>>> get =
      Get(core, oldest->pairs[0].key, {}, deadline - core.lane().Now());
  const absl::StatusOr<std::optional<KeyValue>> now = co_await get;
  if (!now.ok()) co_return now.status();
  co_return (*now == oldest->pairs[0]) ? 1 : limit;
}

Co<absl::StatusOr<bool>> HoldsInQueue(Core& core, KeyValue own, Instant deadline) {
  if (own.version > 1) {
    // Hold::SetValue has replaced the value that shows the kind of the queue.
    Co<absl::StatusOr<Listing>> list = QueueAtEntry(core, own, own.key, deadline);
    const absl::StatusOr<Listing> entered = co_await list;
    if (absl::IsOutOfRange(entered.status())) co_return true;
    if (!entered.ok()) co_return entered.status();
    if (entered->pairs.empty()) co_return true;
    own.value = entered->pairs[0].value;
  }
  std::string rivals = QueueFolderOf(own.key);
  const bool reader = rivals.ends_with("/read/");
  // Earlier releases wrote readers without a value.
  if (reader && own.value.empty()) co_return true;
  if (own.value == kRwMutexValue && (reader || rivals.ends_with("/write/"))) {
    rivals.pop_back();
    rivals = QueueFolderOf(rivals) + (reader ? "write/" : "");
  }
  const absl::StatusOr<int> places = co_await PlacesOfQueue(core, own, deadline);
  if (!places.ok()) co_return places.status();
  absl::StatusOr<bool> holds = co_await IsAmongOldest(core, own, rivals, *places, deadline);
  co_return holds;
}

}  // namespace

Co<absl::StatusOr<bool>> Check(Core& core, Fence fence, Duration timeout) {
  const Instant deadline = After(core.lane().Now(), timeout);
  Co<absl::StatusOr<std::optional<KeyValue>>> get = Get(core, fence.key, {}, timeout);
  const absl::StatusOr<std::optional<KeyValue>> found = co_await get;
  if (!found.ok()) co_return found.status();
  if (!found->has_value() || (*found)->create_revision != fence.token) co_return false;
  const KeyValue& own = **found;
  // Programs also make fences from keys that are in no queue.
  if (own.lease == 0 || !own.key.ends_with(fmt::format("/{:x}", own.lease))) co_return true;
  Co<absl::StatusOr<bool>> check = HoldsInQueue(core, own, deadline);
  absl::StatusOr<bool> holds = co_await check;
  // The user may read the key, but not its queue.
  if (absl::IsPermissionDenied(holds.status())) co_return true;
  co_return holds;
}

}  // namespace conclave::core
