// Finds the command or flag that a mistyped word probably means.
// Pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace conclave::ctl {

// Returns the names that are the fewest keystrokes away from `word`, or none if all are too far.
std::vector<std::string> ClosestNames(std::string_view word, const std::vector<std::string>& names);

// Returns a line break and `Did you mean "a" or "b"?`, or nothing if there are no names.
std::string DidYouMean(const std::vector<std::string>& names);

}  // namespace conclave::ctl
