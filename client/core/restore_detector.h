// Notices that the cluster's history was replaced, as after a restore from a backup. Revisions from
// before then mean nothing. The signs are another cluster ID, and a linearizable request that
// returns a lower revision than the client had seen before it sent the request. Lane only.
#pragma once

#include <algorithm>
#include <cstdint>

#include "absl/status/status.h"
#include "client/proto/rpc.pb.h"

namespace conclave::core {

class RestoreDetector {
 public:
  // What the client had seen when it sent a request.
  struct Mark {
    uint64_t restores = 0;
    int64_t revision = 0;
  };

  Mark mark() const { return seen_; }
  // Returns the number of restores so far.
  uint64_t count() const { return seen_.restores; }

  // Records the cluster ID of a response. Ignores 0.
  void ObserveCluster(uint64_t cluster_id) {
    if (cluster_id == 0) return;
    if (cluster_id_ != 0 && cluster_id_ != cluster_id) Reset();
    cluster_id_ = cluster_id;
  }

  // Records the header of any response. The member may lag behind.
  void Observe(const wire::ResponseHeader& header) {
    ObserveCluster(header.cluster_id());
    seen_.revision = std::max(seen_.revision, header.revision());
  }

  // Records the header of the response to a request that was sent at `before`.
  void Observe(const wire::ResponseHeader& header, bool linearizable, const Mark& before) {
    const bool behind = before.restores == seen_.restores && header.revision() < before.revision;
    if (linearizable && behind) Reset();
    Observe(header);
  }

 private:
  void Reset() { seen_ = {.restores = seen_.restores + 1}; }

  Mark seen_;
  uint64_t cluster_id_ = 0;
};

inline absl::Status RestoredError() {
  return absl::OutOfRangeError(
      "the cluster was restored or replaced, so earlier revisions are invalid: read the keys "
      "again");
}

}  // namespace conclave::core
