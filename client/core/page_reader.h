// Reads a range in pages at one revision, so that no single response has to carry all of it.
// Lane only; one coroutine reads.
#pragma once

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "client/core/core.h"
#include "client/proto/rpc.pb.h"
#include "conclave/kv.h"

namespace conclave::core {

class PageReader {
 public:
  // `options.limit` is the number of keys in a page, or 0 to adapt it. `timeout` is for each page.
  PageReader(Core* core, const Keys& keys, const ListOptions& options, Duration timeout);

  // Returns the next page, or nullopt after the last. It may be called again after an error.
  // OutOfRange: the revision was compacted, or the cluster was restored.
  Co<absl::StatusOr<std::optional<Listing>>> Next();

  bool done() const { return done_; }
  void set_timeout(Duration timeout) { timeout_ = timeout; }

 private:
  // Moves the request past `page` and chooses the size of the next one.
  void Advance(const wire::RangeResponse& page, Duration took);

  Core* const core_;
  const bool adapts_;
  Duration timeout_;
  absl::Status invalid_;
  wire::RangeRequest request_;        // for the next page
  std::optional<uint64_t> restores_;  // as of the first page
  int64_t count_ = 0;                 // of the whole range
  int64_t pair_bytes_ = 0;            // the average of the last page
  int64_t page_bytes_;                // the target
  bool done_ = false;
};

}  // namespace conclave::core
