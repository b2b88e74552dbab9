// `undelete`: copies keys back from an earlier revision, or from a member that runs on a backup.
// It replaces an existing key only with --overwrite.
#pragma once

#include <memory>

#include "client/ctl/command.h"

namespace conclave::ctl {

std::unique_ptr<Command> MakeUndeleteCommand();

}  // namespace conclave::ctl
