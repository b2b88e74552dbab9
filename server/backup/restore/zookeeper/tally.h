// Counts the nodes that have one problem, for the messages of the import and the export.
// Plain values and pure functions.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/strings/escaping.h"
#include "base/text.h"

namespace conclave::server {

// Returns the beginning of a user's text, without control characters.
inline std::string PrintableExcerpt(std::string_view text) {
  return absl::Utf8SafeCHexEscape(ToAbsl(text.substr(0, 200)));
}

struct Tally {
  uint64_t count = 0;
  std::string first = {};

  // Counts a node.
  void Add(std::string_view path) {
    if (count++ == 0) first = PrintableExcerpt(path);
  }
  // Returns the subject of a sentence about these nodes.
  std::string Text() const { return fmt::format("{} node(s), such as \"{}\",", count, first); }
};

}  // namespace conclave::server
