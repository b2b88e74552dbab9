// Reads TOML 1.0 with toml++, and finds values in its text. Dates and times become RFC 3339
// strings. The text is UTF-8 with LF. Pure functions, any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/text/document.h"

namespace conclave::config {

// The limit on table headers and dots in keys together. toml++ searches a list for each of them.
inline constexpr std::size_t kTomlTablesMax = 20'000;

// InvalidArgument: a syntax error, inf or nan, or a document beyond the limits.
absl::StatusOr<Document> ReadToml(std::string_view text);

struct TomlPlace {
  enum class Kind {
    kValue,       // follows "=", or is an item in brackets
    kSection,     // the root, or a table with a header
    kImplied,     // a table that is only a part of dotted keys or of other headers
    kTableArray,  // [[name]]
  };

  Kind kind = Kind::kValue;
  bool is_array = false;
  std::size_t begin = 0;  // of the value or the header
};

// Returns the places of the root and of each step of `path`. The text is valid and has that path.
std::vector<TomlPlace> LocateInToml(std::string_view text, const std::vector<std::string>& path);

// Returns the offset after the string, comment or single character at `at`.
std::size_t EndOfTomlToken(std::string_view text, std::size_t at);

}  // namespace conclave::config
