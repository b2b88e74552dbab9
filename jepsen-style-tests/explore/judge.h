// Holds every step against the checkers of raft/core: cluster_checker.h, which says that what the
// members do together is Raft, and request_checker.h, which says what clients are owed. What these
// remember of all that came before is part of a state: two states are equal only if the checkers
// would go on alike. One thread.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "jepsen-style-tests/explore/interned.h"
#include "jepsen-style-tests/explore/moves.h"
#include "raft/core/testing/cluster_checker.h"
#include "raft/core/testing/request_checker.h"

namespace conclave::explore {

struct History {
  raft::ClusterChecker::Memory cluster;
  raft::RequestChecker::Memory requests;
  friend bool operator==(const History&, const History&) = default;
};
struct HistoryHash {
  size_t operator()(const History& history) const;
};

// Members, by their ids less one.
using MemberBits = uint8_t;

class Judge {
 public:
  explicit Judge(const Moves* moves) : moves_(*moves) {}

  uint32_t Start() { return histories_.Number({}); }
  // Whether the move's member is the first to know that its last committed entry is.
  bool IsNewCommit(uint32_t history, const Move& move) const {
    return move.commit.value() > histories_[history].cluster.committed.size();
  }
  // The history after the move, which has the number `number`. What is wrong is added to
  // `problems`. `holders` matter only to a new commit: whose disks have its last entry after the
  // move.
  uint32_t After(uint32_t history, uint32_t number, MemberBits holders,
                 std::vector<std::string>* problems);

  uint32_t histories() const { return histories_.size(); }

 private:
  const Moves& moves_;
  Interned<History, HistoryHash> histories_;
  absl::flat_hash_map<std::tuple<uint32_t, uint32_t, MemberBits>, uint32_t> known_;
};

}  // namespace conclave::explore
