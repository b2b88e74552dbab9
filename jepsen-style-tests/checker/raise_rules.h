// Checks the raises of the revision (kvstore/proto/revision.proto) against the event log and the
// other clients' operations. A pure function of a finished history.
#pragma once

#include <cstdint>
#include <vector>

#include "jepsen-style-tests/checker/kv_history.h"
#include "jepsen-style-tests/checker/verdict.h"

namespace conclave::checker {

struct RaiseOperation {
  int64_t called_ns = 0;
  int64_t returned_ns = kNeverReturned;
  Outcome outcome = Outcome::kOk;
  int64_t requested = 0;
  // The response, if the outcome is kOk.
  int64_t previous = 0;
  int64_t revision = 0;
};

// Returns kInvalid if the log has no raise. The anomalies are:
//   raise-fell-short    a raise was acknowledged below the requested revision
//   wrong-raise         a response differs from the log, or from what the request asked for
//   revision-fell       a linearizable operation saw less than an earlier raise had returned
//   unrequested-raise   the log has a raise that no request explains, or that had nothing to raise
Report CheckRaises(const std::vector<RaiseOperation>& raises,
                   const std::vector<KvOperation>& history, const EventLog& log);

}  // namespace conclave::checker
