#include "client/recipes/observer.h"

#include <algorithm>
#include <utility>

#include "base/seeded_bug.h"
#include "client/core/key_calls.h"

namespace conclave::core {
namespace {

Candidate CandidateOf(const KeyValue& pair) {
  return {.value = pair.value, .fence = {.key = pair.key, .token = pair.create_revision}};
}

bool SameLeader(const Leadership& a, const Leadership& b) {
  if (!a.leader.has_value() || !b.leader.has_value()) {
    return a.leader.has_value() == b.leader.has_value();
  }
  return a.leader->fence == b.leader->fence && a.leader->value == b.leader->value;
}

}  // namespace

Co<absl::StatusOr<std::optional<Candidate>>> ReadLeader(Core& core, std::string name,
                                                        Duration timeout) {
  const ListOptions first{.limit = 1, .order = Order::kByCreation};
  Co<absl::StatusOr<Listing>> list = List(core, Keys::Prefix(name + "/"), first, timeout);
  const absl::StatusOr<Listing> listing = co_await list;
  if (!listing.ok()) co_return listing.status();
  std::optional<Candidate> leader;
  if (!listing->pairs.empty()) leader = CandidateOf(listing->pairs.front());
  co_return leader;
}

Candidates::Candidates(Core* core, const std::string& name)
    : watch_(core, Keys::Prefix(name + "/"), {}) {}

void Candidates::Apply(Changes changes) {
  revision_ = changes.revision;
  if (changes.reset) pairs_.clear();
  for (Event& event : changes.events) {
    if (!event.deleted) {
      pairs_[event.pair.key] = std::move(event.pair);
    } else if (!SEEDED_BUG(kDeadLeaderObserved)) {
      pairs_.erase(event.pair.key);
    }
  }
}

Leadership Candidates::Now() const {
  Leadership now{
      .leader = {}, .candidates = static_cast<int64_t>(pairs_.size()), .revision = revision_};
  const auto oldest = std::min_element(pairs_.begin(), pairs_.end(), [](auto& a, auto& b) {
    return a.second.create_revision < b.second.create_revision;
  });
  if (oldest != pairs_.end()) now.leader = CandidateOf(oldest->second);
  return now;
}

Co<absl::StatusOr<Leadership>> Candidates::Next() {
  while (true) {
    absl::StatusOr<Changes> changes = co_await watch_.Next();
    if (!changes.ok()) co_return changes.status();
    Apply(*std::move(changes));
    Leadership now = Now();
    if (told_.has_value() && SameLeader(*told_, now)) continue;
    told_ = now;
    co_return now;
  }
}

}  // namespace conclave::core
