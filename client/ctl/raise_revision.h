// Raises a cluster's revision, for `conclavectl cluster raise-revision` and for migrate.
// One thread, which it blocks.
#pragma once

#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "client/ctl/command.h"
#include "conclave/client.h"

namespace conclave::ctl {

// The cluster's revision before and after a raise. They are equal if nothing changed.
struct RevisionRaise {
  std::int64_t from = 0;
  std::int64_t to = 0;
};

// Raises the revision to `revision` or above. Fails with Unimplemented if the server lacks the
// operation, or with the server's error. `force` is described in kvstore/proto/revision.proto.
absl::StatusOr<RevisionRaise> RaiseRevisionOf(const Client& client, std::int64_t revision,
                                              bool force);

// Returns a new instance of `cluster raise-revision`.
std::unique_ptr<Command> MakeRaiseRevisionCommand();

}  // namespace conclave::ctl
