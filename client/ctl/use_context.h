// What a context gives to a command line: the settings that neither its flags nor its variables
// have set. One thread.
#pragma once

#include <string>

#include "client/ctl/options.h"

namespace conclave::ctl {

// Takes the context of --context or CONCLAVE_CONTEXT, else the current one; --context= means none.
// The current one is left out if --endpoints names members that it does not have: its user and
// files are for its own cluster. Throws Failure if there is no such context.
void UseContext(const CLI::App& flags, GlobalOptions& options);

// What the command prints, without the end of the line. Throws Failure.
std::string PasswordFrom(const std::string& command);

}  // namespace conclave::ctl
