// The cluster as the backup agent sees it. Tests replace it with a scripted one. Every call blocks,
// and one thread uses a source at a time.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kvstore/proto/backup.pb.h"
#include "kvstore/proto/rpc.pb.h"
#include "server/backup/agent/snapshot_content.h"

namespace conclave::backup {

using Checkpoint = conclavepb::BackupCheckpointResponse;

class Source {
 public:
  virtual ~Source() = default;

  // Makes a linearizable read (kvstore/proto/backup.proto).
  virtual absl::StatusOr<Checkpoint> Check(const conclavepb::BackupCheckpointRequest& request) = 0;
  // Replaces the watch with one of all keys from `revision` on, which allows fragments.
  virtual void Watch(int64_t revision) = 0;
  // Closes the watch, if there is one.
  virtual void CloseWatch() = 0;
  // Returns the watch's next response, or nothing if none arrives within `longest`.
  virtual absl::StatusOr<std::optional<etcdserverpb::WatchResponse>> Next(
      std::chrono::milliseconds longest) = 0;
  // Streams a snapshot file to `sink`.
  virtual absl::Status Snapshot(ByteSink sink) = 0;
};

}  // namespace conclave::backup
