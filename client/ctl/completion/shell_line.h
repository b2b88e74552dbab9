// Command lines as shells read them, as far as completion needs it: cut into words, without
// expanding anything, and back into text that a shell takes for exactly one word. Pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace conclave::ctl {

// What a beginning of a line means so far.
struct ShellLine {
  std::vector<std::string> words;  // without the last one
  std::string last;                // up to the cursor; empty behind a space
  std::string last_written;        // with its quotes
};

// Of one command. Variables that are set in front of it are left out.
ShellLine CutLine(std::string_view line);

// What a part of a word means, and the quote that is open at its end: ' or ", or 0.
struct ShellText {
  std::string text;
  char quote = 0;
};
ShellText ShellUnquoted(std::string_view written);

// As it must be typed where that quote is open. Never expands or runs anything.
std::string QuotedFor(char quote, std::string_view text);

}  // namespace conclave::ctl
