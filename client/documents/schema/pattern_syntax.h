// Translates a regular expression from JavaScript's syntax (ECMA-262, in Unicode characters) to
// the syntax of the two engines that match it. Pure functions, any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace conclave::config {

struct TranslatedPattern {
  std::string pcre2 = {};
  std::string re2 = {};      // valid only if the pattern needs no backtracking
  bool backtracks = false;   // it has a look-ahead, a look-behind or a back-reference
  std::uint64_t width = 0;   // the characters that it names, with counted repeats written out
  std::size_t captures = 0;  // groups capture only if the pattern has a back-reference
  // For each item that must repeat many times: its offset in `pcre2`, and the least count.
  std::vector<std::pair<std::size_t, std::size_t>> long_repeats = {};
};

// InvalidArgument names a syntax error. The engines find the remaining ones.
absl::StatusOr<TranslatedPattern> TranslatePattern(std::string_view pattern);

}  // namespace conclave::config
