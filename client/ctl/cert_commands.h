// The commands that maintain the folders of --certs-dir. Only `cert rotate` contacts the members.
// client/credentials/files.h has the layout.
#pragma once

#include <vector>

#include "client/ctl/command.h"

namespace conclave::ctl {

// Returns the commands of the group `cert`.
std::vector<CommandEntry> CertCommands();

}  // namespace conclave::ctl
