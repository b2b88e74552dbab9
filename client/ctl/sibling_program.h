// Starts the programs that are installed with conclavectl, such as conclave-snapshot. They are
// looked up in the tool's own folder, and then on the PATH.
#pragma once

#include <string>
#include <vector>

namespace conclave::ctl {

// Replaces this process with `program`. Prints an error and exits if it cannot be started.
[[noreturn]] void ExecuteSibling(const char* program, const std::vector<std::string>& arguments);

// Runs `program`, appends its standard output to `output`, and returns its exit status. It shares
// the tool's standard error. Call it before the tool has threads. Throws Failure if forking fails.
int RunSibling(const char* program, const std::vector<std::string>& arguments, std::string& output);

}  // namespace conclave::ctl
