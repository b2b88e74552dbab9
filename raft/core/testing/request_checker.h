// What a member owes those who ask it: a refused proposal never shows up, a command is committed in
// the term in which it was proposed, and a read is answered once and never misses what was
// committed before it came. Fed by TestCluster with everything that happens. Tests only.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "raft/core/core.h"
#include "raft/core/testing/cluster_checker.h"
#include "raft/core/testing/findings.h"

namespace conclave::raft {

class RequestChecker {
 public:
  // All that it remembers: another checker can go on from it.
  struct Memory {
    LogIndex checked;                      // of what is committed
    std::map<std::string, Term> proposed;  // in which term
    std::set<std::string> refused;
    std::set<std::string> committed;
    std::map<std::pair<NodeId, ReadId>, LogIndex> reads;  // what was committed when they came
    friend bool operator==(const Memory&, const Memory&) = default;
  };

  // `cluster` says what is committed.
  RequestChecker(const ClusterChecker* cluster, Findings* findings, Memory memory = {})
      : cluster_(*cluster), findings_(*findings), memory_(std::move(memory)) {}
  const Memory& memory() const { return memory_; }

  // A command is known by its payload, which no two proposals share.
  void OnProposed(Term term, const std::string& payload);
  void OnProposalFailed(const std::string& payload);
  // More may be committed than before.
  void OnCommit();
  void OnReadRequested(NodeId member, ReadId read);
  void OnReadReady(NodeId member, ReadId read, LogIndex index);
  void OnReadFailed(NodeId member, ReadId read);
  // Its reads will not be answered any more.
  void OnCrash(NodeId member);

 private:
  void CheckCommitted(const Entry& entry);

  const ClusterChecker& cluster_;
  Findings& findings_;
  Memory memory_;
};

}  // namespace conclave::raft
