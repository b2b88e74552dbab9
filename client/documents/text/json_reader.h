// Reads JSON (RFC 8259) strictly: no comments, no duplicate keys, no numbers that lose their value.
// Pure function, any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/documents/text/document.h"

namespace conclave::config {

// The text is UTF-8, its lines end with LF.
absl::StatusOr<Document> ReadJson(std::string_view text);

// Also accepts // and /* */ comments, and a comma before a closing bracket.
absl::StatusOr<Document> ReadJsonWithComments(std::string_view text);

// Returns the text with spaces in place of comments and trailing commas, so that all else keeps
// its offset and line. InvalidArgument: a comment is not closed.
absl::StatusOr<std::string> WithoutJsonComments(std::string_view text);

// Returns the offset after the double-quoted string that begins at `at`, or the text's size.
std::size_t EndOfJsonString(std::string_view text, std::size_t at);

// ---- json_fault.cc ----
// Says in plain words why a text is not JSON, from where the parser stood when it failed. Pure
// function, any thread.

// What a reader of JSON had understood when it met something wrong.
struct JsonProgress {
  enum class Last { kNothing, kOpened, kKey, kValue };

  Last last = Last::kNothing;
  std::size_t end = 0;   // of that
  char within = '\0';    // '{' or '[', the innermost that is open; NUL if there is none
  std::size_t open = 0;  // where that one is
};

// `stopped` is the character that could not be read on.
absl::Status JsonFault(std::string_view text, const JsonProgress& progress, std::size_t stopped);

}  // namespace conclave::config
