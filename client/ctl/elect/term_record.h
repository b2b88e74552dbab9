// The lease record (client/core/lease_record.h) of `conclavectl candidate`. One thread.
//
// A standby's record has only this process as its writer, because the service does no work yet.
// The service maps the record at its election, so only the processes that it forks from then on
// inherit the mapping. The record is empty from the offer until the service has mapped it, because
// the death of this process would prove nothing then.
#pragma once

#include <optional>
#include <string>

#include "base/posix_scoped_fd.h"
#include "client/core/fast_failover.h"
#include "client/core/lease_record.h"

namespace conclave::ctl {

class TermRecord {
 public:
  // Keeps the client's leases in the record from now on.
  TermRecord(const Client& client, core::LeaseRecord record);

  // Returns true if the file is gone, for example after a cleanup of temporary files.
  bool IsRemoved() const;
  // Empties the record, and returns its path. Call it before the service learns of its election.
  const std::string& Offer();
  // Keeps the leases in the record again, because the service has mapped it.
  void OnMapped();
  // Returns true while another process has the record mapped. The first call ends the updates.
  bool IsMappedElsewhere();
  // Removes the file, unless the client still updates it. Call it once the work has ended.
  void Discard() const;

 private:
  enum class State { kStandby, kOffered, kMapped, kLeftToOthers };

  core::FastFailover& failover_;
  const std::string path_;
  const ScopedFd reader_;
  State state_ = State::kStandby;
  std::optional<core::LeaseRecord> offered_;
};

}  // namespace conclave::ctl
