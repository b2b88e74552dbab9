// The commands of the tool. Each is a class with its flags as members; each group of them has a
// file and a function here that lists it, and run_tool.cc puts the lists together. So a new command
// is a class and a line.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "client/ctl/options.h"
#include "client/ctl/tool.h"

namespace conclave::ctl {

class Command {
 public:
  virtual ~Command() = default;
  // Called before the command line is parsed, which sets what the flags are bound to.
  virtual void AddFlags(Flags& /*flags*/) {}
  // Returns the exit status; throws Failure.
  virtual int Run(Tool& tool, const Words& words) = 0;
};

struct CommandEntry {
  std::string_view name;  // one word, or two: "lease grant"
  std::string_view words;
  std::string_view summary;
  std::unique_ptr<Command> (*make)();
};

template <typename T>
std::unique_ptr<Command> Make() {
  return std::make_unique<T>();
}

std::vector<CommandEntry> KeyCommands();          // key_commands.cc
std::vector<CommandEntry> WatchCommands();        // watch_command.cc
std::vector<CommandEntry> LeaseCommands();        // lease_commands.cc
std::vector<CommandEntry> HoldCommands();         // hold_commands.cc
std::vector<CommandEntry> ClusterCommands();      // cluster_commands.cc
std::vector<CommandEntry> TxnCommands();          // txn_command.cc
std::vector<CommandEntry> MaintenanceCommands();  // maintenance_commands.cc
std::vector<CommandEntry> SnapshotCommands();     // snapshot_commands.cc
std::vector<CommandEntry> MemberCommands();       // member_commands.cc
std::vector<CommandEntry> MirrorCommands();       // mirror_command.cc
std::vector<CommandEntry> MigrateCommands();      // migrate_command.cc
std::vector<CommandEntry> CheckCommands();        // check_commands.cc
std::vector<CommandEntry> AuthCommands();         // auth_commands.cc
std::vector<CommandEntry> ConfigCommands();       // config_commands.cc
std::vector<CommandEntry> FlagCommands();         // flag_command.cc
std::vector<CommandEntry> ContextCommands();      // context_commands.cc
std::vector<CommandEntry> TopCommands();          // top_command.cc
std::vector<CommandEntry> CompletionCommands();   // completion_command.cc

}  // namespace conclave::ctl
