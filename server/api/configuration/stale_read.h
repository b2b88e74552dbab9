// Reads a configuration for a caller that prefers a stale answer to none, such as an OFREP request
// with Conclave-Allow-Stale. On the raft lane.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/co.h"
#include "client/documents/store/backend.h"
#include "client/documents/store/reading.h"
#include "server/api/common/service.h"
#include "server/rpc/call.h"

namespace conclave::server {

struct AvailableReading {
  config::Reading reading;
  bool stale = false;  // no quorum confirmed that the reading is current
};

// Reads as config::Read does, and fails like it. If the member knows no leader, or no quorum
// answers within half a second, it reads the member's own copy, with the permissions in that copy.
Co<absl::StatusOr<AvailableReading>> ReadEvenIfStale(ApiContext context, CallRef call,
                                                     config::Backend& backend, std::string name,
                                                     std::vector<std::string> layers);

}  // namespace conclave::server
