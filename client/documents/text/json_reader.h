// Reads JSON (RFC 8259) strictly: no comments, no duplicate keys, no numbers that lose their value.
// Pure function, any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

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

}  // namespace conclave::config
