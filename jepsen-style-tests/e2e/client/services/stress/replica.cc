#include "jepsen-style-tests/e2e/client/services/stress/replica.h"

#include <fmt/format.h>

#include <algorithm>

#include "jepsen-style-tests/e2e/client/services/stress/failures.h"

namespace conclave::stress {

void Replica::Apply(const Changes& changes) {
  if (changes.revision < revision_ || (revision_ == 0 && !changes.reset)) {
    Fail("a watcher's changes are out of order",
         fmt::format("revision {} after {}", changes.revision, revision_));
  }
  if (changes.reset) pairs_.clear();
  int64_t earliest = revision_ + 1;
  for (const Event& event : changes.events) {
    if (changes.reset) {
      pairs_[event.pair.key] = event.pair;
      continue;
    }
    if (event.pair.mod_revision < earliest || event.pair.mod_revision > changes.revision) {
      Fail("a watcher's event is out of order",
           fmt::format("{} at {}, expected {} to {}", event.pair.key, event.pair.mod_revision,
                       earliest, changes.revision));
    }
    earliest = event.pair.mod_revision;
    ApplyEvent(event);
  }
  revision_ = changes.revision;
}

void Replica::ApplyEvent(const Event& event) {
  KeyValue& known = pairs_[event.pair.key];
  const bool follows = event.deleted ? known.version > 0 : event.pair.version == known.version + 1;
  // An event has no previous value if that was compacted.
  if (!follows || (event.previous && *event.previous != known)) {
    Fail("a watcher missed an event",
         fmt::format("{} went from version {} at {} to version {} at {}", event.pair.key,
                     known.version, known.mod_revision, event.pair.version,
                     event.pair.mod_revision));
  }
  known = event.pair;
  if (event.deleted) pairs_.erase(event.pair.key);
}

void Replica::Compare(const Listing& listing) const {
  const auto same = [](const auto& known, const KeyValue& pair) { return known.second == pair; };
  if (!std::equal(pairs_.begin(), pairs_.end(), listing.pairs.begin(), listing.pairs.end(), same)) {
    Fail("a watcher's state differs from the store's",
         fmt::format("{} keys against {} at revision {}", pairs_.size(), listing.pairs.size(),
                     revision_));
  }
}

}  // namespace conclave::stress
