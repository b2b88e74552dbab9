// Checks the help, the examples and the abbreviations against the real list of commands.
#include "client/ctl/help/help.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <set>
#include <sstream>

#include <CLI/CLI.hpp>
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/source_path.h"
#include "client/ctl/choose_command.h"
#include "client/ctl/completion/shell_line.h"
#include "client/ctl/help/topics.h"
#include "client/ctl/run_tool.h"

namespace conclave::ctl {
namespace {

// Returns the arguments that a shell passes for the line.
std::vector<std::string> ShellArguments(std::string_view line) {
  std::vector<std::string> words =
      CutLine(std::string(line.substr(0, line.find_first_of("<>"))) + " ").words;
  words.erase(words.begin());
  return words;
}

// Returns the name of the command that the words choose, or the error.
std::string ChosenName(const std::string& words) {
  const std::vector<CommandEntry> commands = AllCommands();
  std::string group;
  try {
    const Chosen chosen = ChooseCommand(commands, ShellArguments("conclavectl " + words), group);
    return chosen.command == nullptr ? group : std::string(chosen.command->name);
  } catch (const Failure& failure) {
    return failure.what();
  }
}

TEST(HelpTest, EveryCommandHasExamplesThatParse) {
  const std::vector<CommandEntry> commands = AllCommands();
  for (const CommandEntry& entry : commands) {
    EXPECT_FALSE(ExamplesOf(entry.name).empty()) << entry.name << " needs an example in topics.cc";
    for (const std::string_view example : ExamplesOf(entry.name)) {
      SCOPED_TRACE(std::string(example));
      EXPECT_NE(CommandHelp(commands, entry).find(example), std::string::npos);
      std::string group;
      const Chosen chosen = ChooseCommand(commands, ShellArguments(example), group);
      ASSERT_EQ(chosen.command, &entry);
      const std::unique_ptr<Command> command = entry.make();
      GlobalOptions options;
      CLI::App app;
      Flags flags(app);
      command->AddFlags(flags);
      AddGlobalFlags(app, options);
      const Words words = ParseFlags(app, chosen.arguments);
      const std::string_view required = entry.words.substr(0, entry.words.find_first_of("[-"));
      EXPECT_GE(std::ssize(words.before), std::ranges::count(required, '<'));
      EXPECT_TRUE(!entry.words.empty() || words.All().empty());
    }
  }
}

TEST(HelpTest, SectionsListEveryCommandOnce) {
  const std::vector<CommandEntry> commands = AllCommands();
  std::multiset<std::string_view> listed;
  for (const HelpSection& section : HelpSections()) {
    for (const HelpTopic& topic : section.topics) {
      listed.insert(topic.name);
      const bool is_command = std::ranges::count(commands, topic.name, &CommandEntry::name) == 1;
      EXPECT_EQ(topic.summary.empty(), is_command) << topic.name;
      EXPECT_EQ(ChosenName(std::string(topic.name) + " --help"), topic.name);
    }
  }
  for (const CommandEntry& command : commands) {
    EXPECT_EQ(listed.count(GroupOf(command.name)), 1U) << command.name;
  }
  const std::vector<std::string> lines = absl::StrSplit(ToolHelp(commands), '\n');
  for (const std::string& line : lines) EXPECT_LE(line.size(), 80U) << line;
}

TEST(HelpTest, EveryCommandsHelpFitsIn100Columns) {
  const std::vector<CommandEntry> commands = AllCommands();
  for (const CommandEntry& command : commands) {
    const std::vector<std::string> lines = absl::StrSplit(
        CommandHelp(commands, command) + GroupHelp(commands, GroupOf(command.name)), '\n');
    for (const std::string& line : lines) EXPECT_LE(line.size(), 100U) << line;
  }
}

// Returns the table of all commands, in the order of --help.
std::string CommandTable() {
  const std::vector<CommandEntry> commands = AllCommands();
  std::string table = "| Command | Summary |\n|---|---|\n";
  for (const HelpSection& section : HelpSections()) {
    for (const HelpTopic& topic : section.topics) {
      for (const CommandEntry& command : commands) {
        if (GroupOf(command.name) != topic.name) continue;
        table += "| `" + std::string(command.name) + (command.words.empty() ? "" : " ") +
                 absl::StrReplaceAll(std::string(command.words), {{"|", "\\|"}}) + "` | " +
                 std::string(command.summary) + " |\n";
      }
    }
  }
  return table;
}

TEST(HelpTest, TheReferenceEndsWithAllCommands) {
  const std::string path = SourcePath("docs/reference/conclavectl.md");
  std::stringstream file;
  file << std::ifstream(path).rdbuf();
  const std::string page = file.str();
  const std::size_t table = page.find("| Command | Summary |");
  ASSERT_NE(table, std::string::npos);
  if (std::getenv("CONCLAVE_UPDATE_PAGES") != nullptr) {
    std::ofstream(path) << page.substr(0, table) << CommandTable();
    return;
  }
  EXPECT_EQ(page.substr(table), CommandTable())
      << "To regenerate the table, run: CONCLAVE_UPDATE_PAGES=1 build/release/bin/ctl_test";
}

TEST(HelpTest, SuggestsTheCommandForATypo) {
  const std::pair<std::string, std::string> cases[] = {
      {"wacth a", "watch"},
      {"GET a", "get"},
      {"members", "member"},
      {"lease grnat 5", "grant"},
      {"member rm a", "remove"},
      {"delete a", "del"},
      {"restore", "snapshot restore\" or \"backup restore"},
      {"config re", "reader\" or \"render\" or \"resume"}};
  for (const auto& [typed, meant] : cases) {
    EXPECT_TRUE(ChosenName(typed).ends_with("\nDid you mean \"" + meant + "\"?"))
        << ChosenName(typed);
  }
  EXPECT_EQ(ChosenName("frobnicate"), "unknown command \"frobnicate\" for \"conclavectl\"");
}

// Add the commands of each release here. A failure needs an entry in kKeptAbbreviations.
TEST(HelpTest, AbbreviationsOfReleasedCommandsKeepTheirMeaning) {
  const std::pair<std::string, std::string> released[] = {
      {"",
       "alarm auth check compaction completion config context defrag del downgrade elect endpoint "
       "get lease lock make-mirror member migrate move-leader options put role snapshot top txn "
       "user version watch"},
      {"alarm ", "disarm list"},
      {"auth ", "disable enable status"},
      {"check ", "datascale perf"},
      {"config ",
       "conduct diff edit get history publish rollback schema set status validate watch"},
      {"context ", "list show use"},
      {"downgrade ", "cancel enable validate"},
      {"endpoint ", "hashkv health status"},
      {"lease ", "grant keep-alive list revoke timetolive"},
      {"member ", "add list promote remove update"},
      {"role ", "add delete get grant-permission list revoke-permission"},
      {"snapshot ", "restore save status"},
      {"user ", "add delete get grant-role list passwd revoke-role"}};
  for (const auto& [group, list] : released) {
    const std::vector<std::string> names = absl::StrSplit(list, ' ');
    for (const std::string& name : names) {
      for (std::size_t size = 1; size <= name.size(); ++size) {
        const std::string prefix = name.substr(0, size);
        const auto fits = [&prefix](const std::string& each) { return each.starts_with(prefix); };
        if (std::ranges::count_if(names, fits) > 1) continue;
        EXPECT_EQ(ChosenName(group + prefix), group + name);
      }
    }
  }
}

}  // namespace
}  // namespace conclave::ctl
