// The sections of the top-level help, and the examples and details of commands. help_test.cc checks
// them against the list of commands. Pure functions.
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

// Returns the rules of `command` that its flags do not explain, as indented lines after a line
// break. Most commands have none.
std::string_view DetailsOf(std::string_view command);

}  // namespace conclave::ctl
