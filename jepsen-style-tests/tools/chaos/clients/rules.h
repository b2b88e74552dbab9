// The checks of each workload on real servers, as pure functions of its history. A live run and a
// saved history get their verdicts from here. Any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jepsen-style-tests/checker/evidence.h"
#include "jepsen-style-tests/checker/verdict.h"
#include "jepsen-style-tests/tools/chaos/clients/store_history.h"

namespace conclave::chaos {

// Everything that the checkers read about one instance of a workload.
struct InstanceHistory {
  std::string workload;
  checker::Evidence evidence = {};
  std::optional<StoreHistory> store = {};  // if the workload needs events
  // Why the run cannot pass, such as a final read that failed. Empty if it can.
  std::string doubt = {};
};

// Returns what must still happen to put the workload's property to the test, beyond the numbers of
// operations that Workload::Enough asks for. Returns an empty string if nothing is missing.
std::string NotExercised(std::string_view workload, const checker::Evidence& evidence,
                         const checker::EventLog& log);

// Returns one report for each checker of the workload, which must be one of KnownWorkloads(). A
// violation that CheckStore finds goes into the first report. A property that was not exercised is
// kUnknown.
std::vector<checker::Report> CheckInstance(const InstanceHistory& history);

}  // namespace conclave::chaos
