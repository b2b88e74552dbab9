// `cert init` and `cert client`, which create the folders that --certs-dir takes. They contact no
// member. client/credentials/files.h has the layout.
#pragma once

#include <vector>

#include "client/ctl/command.h"

namespace conclave::ctl {

// Returns the commands of the group `cert`.
std::vector<CommandEntry> CertCommands();

}  // namespace conclave::ctl
