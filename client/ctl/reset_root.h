// `auth reset-root`: sets root's password through the data directory of a running member. The
// member's side is server/root_reset.h.
#pragma once

#include <chrono>
#include <functional>
#include <string>

namespace conclave::ctl {

// Checks the directory, calls `ask_password`, leaves a request for the member, and blocks until the
// cluster has committed the change. Throws Failure, also after `wait`. Changes the working
// directory of the process, and its user to the owner of the data directory.
void ResetRootPassword(const std::string& data_dir,
                       const std::function<std::string()>& ask_password,
                       std::chrono::nanoseconds wait);

}  // namespace conclave::ctl
