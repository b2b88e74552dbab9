#include "kvstore/chain.h"

#include <array>
#include <cstddef>

#include "base/coding.h"
#include "base/hash64.h"

namespace conclave::kv {

// Allocates nothing: this runs for every entry.
uint64_t NextChain(uint64_t chain, const Outcome& outcome) {
  constexpr size_t kNumbers = 6;
  const std::array<uint64_t, kNumbers> numbers = {chain,
                                                  outcome.index,
                                                  outcome.term,
                                                  static_cast<uint64_t>(outcome.status_code),
                                                  outcome.replaced_sum,
                                                  Hash64(outcome.effects)};
  std::array<char, kNumbers * sizeof(uint64_t)> bytes;
  for (size_t i = 0; i < kNumbers; ++i) StoreFixed64(&bytes[i * sizeof(uint64_t)], numbers[i]);
  return Hash64({bytes.data(), bytes.size()});
}

}  // namespace conclave::kv
