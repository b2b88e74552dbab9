#include "client/ctl/choose_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include <CLI/CLI.hpp>
#include "client/ctl/help/typos.h"

namespace conclave::ctl {
namespace {

// Whether the flag takes the argument behind it as its value. Flags of commands count as such that
// do, for here it is not known yet which command it is.
bool TakesNext(const std::string& flag, CLI::App& globals) {
  if (flag.find('=') != std::string::npos) return false;
  // `lock run --try NAME` must keep its name.
  if (flag == "--try" || flag == "--fast-failover" || flag == "--signal-main-only") return false;
  if (flag[1] != '-' && flag.size() > 2) return false;  // -wjson
  const CLI::Option* const option = globals.get_option_no_throw(flag);
  return option == nullptr || option->get_expected_max() != 0;
}

// The places of the first two words and of the "--"; the number of arguments stands for none.
struct Places {
  std::size_t first;
  std::size_t second;
  std::size_t separator;
  std::size_t words_between = 0;  // the second word and the separator
};

Places FindWords(const std::vector<std::string>& arguments) {
  GlobalOptions options;
  CLI::App globals;
  AddGlobalFlags(globals, options);
  const std::size_t none = arguments.size();
  Places places{none, none, none};
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    if (argument == "--") {
      places.separator = i;
      break;
    }
    if (argument.size() > 1 && argument[0] == '-') {
      if (argument != "-h" && argument != "--help" && TakesNext(argument, globals)) ++i;
    } else if (places.first == none) {
      places.first = i;
    } else if (places.second == none) {
      places.second = i;
    } else {
      ++places.words_between;
    }
  }
  return places;
}

// Abbreviations that were unique in a release, and that newer commands have made ambiguous.
constexpr std::pair<std::string_view, std::string_view> kKeptAbbreviations[] = {
    {"s", "snapshot"},        {"config d", "diff"},    {"config g", "get"},
    {"config r", "rollback"}, {"do", "downgrade"},     {"u", "user"},
    {"us", "user"},           {"snapshot sa", "save"}, {"g", "get"}};

// What other tools call our commands.
constexpr std::pair<std::string_view, std::string_view> kSynonyms[] = {
    {"set", "put"},     {"delete", "del"},    {"delete", "remove"},  {"delete", "revoke"},
    {"remove", "del"},  {"remove", "delete"}, {"rm", "del"},         {"rm", "delete"},
    {"rm", "remove"},   {"ls", "list"},       {"ls", "get"},         {"list", "get"},
    {"create", "add"},  {"create", "grant"},  {"ttl", "timetolive"}, {"renew", "keep-alive"},
    {"info", "status"}, {"health", "status"}};

// Returns the commands that an unknown word may mean. `group` is empty for the first word.
std::vector<std::string> Guesses(const std::vector<CommandEntry>& commands,
                                 const std::set<std::string>& names, const std::string& group,
                                 const std::string& word) {
  std::vector<std::string> guesses;
  for (const auto& [synonym, name] : kSynonyms) {
    if (synonym == word && names.contains(std::string(name))) return {std::string(name)};
  }
  for (const CommandEntry& command : commands) {  // "restore" for "snapshot restore"
    if (group.empty() && command.name.ends_with(" " + word)) guesses.emplace_back(command.name);
  }
  return guesses.empty() ? ClosestNames(word, {names.begin(), names.end()}) : guesses;
}

// Returns the one among `names` that the word is or abbreviates. Throws Failure.
std::string Complete(const std::vector<CommandEntry>& commands, const std::set<std::string>& names,
                     const std::string& group, const std::string& word) {
  if (names.contains(word)) return word;
  std::vector<std::string> fitting;
  for (const std::string& name : names) {
    if (!word.empty() && name.starts_with(word)) fitting.push_back(name);
  }
  if (fitting.size() == 1) return fitting[0];
  const std::string typed = group.empty() ? word : group + " " + word;
  for (const auto& [abbreviation, name] : kKeptAbbreviations) {
    if (abbreviation == typed && std::ranges::count(fitting, name) != 0) return std::string(name);
  }
  if (fitting.empty()) fitting = Guesses(commands, names, group, word);
  const std::string of = group.empty() ? "conclavectl" : "conclavectl " + group;
  throw Failure(kError,
                fmt::format("unknown command \"{}\" for \"{}\"{}", word, of, DidYouMean(fitting)),
                fitting.empty() ? "`" + of + " --help` lists the commands." : "");
}

}  // namespace

Chosen ChooseCommand(const std::vector<CommandEntry>& commands,
                     const std::vector<std::string>& arguments, std::string& help_for) {
  const Places places = FindWords(arguments);
  Chosen chosen{.arguments = arguments};
  const auto take = [&](std::string_view name, std::initializer_list<std::size_t> words) {
    for (const std::size_t place : words) {
      chosen.arguments.erase(chosen.arguments.begin() + static_cast<std::ptrdiff_t>(place));
    }
    chosen.command = &*std::find_if(commands.begin(), commands.end(),
                                    [name](const auto& each) { return each.name == name; });
    return chosen;
  };
  if (places.first == arguments.size()) return {};
  if (arguments[places.first] == "help") {
    std::vector<std::string> rest = arguments;
    rest.erase(rest.begin() + static_cast<std::ptrdiff_t>(places.first));
    rest.emplace_back("--help");
    return ChooseCommand(commands, rest, help_for);
  }
  std::set<std::string> groups;
  for (const CommandEntry& command : commands) groups.emplace(GroupOf(command.name));
  const std::string group = Complete(commands, groups, "", arguments[places.first]);
  std::set<std::string> inner;
  bool stands_alone = false;
  for (const CommandEntry& command : commands) {
    if (command.name == group) stands_alone = true;
    if (GroupOf(command.name) == group && command.name != group) {
      inner.emplace(command.name.substr(group.size() + 1));
    }
  }
  const bool has_second = places.second != arguments.size();
  if (stands_alone) {
    // etcdctl's `lock run` takes the lock "run". Only `lock run NAME -- COMMAND` is ours.
    const bool help = std::find(arguments.begin(), arguments.end(), "--help") != arguments.end();
    const bool ours = has_second && inner.contains(arguments[places.second]) &&
                      (help || (places.words_between == 1 && places.separator != arguments.size()));
    if (!ours) return take(group, {places.first});
    return take(group + " " + arguments[places.second], {places.second, places.first});
  }
  if (!has_second) {
    help_for = group;
    return {};
  }
  const std::string name = Complete(commands, inner, group, arguments[places.second]);
  return take(group + " " + name, {places.second, places.first});
}

}  // namespace conclave::ctl
