// The sections of the top-level help, and the examples of every command. help_test.cc checks both
// against the list of commands. Pure functions.
#pragma once

#include <string_view>
#include <vector>

namespace conclave::ctl {

struct HelpTopic {
  std::string_view name;          // of a command, or of a group such as "lease"
  std::string_view summary = "";  // of a group; a command has its own
};

struct HelpSection {
  std::string_view title;
  std::vector<HelpTopic> topics;
};

// Returns the sections in the order in which they are printed.
std::vector<HelpSection> HelpSections();

// Returns the shell command lines that show how to use `command`, such as "lease grant".
std::vector<std::string_view> ExamplesOf(std::string_view command);

}  // namespace conclave::ctl
