#include "client/ctl/help/help.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include <CLI/CLI.hpp>
#include "base/help.h"
#include "client/ctl/choose_command.h"
#include "client/ctl/help/option_help.h"
#include "client/ctl/help/topics.h"

namespace conclave::ctl {
namespace {

constexpr std::size_t kNameColumnMax = 40;

HelpRows RowsOfApp(const CLI::App& app) {
  const client::OptionHelp help;
  HelpRows rows;
  for (const CLI::Option* const option : app.get_options()) {
    if (option->get_group().empty()) continue;  // hidden
    std::string name = option->get_snames().empty() ? "" : "-" + option->get_snames()[0] + ", ";
    name += "--" + option->get_lnames()[0];
    name += option->get_type_name() == "DURATION" ? " DURATION" : help.make_option_opts(option);
    rows.emplace_back(std::move(name), help.make_option_desc(option));
  }
  return rows;
}

std::string UsageOf(const CommandEntry& command) {
  return fmt::format("{}{}{}", command.name, command.words.empty() ? "" : " ", command.words);
}

HelpRows SubcommandRows(const std::vector<CommandEntry>& commands, std::string_view group) {
  HelpRows rows;
  for (const CommandEntry& command : commands) {
    if (GroupOf(command.name) != group || command.name == group) continue;
    rows.emplace_back(UsageOf(command), command.summary);
  }
  return rows;
}

}  // namespace

HelpRows FlagRows(const CommandEntry& command) {
  const std::unique_ptr<Command> instance = command.make();
  CLI::App app;
  app.set_help_flag();
  Flags flags(app);
  instance->AddFlags(flags);
  return RowsOfApp(app);
}

HelpRows GlobalFlagRows() {
  GlobalOptions options;
  CLI::App app;
  app.set_help_flag("-h,--help", "print the help of a command");
  AddGlobalFlags(app, options);
  return RowsOfApp(app);
}

std::string HelpColumns(const HelpRows& rows) {
  std::size_t width = 0;
  for (const auto& [name, description] : rows) {
    if (name.size() <= kNameColumnMax) width = std::max(width, name.size());
  }
  std::string text;
  for (const auto& [name, description] : rows) {
    const bool own_line = name.size() > width;
    if (own_line) text += "  " + name + "\n";
    text += fmt::format("  {:<{}}  {}\n", own_line ? std::string() : name, width, description);
  }
  return WrapHelp(text);
}

std::string ToolHelp(const std::vector<CommandEntry>& commands) {
  std::string text =
      "Works with a Conclave or etcd cluster from the command line.\n\n"
      "Examples:\n"
      "  conclavectl status --endpoints db1:2379,db2:2379,db3:2379\n"
      "  conclavectl put greeting hello\n"
      "  conclavectl get greeting\n\n"
      "Usage:\n  conclavectl <command> [flags] [arguments]\n";
  for (const HelpSection& section : HelpSections()) {
    text += fmt::format("\n{}:\n", section.title);
    for (const HelpTopic& topic : section.topics) {
      const auto command = std::ranges::find(commands, topic.name, &CommandEntry::name);
      text += fmt::format("  {:<12}  {}\n", topic.name,
                          command == commands.end() ? topic.summary : command->summary);
    }
  }
  return text +
         "\nRun `conclavectl <command> --help` for the flags and examples of a command.\n"
         "Run `conclavectl options` for the global flags, such as --endpoints and --user.\n" +
         std::string(kManualNote);
}

std::string GroupHelp(const std::vector<CommandEntry>& commands, std::string_view group) {
  std::string text;
  for (const HelpSection& section : HelpSections()) {
    for (const HelpTopic& topic : section.topics) {
      if (topic.name == group) text = fmt::format("{}.\n\n", topic.summary);
    }
  }
  return text + fmt::format(
                    "Usage:\n  conclavectl {0} <command> [flags]\n\nCommands:\n{1}\n"
                    "Run `conclavectl {0} <command> --help` for flags and examples.\n",
                    group, HelpColumns(SubcommandRows(commands, group)));
}

std::string CommandHelp(const std::vector<CommandEntry>& commands, const CommandEntry& command) {
  std::string text =
      fmt::format("{}.\n\nUsage:\n  conclavectl {} [flags]{}{}\n\nExamples:\n", command.summary,
                  command.name, command.words.empty() ? "" : " ", command.words);
  for (const std::string_view example : ExamplesOf(command.name)) {
    text += fmt::format("  {}\n", example);
  }
  if (const HelpRows flags = FlagRows(command); !flags.empty()) {
    text += "\nFlags:\n" + HelpColumns(flags);
  }
  if (const std::string_view details = DetailsOf(command.name); !details.empty()) {
    text += fmt::format("\nDetails:{}", details);
  }
  if (const HelpRows related = SubcommandRows(commands, command.name); !related.empty()) {
    text += "\nSee also:\n" + HelpColumns(related);
  }
  return text +
         "\nRun `conclavectl options` for the global flags, such as --endpoints and --user.\n";
}

}  // namespace conclave::ctl
