// The history of one portable workload, in the form that its checkers read. It is a plain value,
// so it can be saved and checked without the workload. A workload fills only its own members.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "jepsen-style-tests/checker/bank.h"
#include "jepsen-style-tests/checker/config_rules.h"
#include "jepsen-style-tests/checker/exactly_once.h"
#include "jepsen-style-tests/checker/lease_rules.h"
#include "jepsen-style-tests/checker/lock_rules.h"
#include "jepsen-style-tests/checker/register_operation.h"
#include "jepsen-style-tests/checker/transactions.h"
#include "jepsen-style-tests/checker/watch_rules.h"
#include "jepsen-style-tests/checker/zookeeper/history.h"

namespace conclave::checker {

struct Evidence {
  std::vector<AppendTxn> transactions;
  BankHistory bank;
  ConfigHistory config;
  LeaseHistory leases;
  LockHistory locks;
  std::set<int64_t> operated_leases;  // an operator has deleted their lock keys
  std::vector<RegisterOperation> registers;
  std::vector<WatcherHistory> watchers;
  std::string never_caught_up;  // describes a watch stream that did not reach the last revision
  std::vector<OnceWrite> once_writes;
  bool repeats_requests = false;  // the store keeps results, so requests were sent again
  zk::History zookeeper;
};

}  // namespace conclave::checker
