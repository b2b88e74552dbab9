// Writes to the standard error, which a supervisor shares with its service. That log may be full or
// closed. Any thread.
#pragma once

#include <string>

namespace conclave::ctl {

// Writes the text, and ignores errors.
void WriteStandardError(std::string text);

// Keeps later writes from blocking and from raising SIGPIPE. While one message waits for the
// reader, further ones are dropped.
void TolerateStalledLog();

}  // namespace conclave::ctl
