#include "jepsen-style-tests/e2e/client/services/stress/audit.h"

#include <fmt/format.h>

#include <string_view>

#include "absl/strings/match.h"
#include "jepsen-style-tests/e2e/client/services/stress/failures.h"

namespace conclave::stress {
namespace {

// Checks that the counters add up to the acknowledged increments, plus some of the uncertain ones.
void CheckCounters(const Listing& store, const std::vector<Write>& writes) {
  int64_t total = 0;
  for (const KeyValue& pair : store.pairs) {
    if (absl::StrContains(pair.key, kCounters)) total += CountOf(pair.value);
  }
  int64_t acknowledged = 0;
  int64_t uncertain = 0;
  for (const Write& write : writes) {
    if (std::string_view(write.operation) != "Client::Update") continue;
    acknowledged += write.outcome == Write::Outcome::kAcknowledged ? 1 : 0;
    uncertain += write.outcome == Write::Outcome::kMayBeApplied ? 1 : 0;
  }
  const std::string sums = fmt::format("{} increments applied, {} acknowledged, {} uncertain",
                                       total, acknowledged, uncertain);
  fmt::print("{}\n", sums);
  if (total < acknowledged || total > acknowledged + uncertain) Fail("a counter is wrong", sums);
}

}  // namespace

int64_t CountOf(const std::string& value) { return std::stoll(value.substr(value.find(' '))); }

Audit::Audit(const Client& client)
    : client_(client), watcher_(client.Watch(Keys::All(), {.previous = true})) {
  watcher_.Each([this](const absl::StatusOr<Changes>& changes) { OnChanges(changes); });
  if (!Eventually([this] { return revision() > 0; })) Fail("the audit's watcher did not start");
}

void Audit::OnChanges(const absl::StatusOr<Changes>& changes) {
  if (!changes.ok()) return Fail("the audit's watcher ended", changes.status().ToString());
  int64_t last = replica_.revision();
  replica_.Apply(*changes);
  if (changes->reset && last != 0) {
    Fail("a watcher was reset although the store has its history", fmt::format("after {}", last));
  } else if (!changes->reset) {
    for (const Event& event : changes->events) {
      if (event.pair.mod_revision > last + 1) {
        Fail("a watcher of all keys skipped a revision", fmt::format("after {}", last));
      }
      last = event.pair.mod_revision;
      if (!event.deleted && absl::StrContains(event.pair.key, "data/")) OnWrite(event.pair);
    }
  }
  revision_.store(changes->revision, std::memory_order_relaxed);
}

void Audit::OnWrite(const KeyValue& pair) {
  const std::string details = fmt::format("{}={} at {}", pair.key, pair.value, pair.mod_revision);
  if (!applied_.emplace(std::stoll(pair.value), pair.mod_revision).second) {
    Fail("a write was applied twice", details);
  }
  if (absl::StrContains(pair.key, kCounters) && CountOf(pair.value) != pair.version) {
    Fail("an Update lost an increment", details);
  }
}

void Audit::Finish(const std::vector<Write>& writes) {
  const absl::StatusOr<Written> last = client_.Put("end", "").Wait();
  if (!last.ok()) return Fail("the last write failed", last.status().ToString());
  if (!Eventually([&] { return revision() >= last->revision; })) {
    return Fail("a watcher did not catch up", fmt::format("{} of {}", revision(), last->revision));
  }
  // No callback runs after this, so this thread may read what the callbacks wrote.
  watcher_.Cancel();
  const absl::StatusOr<Listing> store =
      client_.List(Keys::All(), {.revision = replica_.revision()}).Wait();
  if (!store.ok()) return Fail("the last read failed", store.status().ToString());
  replica_.Compare(*store);
  CheckWrites(writes);
  CheckCounters(*store, writes);
}

void Audit::CheckWrites(const std::vector<Write>& writes) const {
  for (const Write& write : writes) {
    const auto found = applied_.find(write.number);
    const int64_t revision = found == applied_.end() ? 0 : found->second;
    if (write.outcome == Write::Outcome::kMayBeApplied || revision == write.revision) continue;
    Fail(write.outcome == Write::Outcome::kAcknowledged
             ? fmt::format("{} was not applied at the revision that it returned", write.operation)
             : fmt::format("{} was applied although its result ({}) says that it was not",
                           write.operation, absl::StatusCodeToString(write.status.code())),
         fmt::format("write {} returned revision {} and {}, and was applied at {}", write.number,
                     write.revision, write.status.ToString(), revision));
  }
  fmt::print("{} writes checked against {} revisions\n", writes.size(), replica_.revision());
}

}  // namespace conclave::stress
