// Reads .properties and .env files. The value of both is one flat object of strings, in which the
// last assignment to a key wins. The text is UTF-8 with LF. Pure functions, any thread.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "client/documents/text/document.h"

namespace conclave::config {

struct Assignment {
  std::string key = {};
  std::string value = {};
  std::size_t line = 1;
  std::size_t line_begin = 0;  // in the text
  std::size_t begin = 0;       // of the value in the text, with its quotes
  std::size_t end = 0;
  bool has_separator = true;  // a properties line may consist of a key alone
};

// One document of a file. Spring separates those of a properties file with "#---".
struct AssignmentSection {
  std::vector<Assignment> assignments = {};
  std::size_t end = 0;  // in the text
};

// Return at least one section. InvalidArgument names the line and column of a syntax error.
absl::StatusOr<std::vector<AssignmentSection>> ScanProperties(std::string_view text);
absl::StatusOr<std::vector<AssignmentSection>> ScanEnv(std::string_view text);

// Returns the section's keys and values.
Document DocumentOf(const AssignmentSection& section);

// Follows java.util.Properties, and merges sections as profiles.h describes.
absl::StatusOr<Document> ReadProperties(std::string_view text,
                                        const std::vector<std::string>& profiles);

// Returns the character as one \uXXXX escape, or as two for a surrogate pair.
std::string PropertyEscape(char32_t character);

// Returns a properties text with \uXXXX for the characters of its keys and values that are not
// ASCII. An invalid text is unchanged.
std::string WithAsciiProperties(std::string_view text);

// Accepts `export`, comments, and quoted values of several lines. Does not expand variables.
absl::StatusOr<Document> ReadEnv(std::string_view text);

}  // namespace conclave::config
