// A regular expression as JSON Schema has it: JavaScript's, in characters, anywhere in a text.
//
// PCRE2 matches first, and its work is counted as it goes. If it backtracks much, RE2 takes over,
// which needs linear time but has no look-around and no back-references. RE2 is charged for its
// worst case. No clock is involved, so a check gives the same result on every machine.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"
#include "client/documents/schema/values.h"

namespace conclave::config {

// Immutable, any thread.
class Pattern {
 public:
  // InvalidArgument names the syntax error, or the limit that the pattern exceeds.
  static absl::StatusOr<Pattern> Compile(std::string_view pattern);

  // Returns about how many bytes of memory the compiled pattern takes.
  std::size_t size() const;

 private:
  friend class PatternMatcher;
  struct Program;
  explicit Pattern(std::shared_ptr<const Program> program) : program_(std::move(program)) {}

  std::shared_ptr<const Program> program_;
};

// The working memory of the matches of one check. The patterns must outlive it. One thread.
class PatternMatcher {
 public:
  PatternMatcher();
  ~PatternMatcher();

  // Returns true if the pattern matches a part of the text. The result is void if the steps are
  // spent afterwards, which includes a match that needs too much memory.
  bool Matches(const Pattern& pattern, std::string_view text, Steps* steps);

 private:
  class Engines;
  std::unique_ptr<Engines> engines_;  // created by the first match
};

// Returns true if Unicode has a script of this name, such as "Greek".
bool IsScriptName(std::string_view name);

}  // namespace conclave::config
