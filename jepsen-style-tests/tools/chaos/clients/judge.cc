#include "jepsen-style-tests/tools/chaos/clients/judge.h"

#include <algorithm>
#include <atomic>
#include <thread>
#include <utility>

namespace conclave::chaos {

namespace {

using checker::Report;
using checker::Verdict;

int BadnessOf(Verdict verdict) {
  switch (verdict) {
    case Verdict::kPass:
      return 0;
    case Verdict::kInvalid:
      return 1;
    case Verdict::kUnknown:
      return 2;
    case Verdict::kFail:
      return 3;
  }
  return 3;
}

}  // namespace

void Join(const std::string& workload, Report report, std::vector<JudgedWorkload>& judged) {
  const auto known = std::ranges::find_if(judged, [&](const JudgedWorkload& other) {
    return other.workload == workload && other.report.checker == report.checker;
  });
  if (known == judged.end()) {
    judged.push_back({workload, std::move(report)});
    return;
  }
  const uint64_t checked = known->report.checked + report.checked;
  if (BadnessOf(report.verdict) > BadnessOf(known->report.verdict)) {
    known->report = std::move(report);
  }
  known->report.checked = checked;
}

std::vector<JudgedWorkload> Judge(std::vector<InstanceHistory> histories) {
  std::vector<std::string> names;
  for (const InstanceHistory& history : histories) names.push_back(history.workload);
  std::vector<std::vector<Report>> reports(histories.size());
  std::atomic<size_t> next = 0;
  const auto judge = [&] {
    for (size_t i = next++; i < histories.size(); i = next++) {
      const InstanceHistory history = std::move(histories[i]);
      reports[i] = CheckInstance(history);
    }
  };
  std::vector<std::thread> threads;
  for (size_t i = 1; i < std::thread::hardware_concurrency(); ++i) threads.emplace_back(judge);
  judge();
  for (std::thread& thread : threads) thread.join();

  std::vector<JudgedWorkload> judged;
  for (size_t i = 0; i < names.size(); ++i) {
    for (Report& report : reports[i]) Join(names[i], std::move(report), judged);
  }
  return judged;
}

int ExitStatusOf(const std::vector<JudgedWorkload>& judged) {
  int worst = judged.empty() ? 2 : 0;
  for (const JudgedWorkload& one : judged) worst = std::max(worst, BadnessOf(one.report.verdict));
  if (worst == 0) return 0;
  return worst == BadnessOf(Verdict::kFail) ? 1 : 2;
}

}  // namespace conclave::chaos
