// Chooses the revision at which a restored store continues. A snapshot file or a single member
// takes it from the clock. Members that are restored separately must agree on it, so they derive it
// from the archive, where each finished restore leaves a record (docs/internals/backup-archive.md).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/restored_revision.h"
#include "kvstore/revision_clock.h"
#include "server/backup/agent/catalog.h"
#include "server/backup/agent/object_store.h"

namespace conclave::backup {

struct RestoreSubject {
  std::string timeline = {};  // its name
  int64_t revision = 0;       // of the restored data
  // The name of one of several members, and their cluster token. Otherwise both are empty.
  std::string member = {};
  std::string token = {};
  size_t cluster_size = 1;
};

// Returns a revision above all that the archive has recorded. A member gets the revision of the
// latest restore instead if that restored the same data, and only for other members of its cluster
// or for a minority. Fails with FailedPrecondition if the member may belong to either that restore
// or a new one, and with the errors of the listing.
absl::StatusOr<kv::RaisedRevision> ChooseRestoredRevision(ObjectStore& store,
                                                          const std::vector<Timeline>& timelines,
                                                          const RestoreSubject& subject,
                                                          kv::RestoreClock clock);

// Records that the restored store continues at `revision`. Returns the errors of Put.
absl::Status RecordRestore(ObjectStore& store, const RestoreSubject& subject, int64_t revision);

}  // namespace conclave::backup
