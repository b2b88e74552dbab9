// The texts of --help: for the tool, for a group of commands such as `lease`, and for one command.
// Pure functions.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/ctl/command.h"

namespace conclave::ctl {

// Pairs of a name and its description.
using HelpRows = std::vector<std::pair<std::string, std::string>>;

// Returns the flags of a command, without the global ones.
HelpRows FlagRows(const CommandEntry& command);
// Returns the flags that every command accepts.
HelpRows GlobalFlagRows();
// Returns the rows as two indented columns.
std::string HelpColumns(const HelpRows& rows);

// Returns the list of all commands and groups, in sections.
std::string ToolHelp(const std::vector<CommandEntry>& commands);
// Returns the list of the commands in `group`.
std::string GroupHelp(const std::vector<CommandEntry>& commands, std::string_view group);
// Returns the usage, examples, flags and details of `command`, which is one of `commands`.
std::string CommandHelp(const std::vector<CommandEntry>& commands, const CommandEntry& command);

}  // namespace conclave::ctl
