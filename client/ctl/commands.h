// Commands that etcdctl lacks, each with a source of its own. run_tool.cc and the lists of
// command.h put them together. One thread.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/ctl/command.h"

namespace conclave::ctl {

// ---- cert_commands.cc ----
// The commands that maintain the folders of --certs-dir. Only `cert rotate` contacts the members.
// client/credentials/files.h has the layout.

// Returns the commands of the group `cert`.
std::vector<CommandEntry> CertCommands();

// ---- undelete_command.cc ----
// `undelete`: copies keys back from an earlier revision, or from a member that runs on a backup.
// It replaces an existing key only with --overwrite.

std::unique_ptr<Command> MakeUndeleteCommand();

// ---- reset_root.cc ----
// `auth reset-root`: sets root's password through the data directory of a running member. The
// member's side is server/root_reset.h.

// Checks the directory, calls `ask_password`, leaves a request for the member, and blocks until the
// cluster has committed the change. Throws Failure, also after `wait`. Changes the working
// directory of the process, and its user to the owner of the data directory.
void ResetRootPassword(const std::string& data_dir,
                       const std::function<std::string()>& ask_password,
                       std::chrono::nanoseconds wait);

// ---- cert/rotate_command.cc ----
// `conclavectl cert rotate`: replaces both CAs in three steps, one for each run.
// It takes a step only after the members have loaded the previous one.

// Returns the command.
std::unique_ptr<Command> MakeCertRotateCommand();

// ---- status/status_command.cc ----
// `conclavectl status`: asks every member, and prints a summary of the cluster.
// One thread.

// Returns a new instance of the command.
std::unique_ptr<Command> MakeStatusCommand();

// ---- roster/roster_commands.cc ----
// `conclavectl cluster status` and `cluster resize`, for clusters whose members run with --join.
// One thread.

// Returns the commands of the group `cluster`.
std::vector<CommandEntry> RosterCommands();

// Returns a new instance of `cluster resize`.
std::unique_ptr<Command> MakeResizeCommand();

// ---- doctor/ ----
// The commands `doctor`, which looks for faults in a cluster, and `usage`, which shows the number
// and size of the keys by prefix.

// Returns `conclavectl doctor`.
std::unique_ptr<Command> MakeDoctorCommand();
// Returns `conclavectl usage`.
std::unique_ptr<Command> MakeUsageCommand();

}  // namespace conclave::ctl
