// Has the checkers judge what many instances of some workloads have recorded, several at a time,
// and joins their reports: one for each workload and checker. Called when nothing runs any more.
#pragma once

#include <string>
#include <vector>

#include "jepsen-style-tests/checker/verdict.h"
#include "jepsen-style-tests/tools/chaos/clients/rules.h"

namespace conclave::chaos {

struct JudgedWorkload {
  std::string workload;
  // The worst of its instances', with what all of them have checked.
  checker::Report report;
};

// Puts another instance's report to the others'.
void Join(const std::string& workload, checker::Report report, std::vector<JudgedWorkload>& judged);

// Releases each history as soon as it is checked, because histories are large.
std::vector<JudgedWorkload> Judge(std::vector<InstanceHistory> histories);

// 0: all have passed; 1: there is a violation; 2: neither can be said.
int ExitStatusOf(const std::vector<JudgedWorkload>& judged);

}  // namespace conclave::chaos
