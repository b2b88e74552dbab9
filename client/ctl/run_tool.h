// The tool from its command line to its exit status: finds the command, reads the flags, runs it
// and says what went wrong.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/ctl/command.h"
#include "client/ctl/options.h"

namespace conclave::ctl {

// Returns every command of the tool.
std::vector<CommandEntry> AllCommands();

// `arguments` are those of main, without the program's name.
int RunTool(const std::vector<std::string>& arguments);

// ---- manual.cc ----
// The manual page, from what --help prints: the hidden command `__manual` writes it in roff, and
// the build keeps it for `cmake --install`. Pure functions.

std::string ManualPage(const std::vector<CommandEntry>& commands, std::string_view version);

// ---- namespace_scope.cc ----
// Decides which commands work within --namespace. No command reaches keys outside a namespace
// without the user's notice (docs/reference/conclavectl.md).

// Throws Failure if the command cannot honour the namespace. Clears a namespace from the variable
// or the context if the command uses no keys. `flags` is the parsed command line.
void CheckNamespaceScope(std::string_view command, const CLI::App& flags, GlobalOptions& options);

// ---- sibling_program.cc ----
// Starts the programs that are installed with conclavectl, such as conclave-snapshot. They are
// looked up in the tool's own folder, and then on the PATH.

// Replaces this process with `program`. Prints an error and exits if it cannot be started.
[[noreturn]] void ExecuteSibling(const char* program, const std::vector<std::string>& arguments);

// Runs `program`, appends its standard output to `output`, and returns its exit status. It shares
// the tool's standard error. Call it before the tool has threads. Throws Failure if forking fails.
int RunSibling(const char* program, const std::vector<std::string>& arguments, std::string& output);

// ---- config/dispatch.cc ----
// Runs a `config` command with the checks that all of them share. RunTool calls it after it has
// parsed the flags. One thread.

// Warns of flags in `app` that have no effect, and runs the command. If it fails because a document
// does not exist, the Failure suggests a similar name.
int RunConfigCommand(const CLI::App& app, Command& command, Tool& tool, const Words& words);

}  // namespace conclave::ctl
