// How messages name a place in a text, and show users' texts and values, which may hold anything.
// Pure functions, any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

// InvalidArgument: "line 3, column 7: MESSAGE". Lines end with LF; columns are characters.
absl::Status FaultAt(std::string_view text, std::size_t offset, std::string_view message);

// With escapes for what cannot be seen or would steer a terminal.
std::string Escaped(std::string_view text);

// In double quotes, cut if it is long, and escaped likewise.
std::string Quoted(std::string_view text);

// A text in quotes, a number or a word as JSON has it; of the others what they are.
std::string Shown(const nlohmann::json& value);

}  // namespace conclave::config
