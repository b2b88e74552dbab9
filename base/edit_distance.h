// Measures how similar two names are, for "did you mean" suggestions.
// Pure function, any thread.
#pragma once

#include <cstddef>
#include <string_view>

namespace conclave {

// Returns the number of insertions, deletions, replacements and swaps of adjacent bytes that turn
// `a` into `b` (the optimal string alignment distance). Case matters.
size_t EditDistance(std::string_view a, std::string_view b);

}  // namespace conclave
