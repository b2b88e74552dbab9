// A Bloom filter, with one hash function, over the keys of one part of the write buffer. Most
// lookups in a large store miss the buffer, and would otherwise search each of its runs.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "base/hash64.h"
#include "kvstore/engine/sorted_run.h"

namespace conclave::kv {

class KeyFilter {
 public:
  // Adds the run's keys, deleted ones included. Takes bounded time.
  void Add(const SortedRun& run) {
    saturated_ |= run.size() > kRowsMax;
    if (saturated_) return;
    bits_.resize(kBits);
    for (size_t row = 0; row < run.size(); ++row) bits_[Hash64(run.key(row)) % kBits] = true;
  }

  // Returns false only if the key was never added.
  bool MayHave(std::string_view key) const {
    return saturated_ || (!bits_.empty() && bits_[Hash64(key) % kBits]);
  }

 private:
  // A full buffer of 256-byte values has about 50,000 keys, and then one lookup in ten passes.
  static constexpr size_t kBits = 1 << 19;
  // Hashing a larger run would stall the main event loop.
  static constexpr size_t kRowsMax = 32 << 10;

  std::vector<bool> bits_;
  bool saturated_ = false;
};

}  // namespace conclave::kv
