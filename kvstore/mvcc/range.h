// Range reads with all their options (etcd-v3-behaviour.md section 3.2), of the latest state or of
// the past. Called by Store and, inside transactions, by txn.h; apply lane, but for LongRange.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "kvstore/mvcc/key_space.h"
#include "kvstore/mvcc/read_allowance.h"
#include "kvstore/proto/rpc.pb.h"

namespace conclave::kv {

// Whether a Range may read `revision`. Errors: future revision, compacted.
absl::Status CheckReadable(const KeySpace& keys, int64_t revision);

// Appends the answer, encoded but for its header, unless it has `bytes_max` bytes or more, and not
// just one key is asked for: then false, and what was appended is not whole.
bool ReadShortRange(const KeySpace& keys, const etcdserverpb::RangeRequest& request,
                    size_t bytes_max, std::string& response);

// What a range is read from. Of a part of the state that a drain is changing, for one reading.
struct RangeSource {
  const Latest* latest = nullptr;
  const Past* past = nullptr;
  bool amid_drain = false;  // the drain under way has changed latest records
  std::function<int64_t(const KeySpan& span)> count_latest;  // of a span that is not single
  ReadAllowance* allowance = nullptr;                        // unless there is no bound
  CountCache* past_counts = nullptr;                         // optional
};
RangeSource SourceOf(const KeySpace& keys, ReadAllowance* allowance = nullptr);
// Fills in all but the header's other fields; false if that used up the allowance, and then the
// response is not whole. `current` is the revision that the reader sees as the newest: one ahead of
// KeySpace::revision inside a transaction that has changed something. The request has been
// validated and its revision is readable.
bool ReadRange(const RangeSource& source, const etcdserverpb::RangeRequest& request,
               int64_t current, etcdserverpb::RangeResponse& response);

// How many results are in memory at a time while they are sorted, given all there are and the size
// of the largest: those that a limit will cut off go on the way.
Totals HeldToSort(const etcdserverpb::RangeRequest& request, const Totals& all, int64_t largest);

// What Range answers as `count`, without reading records.
int64_t CountRange(const RangeSource& source, const etcdserverpb::RangeRequest& request,
                   int64_t current);

// Whether the request has bounds for revisions, and whether a record is within them.
bool IsFiltered(const etcdserverpb::RangeRequest& request);
bool PassesFilters(const etcdserverpb::RangeRequest& request, const RecordView& record);

// A limit ends the scan: the first keys in order, or the last, are the ones wanted.
bool EndsAtLimit(const etcdserverpb::RangeRequest& request);

// Of a range whose parts are of the same moment as what `latest` reads: reads its edges.
Totals ReadTotals(const KeyTotals::Parts& parts, const Latest& latest);

// Of the request's range as it is now; nothing if that is a single key.
std::optional<KeyTotals::Parts> PartsOf(const KeySpace& keys,
                                        const etcdserverpb::RangeRequest& request);

// Whether it has to look at more than some `keys_max` keys. Cheap, for it is an estimate: a bucket
// of KeyTotals may come on top.
bool IsLong(const KeySpace& keys, const etcdserverpb::RangeRequest& request, int64_t keys_max);

// A range of the state as it is now, to be read whole by another lane, however long that takes: for
// those whose results have to be sorted (range_view.h is for the others). Made
// between drains, of a request whose revision is readable; the engine must outlive it.
class LongRange {
 public:
  LongRange(const KeySpace& keys, const etcdserverpb::RangeRequest& request);
  void Read(etcdserverpb::RangeResponse& response) const;

 private:
  const etcdserverpb::RangeRequest request_;
  const int64_t revision_;
  const std::optional<KeyTotals::Parts> parts_;  // as it is now; of a single key nobody asks
  const std::shared_ptr<CountCache> past_counts_;
  const std::unique_ptr<EngineView> view_;
};

}  // namespace conclave::kv
