// Finds the name that somebody may have meant, for messages about unknown ones. Pure functions, any
// thread.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace conclave::config {

// "; do you mean "workers"?", or nothing if no name is like it.
std::string SuggestionFor(std::string_view name, const std::vector<std::string_view>& names);

}  // namespace conclave::config
