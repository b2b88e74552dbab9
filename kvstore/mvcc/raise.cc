#include "kvstore/mvcc/raise.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/probe.h"
#include "base/seeded_bug.h"
#include "kvstore/mvcc/history_view.h"
#include "kvstore/mvcc/write_txn.h"
#include "kvstore/proto/raise_marker.h"

namespace conclave::kv {
namespace {

// Enough for 2,000 raises between two compactions. With more, skipped revisions count.
constexpr SearchLimits kMarkerSearch = {.rows = 8192, .events = 4096, .bytes = 4 << 20};

// Returns true if no revision between `before` and `after` has events. A client can put the marker
// too, so its value alone proves nothing.
bool AreSkipped(const KeySpace& keys, int64_t before, int64_t after) {
  const auto next = keys.past.ReadEvents(std::max(before + 1, keys.compact_revision), 1, 1);
  return !next.empty() && next.front()->revision == after;
}

}  // namespace

void SkipToRevision(int64_t revision, KeySpace* keys, Lessor* lessor) {
  if (revision <= keys->revision && !SEEDED_BUG(kOvertakenRaiseApplied)) {
    SIM_REACHED("kv.raise.overtaken");
    return;
  }
  etcdserverpb::PutRequest marker;
  marker.set_key(kRaiseMarkerKey);
  marker.set_value(std::to_string(keys->revision));
  keys->revision = std::max(keys->revision, revision - (SEEDED_BUG(kRaiseFallsShort) ? 3 : 2));
  WriteTxn put(keys, lessor);
  put.Put(marker, keys->latest.Get(marker.key(), Values::kMayOmit), /*response=*/nullptr);
  put.Finish();
  // In a revision of its own, because a mirror cannot put and delete one key in one transaction.
  WriteTxn removal(keys, lessor);
  removal.DeleteKey(marker.key());
  removal.Finish();
}

int64_t CountBack(const KeySpace& keys, int64_t count) {
  SearchLimits limits = kMarkerSearch;
  const int64_t from = std::max<int64_t>(keys.compact_revision + 1, 1);
  const std::vector<Event> markers = NewHistoryView(*keys.engine)
                                         ->Search(KeySpan::Of(kRaiseMarkerKey, ""), from, limits)
                                         .value_or(std::vector<Event>());
  int64_t revision = keys.revision - count;
  for (auto marker = markers.rbegin(); marker != markers.rend(); ++marker) {
    const int64_t after = marker->record.mod.main;
    if (after <= revision) break;
    const std::optional<int64_t> before = RevisionBeforeRaise(marker->key, marker->record.value);
    if (before && *before < after && AreSkipped(keys, *before, after)) {
      revision -= after - *before - 1;
    }
  }
  return revision;
}

}  // namespace conclave::kv
