// Sums the live keys of a prefix by the prefixes below it, as du does for folders. It reads a view
// of the engine, so it can run on any executor, and its memory depends only on the request.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kvstore/engine/engine.h"
#include "kvstore/mvcc/keys.h"
#include "kvstore/proto/usage.pb.h"

namespace conclave::kv {

// The keys that start with a prefix. Points into the prefix, which must outlive it.
class PrefixRange {
 public:
  explicit PrefixRange(std::string_view prefix);

  // Returns the keys as a span, which points into this object.
  KeySpan span() const { return {begin_, end_, false, end_.empty()}; }

 private:
  std::string_view begin_;
  std::string end_;  // empty if there is no upper bound
};

// Fills in the defaults of `request`. Returns InvalidArgument if a field is out of range.
absl::Status CompleteUsageRequest(conclavepb::UsageRequest& request);

// Returns the response to a completed request, without its header. A bucket of KeyTotals that lies
// within one entry of the deepest level is not read. All other keys are, without large values.
conclavepb::UsageResponse MeasureUsage(const EngineReader& engine,
                                       const conclavepb::UsageRequest& request);

}  // namespace conclave::kv
