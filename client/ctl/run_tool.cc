#include "client/ctl/run_tool.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "client/bench/option_help.h"
#include "client/ctl/choose_command.h"
#include "client/ctl/completion/complete.h"
#include "client/ctl/manual.h"
#include "client/ctl/terminal_text.h"
#include "client/ctl/use_context.h"

namespace conclave::ctl {
namespace {

constexpr char kApiVersion[] = "3.7";  // of etcd, whose commands and formats these are

class Version : public Command {
 public:
  int Run(Tool&, const Words&) override {
    Print(fmt::format("conclavectl version: {}\nAPI version: {}\n", CONCLAVE_VERSION, kApiVersion));
    return kDone;
  }
};

std::vector<CommandEntry> AllCommands() {
  std::vector<CommandEntry> all;
  for (std::vector<CommandEntry> group :
       {KeyCommands(), TxnCommands(), WatchCommands(), LeaseCommands(), HoldCommands(),
        ConfigCommands(), FlagCommands(), ClusterCommands(), MemberCommands(),
        MaintenanceCommands(), SnapshotCommands(), AuthCommands(), MirrorCommands(),
        MigrateCommands(), CheckCommands(), TopCommands(), ContextCommands(),
        CompletionCommands()}) {
    all.insert(all.end(), group.begin(), group.end());
  }
  all.push_back({"version", "", "Prints the version of this program", Make<Version>});
  return all;
}

void PrintCommands(const std::vector<CommandEntry>& commands, std::string_view group) {
  std::string text =
      "Talks to a Conclave cluster, or to any other that speaks etcd v3.\n\n"
      "Usage: conclavectl COMMAND [FLAGS] [WORDS]\n\nCommands:\n";
  if (!group.empty()) text = fmt::format("Usage: conclavectl {} COMMAND [FLAGS]\n\n", group);
  for (const CommandEntry& command : commands) {
    if (!group.empty() && GroupOf(command.name) != group) continue;
    const std::string usage = fmt::format("{} {}", command.name, command.words);
    text += fmt::format("  {:<45} {}\n", usage, command.summary);
  }
  if (group.empty()) {
    GlobalOptions options;
    CLI::App app;
    app.formatter(std::make_shared<client::OptionHelp>());
    AddGlobalFlags(app, options);
    const std::string flags = app.help();
    text += "\n" + flags.substr(std::min(flags.size(), flags.find("Options:")));
    text +=
        "\nEach flag can also be a variable: ETCDCTL_ENDPOINTS for --endpoints. "
        "`conclavectl COMMAND --help` tells more.\n";
  }
  Print(text);
}

// Whether the command asks no member, and so has no use for a context: it must work without a sound
// one.
bool IsOffline(std::string_view name) {
  if (name == "snapshot status" || name == "snapshot restore") return true;
  const std::string_view group = GroupOf(name);
  return group == "context" || group == "completion" || group == "version";
}

int RunCommandLine(const std::vector<std::string>& arguments) {
  const std::vector<CommandEntry> commands = AllCommands();
  if (!arguments.empty() && arguments[0] == "__complete") {
    Complete(commands, {arguments.begin() + 1, arguments.end()});
  }
  if (arguments == std::vector<std::string>{"__manual"}) {
    Print(ManualPage(commands, CONCLAVE_VERSION));
    return kDone;
  }
  std::string help_for;
  const Chosen chosen = ChooseCommand(commands, arguments, help_for);
  if (chosen.command == nullptr) {
    PrintCommands(commands, help_for);
    return kDone;
  }
  const std::unique_ptr<Command> command = chosen.command->make();
  CLI::App app(std::string(chosen.command->summary),
               "conclavectl " + std::string(chosen.command->name));
  app.formatter(std::make_shared<client::OptionHelp>());
  Flags flags(app);
  command->AddFlags(flags);
  GlobalOptions options;
  AddGlobalFlags(app, options);
  try {
    const Words words = ParseFlags(app, chosen.arguments);
    WarnOfUnknownVariables(app);
    if (!IsOffline(chosen.command->name)) UseContext(app, options);
    Tool tool(std::move(options));
    return command->Run(tool, words);
  } catch (const CLI::CallForHelp&) {
    std::string help = app.help();
    const std::size_t usage = help.find(" [OPTIONS]");
    if (usage != std::string::npos) {
      help.replace(usage, 10, fmt::format(" [FLAGS] {}", chosen.command->words));
    }
    Print(help);
    return kDone;
  }
}

}  // namespace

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
      std::fputs(Coloured(STDERR_FILENO, Colour::kRed, "Error:").c_str(), stderr);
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
