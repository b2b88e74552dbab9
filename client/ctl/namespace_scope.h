// Decides which commands work within --namespace. No command reaches keys outside a namespace
// without the user's notice (docs/reference/conclavectl.md).
#pragma once

#include <string_view>

#include "client/ctl/options.h"

namespace conclave::ctl {

// Throws Failure if the command cannot honour the namespace. Clears a namespace from the variable
// or the context if the command uses no keys. `flags` is the parsed command line.
void CheckNamespaceScope(std::string_view command, const CLI::App& flags, GlobalOptions& options);

}  // namespace conclave::ctl
