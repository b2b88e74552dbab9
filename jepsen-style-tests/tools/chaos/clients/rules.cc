#include "jepsen-style-tests/tools/chaos/clients/rules.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "base/check.h"
#include "jepsen-style-tests/checker/key_versions.h"
#include "jepsen-style-tests/checker/linearizability.h"
#include "jepsen-style-tests/checker/zookeeper/rules.h"

namespace conclave::chaos {

namespace {

using checker::EventLog;
using checker::Evidence;
using Reports = std::vector<checker::Report>;

// Clocks of machines that are kept right differ by less.
constexpr int64_t kClockDriftPpm = 1000;

// ---- The checkers. ----

Reports AppendReports(const Evidence& evidence, const EventLog& /*log*/) {
  return {checker::CheckTransactions(evidence.transactions)};
}

Reports BankReports(const Evidence& evidence, const EventLog& /*log*/) {
  return {checker::CheckBank(evidence.bank)};
}

Reports ConfigReports(const Evidence& evidence, const EventLog& log) {
  return {checker::CheckConfigs(evidence.config, log)};
}

Reports LeaseReports(const Evidence& evidence, const EventLog& log) {
  checker::LeaseHistory leases = evidence.leases;
  leases.ends = checker::LeaseEndsOf(log, {});
  leases.keyless_ends_known = false;
  return {checker::CheckLeases(leases, log, {.clock_drift_ppm = kClockDriftPpm})};
}

Reports LockReports(const Evidence& evidence, const EventLog& log) {
  std::vector<checker::LeaseEnd> ends = checker::LeaseEndsOf(log, {});
  // In the events, an operator's delete looks like the end of the lease.
  std::erase_if(ends,
                [&](const auto& end) { return evidence.operated_leases.contains(end.lease); });
  return {checker::CheckLocks(evidence.locks, log, {.lease_ends = std::move(ends)})};
}

Reports RegisterReports(const Evidence& evidence, const EventLog& /*log*/) {
  return {checker::CheckLinearizable(evidence.registers)};
}

Reports WatchReports(const Evidence& evidence, const EventLog& log) {
  return {checker::CheckWatches(evidence.watchers, log),
          checker::CheckWatchLiveness(evidence.watchers.size(), evidence.never_caught_up)};
}

Reports WriteOnceReports(const Evidence& evidence, const EventLog& log) {
  return {checker::CheckExactlyOnce(evidence.once_writes, log)};
}

Reports ZooKeeperReports(const Evidence& evidence, const EventLog& log) {
  return {
      checker::zk::CheckZooKeeper(evidence.zookeeper, log, {.clock_drift_ppm = kClockDriftPpm})};
}

// ---- What must have happened. ----

bool AServiceSawAChange(const Evidence& evidence, const EventLog& /*log*/) {
  std::map<uint64_t, int64_t> first_revisions;  // by process
  for (const checker::ConfigObservation& seen : evidence.config.observations) {
    const int64_t first = first_revisions.emplace(seen.process, seen.revision).first->second;
    if (first != seen.revision) return true;
  }
  return false;
}

bool ALeaseExpired(const Evidence& evidence, const EventLog& log) {
  std::set<int64_t> revoked;
  for (const checker::LeaseRevoke& revoke : evidence.leases.revokes) {
    if (revoke.outcome != checker::Outcome::kFail) revoked.insert(revoke.lease);
  }
  return std::ranges::any_of(checker::LeaseEndsOf(log, {}),
                             [&](const auto& end) { return !revoked.contains(end.lease); });
}

bool AHolderHadToWait(const Evidence& evidence, const EventLog& log) {
  const checker::KeyVersions versions(log);
  return std::ranges::any_of(evidence.locks.acquisitions, [&](const auto& acquired) {
    // '0' follows '/'.
    return versions.Select(acquired.name + "/", acquired.name + "0", acquired.token).size() > 1;
  });
}

bool AReadSawAWrite(const Evidence& evidence, const EventLog& /*log*/) {
  return std::ranges::any_of(evidence.registers, [](const checker::RegisterOperation& operation) {
    return operation.kind == checker::RegisterKind::kRead && operation.value.has_value();
  });
}

bool ARepeatWasAnswered(const Evidence& evidence, const EventLog& /*log*/) {
  if (!evidence.repeats_requests) return true;
  return std::ranges::any_of(evidence.once_writes, [](const checker::OnceWrite& write) {
    return std::ranges::any_of(write.repeated, [](const checker::RepeatedRequest& again) {
      return again.same && again.outcome == checker::Outcome::kOk;
    });
  });
}

bool ASessionWasResumed(const Evidence& evidence, const EventLog& /*log*/) {
  return std::ranges::any_of(evidence.zookeeper.connections, [](const auto& connection) {
    return connection.resumes && connection.timeout_ms != 0;
  });
}

struct WorkloadRules {
  std::string_view workload;
  Reports (*check)(const Evidence& evidence, const EventLog& log);
  // Null if the checker's minimum numbers of operations are enough.
  bool (*exercised)(const Evidence& evidence, const EventLog& log) = nullptr;
  std::string_view missing = {};
};

const WorkloadRules& RulesOf(std::string_view workload) {
  static constexpr WorkloadRules kRules[] = {
      {"append", AppendReports},
      {"bank", BankReports},
      {"config", ConfigReports, AServiceSawAChange, "no running service received a change"},
      {"election", LockReports, AHolderHadToWait, "no leader had to wait for its predecessor"},
      {"lease", LeaseReports, ALeaseExpired, "no lease with a key expired"},
      {"lock", LockReports, AHolderHadToWait, "no lock was contended"},
      {"register", RegisterReports, AReadSawAWrite, "no read returned a written value"},
      {"watch", WatchReports},
      {"write-once", WriteOnceReports, ARepeatWasAnswered, "no repeated request was answered"},
      {"zookeeper", ZooKeeperReports, ASessionWasResumed, "no session was resumed"},
  };
  const WorkloadRules* const found = std::ranges::find(kRules, workload, &WorkloadRules::workload);
  CHECK(found != std::end(kRules));
  return *found;
}

}  // namespace

std::string NotExercised(std::string_view workload, const Evidence& evidence, const EventLog& log) {
  const WorkloadRules& rules = RulesOf(workload);
  if (rules.exercised == nullptr || rules.exercised(evidence, log)) return "";
  return std::string(rules.missing);
}

Reports CheckInstance(const InstanceHistory& history) {
  const EventLog no_events;
  const EventLog& log = history.store.has_value() ? history.store->log : no_events;
  Reports reports = RulesOf(history.workload).check(history.evidence, log);

  std::string missing = NotExercised(history.workload, history.evidence, log);
  for (const checker::Report& report : reports) {
    if (report.verdict == checker::Verdict::kInvalid) missing = report.explanation;
  }
  std::string doubt = history.doubt;
  if (doubt.empty() && !missing.empty()) doubt = "the property was not tested: " + missing;
  for (checker::Report& report : reports) {
    const bool open = report.passed() || report.verdict == checker::Verdict::kInvalid;
    if (!open || doubt.empty()) continue;
    report.verdict = checker::Verdict::kUnknown;
    report.explanation = doubt.ends_with('\n') ? doubt : doubt + "\n";
  }

  if (!history.store.has_value()) return reports;
  const checker::Report store = CheckStore(*history.store);
  if (store.passed()) return reports;
  // The first checker compares with the events, so its verdict means nothing if they are wrong.
  checker::Report& first = reports.front();
  first.verdict = store.verdict;
  first.anomaly = store.anomaly;
  first.explanation = store.explanation;
  first.operations = store.operations;
  return reports;
}

}  // namespace conclave::chaos
