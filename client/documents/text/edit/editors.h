// The editors of the formats behind set_value.h, and what they share. An editor proposes a text,
// which its caller verifies. Texts are valid UTF-8 with LF. Pure functions, any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "nlohmann/json.hpp"

namespace conclave::config {

struct ValueEdit {
  std::vector<std::string> path = {};  // keys and indexes; only the last one may be new
  bool inserts = false;                // the last one is new
  nlohmann::json after = {};           // the whole document after the edit

  // Returns the new value at the first `steps` steps of the path.
  const nlohmann::json& At(std::size_t steps) const;
  const nlohmann::json& value() const { return At(path.size()); }
};

// Each returns FailedPrecondition, with the reason, for an edit that it cannot make.
absl::StatusOr<std::string> EditJson(std::string_view text, const ValueEdit& edit);
absl::StatusOr<std::string> EditYaml(std::string_view text, const ValueEdit& edit);
absl::StatusOr<std::string> EditToml(std::string_view text, const ValueEdit& edit);
absl::StatusOr<std::string> EditProperties(std::string_view text, const ValueEdit& edit);
absl::StatusOr<std::string> EditEnv(std::string_view text, const ValueEdit& edit);

// Returns the text with `part` in place of the bytes from `begin` to `end`.
std::string Spliced(std::string_view text, std::size_t begin, std::size_t end,
                    std::string_view part);

// Return the offsets of the first character and of the line break of the line that contains `at`.
std::size_t LineBegin(std::string_view text, std::size_t at);
std::size_t LineEnd(std::string_view text, std::size_t at);

// Returns a string in double quotes, with escapes that JSON, YAML and TOML share.
std::string DoubleQuoted(std::string_view text);

// Returns true if the string needs no escapes, other than for `allowed` characters.
bool NeedsNoEscapes(std::string text, std::string_view allowed);

// Returns 1.0e-05 for 1e-05, which YAML 1.1 reads as a string. Returns other tokens as they are.
std::string WithDecimalPoint(std::string_view number);

// Returns the end of the TOML value, or of the key and value, that begins at `at`.
std::size_t EndOfTomlItem(std::string_view text, std::size_t at);

// Returns a value on one line. `key` writes a key with its separator, and `string` a string.
using StringWriter = std::string (*)(std::string_view);
std::string OneLine(const nlohmann::json& value, StringWriter key, StringWriter string);

// A list or map in brackets.
struct Brackets {
  std::size_t open = 0;
  std::size_t last_begin = 0;  // of the last item, with its key; 0 if there is none
  std::size_t last_end = 0;
};

// Returns the text with one more item. It gets its own line if the last item has one.
std::string WithItem(std::string_view text, const Brackets& brackets, std::string_view item);

}  // namespace conclave::config
