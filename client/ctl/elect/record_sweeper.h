// Revokes the leases in abandoned lease records (client/core/lease_record.h), on a thread of its
// own. Create it after the Signals.
#pragma once

#include <cstdint>
#include <string>
#include <thread>

#include "conclave/client.h"

namespace conclave::ctl {

enum class Sweep {
  kPredecessors,  // the records for the client's endpoints, in the first seconds of this process
  kSidecar,       // all records, for ever, with a log on the standard error
};

// Starts to sweep. Retries through outages until the result is destroyed.
[[nodiscard]] std::jthread SweepRecords(const Client& client, Sweep sweep);

// Lets the next candidate on this machine revoke the leases that this process leaves behind, as it
// does during an outage. Call it only when all work under the client's leases has ended.
void RecordEndOfWork(const Client& client);

// Sends one request to revoke the lease.
Future<std::string> RevokeLease(const Client& client, std::int64_t lease);

}  // namespace conclave::ctl
