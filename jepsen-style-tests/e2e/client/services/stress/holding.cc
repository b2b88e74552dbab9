#include "jepsen-style-tests/e2e/client/services/stress/holding.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <list>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "jepsen-style-tests/e2e/client/services/stress/failures.h"

namespace conclave::stress {
namespace {

Operation Fenced(const char* name) {
  return {name, Ends::kInTime, {absl::StatusCode::kFailedPrecondition}};
}

// Lists a hold among those of this process, and checks that its older rivals know that they lost.
class Holder {
 public:
  Holder(const Exclusion& exclusion, const Hold& hold) : hold_(hold) {
    const std::lock_guard lock(mutex_);
    std::vector<std::string> older;
    for (const Hold* other : all_) {
      const Fence& fence = other->fence();
      if (fence.key.starts_with(exclusion.rivals) && fence.token < hold.fence().token &&
          other->Holds()) {
        older.push_back(
            fmt::format("{} ({} ms left)", fence.ToString(), other->TimeLeft().count()));
      }
    }
    if (std::ssize(older) >= exclusion.places) {
      Fail("Holds is true for too many",
           fmt::format("{} and {}", hold.fence().ToString(), fmt::join(older, ", ")));
    }
    all_.push_back(&hold);
  }
  ~Holder() {
    const std::lock_guard lock(mutex_);
    all_.remove(&hold_);
  }
  Holder(const Holder&) = delete;
  Holder& operator=(const Holder&) = delete;

 private:
  static inline std::mutex mutex_;
  static inline std::list<const Hold*> all_;
  const Hold& hold_;
};

void CheckQueue(Actor& actor, const Exclusion& exclusion, const Hold& hold) {
  const Op oldest = GetOp(Keys::Prefix(exclusion.rivals),
                          {.limit = exclusion.places, .order = Order::kByCreation});
  const auto read = actor.Take(Fenced("Hold::Commit"), hold.Commit(Txn().Then(oldest)));
  if (!read.ok()) return;
  const auto older = std::ranges::count_if(
      std::get<Listing>(read->results.at(0)).pairs,
      [&](const KeyValue& pair) { return pair.create_revision < hold.fence().token; });
  if (older >= exclusion.places) Fail("a lock was granted out of turn", hold.fence().ToString());
}

void WriteToken(Actor& actor, const Exclusion& exclusion, const Hold& hold) {
  const int64_t token = hold.fence().token;
  const auto put =
      actor.Take(Fenced("Hold::Put"),
                 hold.Put(exclusion.token_key, std::to_string(token), {.previous = true}));
  if (put.ok() && put->previous && std::stoll(put->previous->value) > token) {
    Fail("a fenced write followed that of a later holder",
         fmt::format("{} after {}", hold.fence().ToString(), put->previous->value));
  }
}

void CheckReleased(Actor& actor, const Hold& hold) {
  const auto held = actor.Take({"Client::Check"}, actor.client().Check(hold.fence()));
  if (held.ok() && *held) Fail("a key is left after Release", hold.fence().ToString());
  if (actor.Take(Fenced("Hold::Delete"), hold.Delete("none")).ok()) {
    Fail("a fenced write succeeded after Release", hold.fence().ToString());
  }
}

}  // namespace

void CheckHold(Actor& actor, const Exclusion& exclusion, const Hold& hold) {
  const Holder holder(exclusion, hold);
  if (hold.TimeLeft() > kLongTtl) Fail("TimeLeft exceeds the TTL", hold.fence().ToString());
  if (exclusion.exclusive) WriteToken(actor, exclusion, hold);
  if (actor.Sometimes(2)) CheckQueue(actor, exclusion, hold);
  if (actor.Sometimes(8)) (void)actor.Take(Fenced("Hold::Delete"), hold.Delete("none"));
  if (exclusion.exclusive && actor.Sometimes(2)) WriteToken(actor, exclusion, hold);
}

void EndHold(Actor& actor, Hold hold) {
  Future<void> lost = hold.Lost();
  if (actor.Sometimes(2)) {
    Future<void> release = hold.Release();
    if (hold.Holds()) Fail("Holds is true after Release", hold.fence().ToString());
    const bool released = actor.Take({"Hold::Release"}, std::move(release)).ok();
    if (released && actor.Sometimes(4)) CheckReleased(actor, hold);
  }
  std::optional<Future<Deleted>> in_flight;
  if (actor.Disrupts(4)) in_flight = hold.Delete("none");
  actor.Begin("Hold::~Hold");
  { const Hold destroyed = std::move(hold); }
  if (in_flight) (void)actor.Take(Fenced("Hold::Delete"), *std::move(in_flight));
  (void)actor.Take({"Hold::Lost", Ends::kEventually}, std::move(lost));
}

}  // namespace conclave::stress
