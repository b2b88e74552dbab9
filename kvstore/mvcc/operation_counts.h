// How many operations this member has carried out since it was started, on their own or in
// transactions, whoever asked for them. For metrics, and no part of the state. Apply lane.
#pragma once

#include <cstdint>

namespace conclave::kv {

struct OperationCounts {
  uint64_t ranges = 0;
  uint64_t puts = 0;
  uint64_t deletes = 0;  // of ranges, however many keys they had
  uint64_t txns = 0;     // commands and reads of several operations

  uint64_t operations() const { return ranges + puts + deletes; }
  OperationCounts& operator+=(const OperationCounts& other) {
    ranges += other.ranges;
    puts += other.puts;
    deletes += other.deletes;
    txns += other.txns;
    return *this;
  }
};

}  // namespace conclave::kv
