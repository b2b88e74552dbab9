// The check of the TLS files at the start of a command that would otherwise retry for ever. A
// mistyped path ends the command, but files that are being renewed do not.
#pragma once

#include "client/ctl/tool.h"

namespace conclave::ctl {

// Blocks until the TLS files are usable, if all endpoints need them. Throws Failure after
// --command-timeout. Call it before signals are blocked.
void AwaitTlsFiles(const Tool& tool);

}  // namespace conclave::ctl
