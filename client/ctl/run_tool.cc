#include "client/ctl/run_tool.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <optional>

#include <CLI/CLI.hpp>
#include "base/version.h"
#include "client/ctl/backup_flags.h"
#include "client/ctl/choose_command.h"
#include "client/ctl/commands.h"
#include "client/ctl/completion/complete.h"
#include "client/ctl/context_file.h"
#include "client/ctl/help/help.h"
#include "client/ctl/terminal_text.h"

namespace conclave::ctl {
namespace {

constexpr char kApiVersion[] = "3.7";  // of etcd, whose commands and formats these are

std::string VersionLines() {
  return fmt::format("conclavectl version: {}\nAPI version: {}\nGit SHA: {}\n", ConclaveVersion(),
                     kApiVersion, ConclaveCommit());
}

class Version : public Command {
 public:
  int Run(Tool&, const Words&) override {
    Print(VersionLines());
    return kDone;
  }
};

// Handles a command line that names no command, or only a group of them.
int RunWithoutCommand(const std::vector<CommandEntry>& commands, const std::string& group,
                      const std::vector<std::string>& arguments) {
  GlobalOptions options;
  bool version = false;
  CLI::App app("", group.empty() ? "conclavectl" : "conclavectl " + group);
  if (group.empty()) Flags(app).Switch("--version", version, "print the version");
  AddGlobalFlags(app, options);
  try {
    ParseFlags(app, arguments);
  } catch (const CLI::CallForHelp&) {
    version = false;
  }
  Print(version ? VersionLines() : group.empty() ? ToolHelp(commands) : GroupHelp(commands, group));
  return kDone;
}

// As ChooseCommand. A mistyped global switch takes the command's name as its value, so in
// `--debgu get key` the flag is reported, and not the command "key".
Chosen ChooseOrExplain(const std::vector<CommandEntry>& commands,
                       const std::vector<std::string>& arguments, std::string& group) {
  try {
    return ChooseCommand(commands, arguments, group);
  } catch (const Failure&) {
    const auto word = std::ranges::find_if(arguments, [&commands](const std::string& argument) {
      return std::ranges::any_of(commands, [&argument](const CommandEntry& command) {
        return GroupOf(command.name) == argument;
      });
    });
    if (word != arguments.end() && word != arguments.begin() && (word - 1)->starts_with("--")) {
      GlobalOptions options;
      CLI::App app("", "conclavectl");
      app.set_help_flag();
      AddGlobalFlags(app, options);
      if (*(word - 1) != "--help") ParseFlags(app, {*(word - 1), *word});
    }
    throw;
  }
}

// Whether the command asks no member, and so has no use for a context: it must work without a sound
// one.
bool IsOffline(std::string_view name) {
  const std::string_view group = GroupOf(name);
  if (group == "snapshot") return name != "snapshot save";
  if (group == "cert") return name != "cert rotate";
  if (name == "auth reset-root") return true;
  return group == "context" || group == "completion" || group == "version" || group == "options";
}

[[noreturn]] void StartBackupProgram(const Chosen& chosen) {
  const std::string_view name = chosen.command->name;
  std::vector<std::string> arguments = chosen.arguments;
  arguments.emplace(arguments.begin(), name.substr(name.find(' ') + 1));
  ExecuteSibling("conclave-backup", arguments);
}

int RunCommandLine(const std::vector<std::string>& arguments) {
  const std::vector<CommandEntry> commands = AllCommands();
  if (!arguments.empty() && arguments[0] == "__complete") {
    Complete(commands, {arguments.begin() + 1, arguments.end()});
  }
  if (arguments == std::vector<std::string>{"__manual"}) {
    Print(ManualPage(commands, ConclaveVersion()));
    return kDone;
  }
  std::string help_for;
  const Chosen chosen = ChooseOrExplain(commands, arguments, help_for);
  if (chosen.command == nullptr) return RunWithoutCommand(commands, help_for, arguments);
  for (const std::string_view supervisor : {"elect", "lock", "candidate"}) {
    if (GroupOf(chosen.command->name) == supervisor) TolerateStalledLog();
  }
  if (chosen.command->name == "config reader") TolerateStalledLog();
  const std::unique_ptr<Command> command = chosen.command->make();
  CLI::App app(std::string(chosen.command->summary),
               "conclavectl " + std::string(chosen.command->name));
  Flags flags(app);
  command->AddFlags(flags);
  GlobalOptions options;
  // These wait for every stopped member, so their default is shorter.
  if (chosen.command->name == "status" || chosen.command->name == "doctor") {
    options.command_timeout = std::chrono::seconds(2);
  }
  AddGlobalFlags(app, options);
  try {
    std::optional<std::size_t> secret_word;
    if (chosen.command->name == "config set") secret_word = 2;
    const Words words = ParseFlags(app, chosen.arguments, secret_word);
    WarnOfIgnoredVariables(app);
    if (GroupOf(chosen.command->name) == "backup") StartBackupProgram(chosen);
    if (!IsOffline(chosen.command->name)) UseContext(app, options);
    CheckNamespaceScope(chosen.command->name, app, options);
    options.command_timeout_given = app.count("--command-timeout") > 0;
    Tool tool(std::move(options));
    if (GroupOf(chosen.command->name) == "config")
      return RunConfigCommand(app, *command, tool, words);
    return command->Run(tool, words);
  } catch (const CLI::CallForHelp&) {
    Print(CommandHelp(commands, *chosen.command));
    return kDone;
  }
}

}  // namespace

std::vector<CommandEntry> AllCommands() {
  std::vector<CommandEntry> all;
  for (std::vector<CommandEntry> group :
       {KeyCommands(),       TxnCommands(),    WatchCommands(),       LeaseCommands(),
        HoldCommands(),      ConfigCommands(), FlagCommands(),        ClusterCommands(),
        MemberCommands(),    RosterCommands(), MaintenanceCommands(), SnapshotCommands(),
        BackupCommands(),    AuthCommands(),   CertCommands(),        MirrorCommands(),
        MigrateCommands(),   CheckCommands(),  TopCommands(),         ContextCommands(),
        CompletionCommands()}) {
    all.insert(all.end(), group.begin(), group.end());
  }
  all.push_back({"version", "", "Prints the version of this program", Make<Version>});
  return all;
}

int RunTool(const std::vector<std::string>& arguments) {
  const char* const api = std::getenv("ETCDCTL_API");
  try {
    if (api != nullptr && *api != '\0' && std::string_view(api) != "3") {
      throw Failure(kBadArguments, fmt::format("unsupported API version {}", api),
                    "Only version 3 is supported: unset ETCDCTL_API.");
    }
    return RunCommandLine(arguments);
  } catch (const Failure& failure) {
    std::fflush(stdout);
    if (HasColour(STDERR_FILENO)) {
      WriteStandardError(Coloured(STDERR_FILENO, Colour::kRed, "Error:"));
      PrintError(" {}\n", failure.what());
    } else {
      PrintError("Error: {}\n", failure.what());
    }
    // Scripts compare what etcdctl says; the rest is for people.
    if (!failure.advice().empty() && isatty(STDERR_FILENO) == 1) {
      PrintError("{}\n", failure.advice());
    }
    return failure.status();
  }
}

}  // namespace conclave::ctl
